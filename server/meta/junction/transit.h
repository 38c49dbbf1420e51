/* SPDX-License-Identifier: MIT */
/*
 * transit.h - the state of renames that change the paths of other shards' volumes. Format level 5.
 *
 * An anchor's path decides what a confined client may use. So a directory that is, or is above, a
 * junction gets another name only after every anchor below it has learnt that its path is in doubt.
 * The directory and those roots are then *in transit*. docs/internals/shards.md has the protocol.
 *
 * type     key        value
 * TRANSIT  directory  cfs_transit, as little-endian 64-bit words
 *
 * Results are as in junction.h.
 */
#ifndef CFS_SERVER_META_JUNCTION_TRANSIT_H
#define CFS_SERVER_META_JUNCTION_TRANSIT_H

#include "server/meta/junction/junction.h"

enum cfs_transit_phase : uint32_t {
	CFS_TRANSIT_NONE,
	CFS_TRANSIT_ANNOUNCING, /* The anchors below are being told. */
	CFS_TRANSIT_READY, /* They all know, at any depth. */
	CFS_TRANSIT_SETTLING, /* It is no longer in transit, and the anchors get their paths. */
};

/* The extent of a tree with a volume that is moving to another shard, which forbids the rename. */
#define CFS_TRANSIT_BUSY UINT32_MAX

struct cfs_transit {
	uint64_t phase; /* enum cfs_transit_phase */
	uint64_t id; /* the intent horizon, which each announcement and its end raise */
	uint64_t anchored; /* 1 for a root whose parent shard has announced the rename */
	uint64_t extent; /* READY: the bytes that the longest path of a junction adds to its own */
};

static inline bool cfs_transit_is_open(const struct cfs_transit *transit)
{
	return transit->phase == CFS_TRANSIT_ANNOUNCING || transit->phase == CFS_TRANSIT_READY;
}

/* Zeros without a record, or if the state is unreadable. */
struct cfs_transit cfs_meta_transit(struct cfs_meta *m, uint64_t dir);
/* Whether @dir, or a directory above it on this shard, is in transit. Errors count as yes. */
bool cfs_meta_in_transit(struct cfs_meta *m, uint64_t dir);
/* Otherwise every path that this shard knows is true. */
bool cfs_meta_any_anchor_in_transit(struct cfs_meta *m);
/* The first directory with a record, from *dir on. */
int cfs_meta_next_transit(struct cfs_meta *m, uint64_t *dir);

/* The directories with junctions that a RENAME moves, and their new parents. */
struct cfs_transit_plan {
	unsigned n;
	uint64_t dirs[2], parents[2];
	bool changes_parent;
	bool below_transit; /* An enclosing rename has to end first. */
};
/* False if there is none, or if the request is going to fail. */
bool cfs_meta_transit_plan(struct cfs_meta *m, const void *body, uint32_t len,
			   struct cfs_transit_plan *ret);

/* A junction, or a directory above one. */
struct cfs_transit_branch {
	uint64_t ino; /* of a junction, its root */
	bool is_junction;
	uint32_t name_len;
};
/* ENOENT if @dir is neither. */
int cfs_meta_transit_branch(struct cfs_meta *m, uint64_t dir, struct cfs_transit_branch *ret);
/*
 * The next one among the entries of @dir, from *cookie on. Each entry that it reads advances *cookie
 * and lowers *budget. ENOENT at the end, and EAGAIN if the budget is spent.
 */
int cfs_meta_next_branch(struct cfs_meta *m, uint64_t dir, uint64_t *cookie, uint32_t *budget,
			 struct cfs_transit_branch *ret);

/* The anchor of an anchored root, and the shard of its junction. */
int cfs_meta_anchor_of(struct cfs_meta *m, uint64_t root, uint32_t *ret_shard,
		       struct cfs_junction_end *ret);

/* ---- inside the state machine ---- */

struct cfs_tx;
struct cfs_inode;

int cfs_ms_in_transit(struct cfs_tx *t, uint64_t dir, bool *ret);
/* Leaves @ret alone if @dir has no record. */
int cfs_ms_transit_get(struct cfs_tx *t, uint64_t dir, struct cfs_transit *ret);
/* Applies a CFS_JUNCTION_TRANSIT. */
int cfs_ms_transit_step(struct cfs_tx *t, const struct cfs_junction_msg *msg);
/* Follows a MOVE of this anchored root. */
int cfs_ms_transit_follow(struct cfs_tx *t, const struct cfs_inode *root, bool in_transit);
int cfs_ms_transit_forget(struct cfs_tx *t, uint64_t dir);
/* Whether a rename may give @in this entry. */
int cfs_ms_transit_allows(struct cfs_tx *t, const struct cfs_inode *in, uint64_t dir,
			  const char *name, uint32_t len);
/* That rename has been applied. */
int cfs_ms_transit_arrived(struct cfs_tx *t, const struct cfs_inode *in);

#endif
