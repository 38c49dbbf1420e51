/* SPDX-License-Identifier: MIT */
/*
 * lockstate.h - the locks that applications believe they hold, and fencing once those are revoked.
 *
 * An eviction or an outage can revoke locks, and no system call reports that. I/O therefore
 * fails with EIO until the application has released all its locks on the file or closed it. This
 * applies to the open file that took the lock and, for fcntl(2) locks, to the whole process.
 * A process that has lost an fcntl(2) write lock cannot change that file's directory or the other
 * files in it either, because the lock may protect a journal there.
 *
 * Thread-safe. Only the leaf mutex of persist.h is taken under this one, so callers may hold any
 * other lock. There is at most one record per open file and lock owner, and no more ranges than were
 * granted.
 */
#ifndef CFS_CLIENT_LOCKSTATE_H
#define CFS_CLIENT_LOCKSTATE_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_fh;
struct cfs_lockstate;

/* 0 or -ENOMEM */
int cfs_lockstate_create(struct cfs_lockstate **ret_s);
void cfs_lockstate_destroy(struct cfs_lockstate *s);
/* Takeover: call after the open files are restored and before the session is inherited. */
void cfs_lockstate_restore(struct cfs_client *c);

/*
 * Records a lock, before the kernel is answered. It counts as revoked unless the
 * shard still has the @session_gen and @lock_losses of its grant.
 */
void cfs_lockstate_granted(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *lock,
			   uint64_t session_gen, uint32_t lock_losses);
/* Removes the range of @unlock from its owner's locks. @fh_id may be 0 if it is not known. */
void cfs_lockstate_unlocked(struct cfs_client *c, uint64_t fh_id,
			    const struct cfs_lock_req *unlock);
/* The leader has revoked all locks on the file. cfs_mds.lock_losses has been raised before. */
void cfs_lockstate_revoke(struct cfs_client *c, uint64_t ino);
/* The open file is about to be freed. */
void cfs_lockstate_closed(struct cfs_client *c, const struct cfs_fh *fh);
/* True if the owner of @lock holds a lock on any of its bytes. */
bool cfs_lockstate_overlaps(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *lock);
/* True if an owner on this mount has an fcntl(2) lock on @byte that is not revoked. */
bool cfs_lockstate_is_held(struct cfs_client *c, uint64_t ino, uint64_t byte);
/* False if @owner holds no lock on any file. May return true for an owner without locks. */
bool cfs_lockstate_may_hold(struct cfs_client *c, uint64_t owner);

/* True if the request that this thread serves must not do I/O through @fh. */
bool cfs_lockstate_revoked(struct cfs_client *c, const struct cfs_fh *fh);
/*
 * True if @lock would add to locks that its owner has lost through that open file. It must fail, or
 * the owner would act on what it read under them: SQLite would write a journal of stale pages.
 */
bool cfs_lockstate_refuses(struct cfs_client *c, uint64_t fh_id, const struct cfs_lock_req *lock);
/* cfs_upward_ops.fenced */
bool cfs_lockstate_fenced(struct cfs_client *c, uint64_t ino);
/* cfs_upward_ops.forbids */
bool cfs_lockstate_forbids(struct cfs_client *c, uint16_t opcode, const void *fixed);
/* cfs_upward_ops.lost_locks */
bool cfs_lockstate_any_revoked(struct cfs_client *c);

#endif
