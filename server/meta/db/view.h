/* SPDX-License-Identifier: MIT */
/*
 * view.h - the keys as a snapshot saw them. A key has the value of its first OLD record at or after
 * the snapshot's epoch, and otherwise its live value. db.c calls these while t->view is set.
 */
#ifndef CFS_SERVER_META_DB_VIEW_H
#define CFS_SERVER_META_DB_VIEW_H

#include "server/meta/db/db.h"

#define CFS_KEY_ID_LEN 9u /* a type and one number */
#define CFS_VIEW_MORE 0x1000u

static inline bool cfs_key_is_preserved(uint8_t type)
{
	return (type >= CFS_KEY_INODE && type <= CFS_KEY_DIRSUM) || type == CFS_KEY_PURGE;
}

struct cfs_view {
	uint64_t epoch;
	struct cfs_snapshot snap;
	struct cfs_key at; /* the last key found, or skipped */
	bool plain; /* no OLD record follows in the range */
	/* A search ends with CFS_VIEW_MORE when it has skipped so many keys that the snapshot lacks. */
	uint32_t skips_left;
	uint64_t extents_end; /* where cfs_ms_ext_collect() ended for that reason, or 0 */
};

#define CFS_OLD_SUFFIX_LEN 9u
void cfs_ms_old_key(struct cfs_key *ret, const struct cfs_key *k, uint64_t epoch);
/* Splits an OLD key. */
[[nodiscard]] int cfs_ms_old_decode(const MDB_val *key, struct cfs_key *ret_k, uint64_t *ret_epoch);

/* The first epoch in which the key was saved with a value. */
[[nodiscard]] int cfs_ms_first_saved(struct cfs_tx *t, const struct cfs_key *k,
				     uint64_t *ret_epoch);

[[nodiscard]] int cfs_ms_view_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v);
[[nodiscard]] int cfs_ms_view_seek(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len,
				   MDB_val *ret_k, MDB_val *ret_v);
[[nodiscard]] int cfs_ms_view_next(struct cfs_tx *t, unsigned prefix_len, MDB_val *ret_k,
				   MDB_val *ret_v);

#endif
