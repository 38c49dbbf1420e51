/* SPDX-License-Identifier: MIT */
/*
 * lockstate.h - the locks that applications believe they hold, and fencing once those are revoked.
 *
 * An eviction or an outage can revoke locks, and no system call reports that. I/O therefore
 * fails with EIO until the application has released all its locks on the file or closed it. This
 * applies to the open file that took the lock, to the whole process for an fcntl(2) lock, and to
 * the login session for an exclusive flock(2) lock. After the loss of a write lock, these cannot
 * change anything in that file's directory or below it either, because the lock may protect it.
 *
 * Thread-safe. Only the leaf mutexes of persist.h and paths.h are taken under this one, so callers
 * may hold any other lock. There is at most one record per open file and lock owner, and no more
 * ranges than were granted.
 */
#ifndef CFS_CLIENT_LOCKSTATE_H
#define CFS_CLIENT_LOCKSTATE_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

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

/* What becomes of a request whose owner may have lost locks through that open file. */
enum cfs_lock_verdict {
	CFS_LOCK_PROCEEDS,
	/* Its owner would act on what it has read: SQLite would write a journal of stale pages. */
	CFS_LOCK_IS_REFUSED,
	/*
	 * It turns a lost write lock into a read lock. Like an unlock it succeeds, and the fence stays.
	 * SQLite does that after its commit, and would report an error as a failure of the commit.
	 */
	CFS_LOCK_IS_MOOT,
};
enum cfs_lock_verdict cfs_lockstate_judge(struct cfs_client *c, uint64_t fh_id,
					  const struct cfs_lock_req *lock);
/*
 * close(2) returns before the RELEASE that ends a fence. This waits for one that may be on its way,
 * before the caller uses a file. No lock may be held.
 */
void cfs_lockstate_await_release(struct cfs_client *c);
/* cfs_upward_ops.fenced */
bool cfs_lockstate_fenced(struct cfs_client *c, uint64_t ino);
/* cfs_upward_ops.forbids */
bool cfs_lockstate_forbids(struct cfs_client *c, uint16_t opcode, const void *fixed,
			   const struct iovec *names);
/* cfs_upward_ops.lost_locks */
bool cfs_lockstate_any_revoked(struct cfs_client *c);

#endif
