/* SPDX-License-Identifier: MIT */
/*
 * repack.h - compaction of an extent map together with its saved extents. Format level 3.
 *
 * An ordinary RELOCATE is a write, so snapshots would keep the old objects and a mirror would send
 * the data again. With CFS_RELOCATE_IN_PLACE in its `n`, `ino` is a map, and pieces may overlap. Each
 * live or saved extent that lies within a piece then gets the new object, and no key is added or
 * preserved. Extents that had the same bytes of one object still do, so differences do not change.
 */
#ifndef CFS_SERVER_META_REPACK_H
#define CFS_SERVER_META_REPACK_H

#include "server/meta/meta.h"

#define CFS_RELOCATE_IN_PLACE (1u << 31)

/* In the number of a WORN key: the rest is a map, which may use little of some of its objects. */
#define CFS_WORN_MAP (1ull << 63)

/*
 * The survey marks every file that may have objects from before level 3 that are less safe than its
 * layout. The WORN key of this number has the next inode, or UINT64_MAX; LOOKED with it takes a step.
 */
#define CFS_WORN_SURVEY UINT64_C(0)
bool cfs_meta_survey_is_due(struct cfs_meta *m);

/* A map gives up an object that it shares once it uses at most this part of it. */
#define CFS_SLIVER_DIVISOR 4u

/* Records are ordered by offset, and then from the oldest snapshot to the live file. */
struct cfs_map_cursor {
	uint64_t off, epoch;
};

/**
 * cfs_meta_map_extents() - list a map's live and saved extents from @from on.
 * @ret: a record without an object has obj_len 0
 * @ret_after: the cursor after each
 * Return: the count, which is below @max only at the end; or -errno.
 */
int cfs_meta_map_extents(struct cfs_meta *m, uint64_t map, struct cfs_map_cursor from,
			 struct cfs_extent *ret, struct cfs_map_cursor *ret_after, unsigned max);

struct cfs_repack_plan {
	uint64_t map; /* 0: the file takes an ordinary RELOCATE */
	bool has_file; /* that is live, and may come to rest */
	bool purging; /* some of its extents are about to go */
};
/* For the number of a WORN key. */
struct cfs_repack_plan cfs_meta_repack_plan(struct cfs_meta *m, uint64_t worn);

/*
 * Whether a RELOCATE would still move the piece @x, after those that have added up to @work, which
 * is 0 at first. A piece that it leaves makes the new object sparse, and so due for compaction too.
 */
bool cfs_meta_repack_takes(struct cfs_meta *m, uint64_t map, const struct cfs_extent *x,
			   uint32_t *work);

/* ---- inside the state machine. Results are as in meta_i.h ---- */

struct cfs_tx;
struct cfs_inode;
struct cfs_ext;
/* Has the leader check the file against its layout, unless @oid is of that pool. NULL: any object. */
int cfs_ms_recode_note(struct cfs_tx *t, const struct cfs_inode *in, const struct cfs_oid *oid);
int cfs_ms_sparse_mark(struct cfs_tx *t, uint64_t map);
/* @req has been checked, and its `n` is the count of @pieces. */
int cfs_ms_repack(struct cfs_tx *t, const struct cfs_relocate *req, const uint8_t *pieces);
/*
 * One piece, to the object and offset of @to. @work is 0 at the start of a record, and bounds it.
 * ENOENT: no extent has moved.
 */
int cfs_ms_repack_piece(struct cfs_tx *t, uint64_t map, const struct cfs_relocate_piece *piece,
			const struct cfs_ext *to, uint32_t *work);

#endif
