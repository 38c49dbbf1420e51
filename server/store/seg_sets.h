/* SPDX-License-Identifier: MIT */
/*
 * seg_sets.h - the segments sorted by what they are good for, so that nothing searches the table.
 * A segment is in one set at most. "Backed" and "filled" are CFS_SF_BACKED and CFS_SF_FILLED.
 */
#ifndef CFS_SERVER_STORE_SEG_SETS_H
#define CFS_SERVER_STORE_SEG_SETS_H

#include "server/store/bitset.h"

#define CFS_DEAD_STEPS 16u

enum cfs_seg_set {
	CFS_SET_NONE,
	CFS_SET_FREE,
	CFS_SET_FREE_FILLED,
	CFS_SET_FREE_BACKED,
	CFS_SET_FREE_BACKED_FILLED,
	CFS_SET_POOL,
	CFS_SET_POOL_BACKED,
	CFS_SET_UNBACKED, /* others that are being written */
	CFS_SET_RETRY, /* CFS_SF_RETRY */
	CFS_SET_MOVE, /* to be cleaned at once */
	CFS_SET_DEAD, /* + n: worth cleaning, with n of CFS_DEAD_STEPS parts dead */
	CFS_SEG_SETS = CFS_SET_DEAD + CFS_DEAD_STEPS + 1
};

struct cfs_store;
struct cfs_seg;

/* Return: 0 or -ENOMEM. */
[[nodiscard]] int cfs_seg_sets_init(struct cfs_store *st);
void cfs_seg_sets_exit(struct cfs_store *st);
/* To be called after every change of a segment's state, flags or dead space. */
void cfs_seg_classify(struct cfs_store *st, uint32_t seg);
/* The blocks that cleaning a sealed segment would gain. */
uint32_t cfs_seg_gain(const struct cfs_store *st, const struct cfs_seg *s);
/* The lowest segment in either set, or CFS_BITSET_NONE. */
uint32_t cfs_seg_first(const struct cfs_store *st, enum cfs_seg_set a, enum cfs_seg_set b);

#endif
