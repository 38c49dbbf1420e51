/* SPDX-License-Identifier: MIT */
/*
 * expire.h - invalidating directory entries without waiting for the kernel's directory lock.
 *
 * A notification needs that lock. A local mutation holds it while it waits for the server, which
 * may be waiting for our answer to a recall. So entries are queued for background threads, and a
 * directory whose queue does not drain at once is blocked: its attributes are invalidated, which
 * needs no lock, and path walks wait in the GETATTR of their permission check.
 * See docs/internals/kernel-caches.md, "Directory entries in the kernel". Thread-safe; not for reply sections,
 * except cfs_expire_pending().
 */
#ifndef CFS_CLIENT_EXPIRE_H
#define CFS_CLIENT_EXPIRE_H

#include "client/cache/dcache.h"
#include "client/fuse/entries/entries.h"

struct cfs_expire;

/* Returns 0 or -ENOMEM. */
int cfs_expire_create(struct cfs_client *c, struct cfs_expire **ret_x);
void cfs_expire_destroy(struct cfs_expire *x);

/*
 * Add an entry to the queue of @dir, usually its parent, unless it has timed out. First waits for
 * the threads that have yet to apply a reply with it.
 */
void cfs_expire_add(struct cfs_client *c, uint64_t dir, const struct cfs_dcache_item *item,
		    enum cfs_entry_action action);
bool cfs_expire_pending(struct cfs_client *c, uint64_t dir);

/*
 * After these return, no new path walk uses the entries queued so far. The flush calls give the
 * queues up to 100 ms before they block directories; a holder of the lock calls cfs_expire_block().
 */
void cfs_expire_flush(struct cfs_client *c, uint64_t dir);
void cfs_expire_flush_all(struct cfs_client *c);
void cfs_expire_block(struct cfs_client *c, uint64_t dir);

/*
 * Before a GETATTR by thread @tid: wait while @ino is a blocked directory, at most until its queued
 * entries time out. Returns 0, or -EINTR as cfs_call_interrupted().
 */
int cfs_expire_admit(struct cfs_client *c, uint64_t ino, uint32_t tid);

#endif
