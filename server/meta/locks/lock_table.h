/* SPDX-License-Identifier: MIT */
/* lock_table.h - the LOCK and LOCKED keys. ops/op_lock.c decides who gets a lock. */
#ifndef CFS_SERVER_META_LOCKS_LOCK_TABLE_H
#define CFS_SERVER_META_LOCKS_LOCK_TABLE_H

#include "server/meta/meta_i.h"

[[nodiscard]] int cfs_ms_lock_decode(const MDB_val *k, const MDB_val *v, struct cfs_lock *ret);
int cfs_ms_lock_put(struct cfs_tx *t, uint64_t ino, uint8_t space, const struct cfs_lock *l);
int cfs_ms_lock_del(struct cfs_tx *t, uint64_t ino, uint8_t space, const struct cfs_lock *l);
/*
 * Takes the range of @want out of its owner's locks. Those of the same kind that touch the range
 * are deleted, and extend @want.
 */
int cfs_ms_lock_carve(struct cfs_tx *t, uint64_t ino, uint8_t space, struct cfs_lock *want);
/* Updates the LOCKED key, which says whether the session has any lock on the inode. */
int cfs_ms_lock_index(struct cfs_tx *t, uint64_t ino, uint64_t session);
/* Makes @want its owner's lock on that range, or with CFS_LOCK_UNLOCK leaves none there. */
int cfs_ms_lock_set(struct cfs_tx *t, uint64_t ino, uint8_t space, struct cfs_lock *want);
struct cfs_lock cfs_ms_lock_of(uint64_t session, const struct cfs_lock_req *req);

#endif
