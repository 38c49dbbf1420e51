/* SPDX-License-Identifier: MIT */
/*
 * wire_map_delta.h - version 3 of the cluster map, for large clusters. From format level 3.
 *
 * A map becomes *large*, for good, when it needs split groups or more than 1,024 targets. It then
 * has no other encoding than a delta. The log carries the delta from the previous map, and the state
 * holds the *image*: the delta from no map.
 *
 * The top 16 bits of an object's `seq` are its *named group*. A pool with `split` s > 0 has 2^s
 * groups for each named one. An object is in that whose *part* is the low s bits of
 * cfs_oid_split_hash(). A group's id is its named group plus (2^s + part) << 16, and its row in the
 * pool's tables is part * (n_pgs >> s) plus the named group's index.
 */
#ifndef CLAUDEFS_WIRE_MAP_DELTA_H
#define CLAUDEFS_WIRE_MAP_DELTA_H

#include <claudefs/wire_map.h>

#define CFS_MAP_VERSION_LARGE 3u
/* The client can follow a large map. Where there is one, SESSION_OPEN of others gets CFS_E_VERSION. */
#define CFS_HELLO_LARGE_MAP 64u

/*
 * A delta corrects a prediction, which is the base map in the shape that `head` gives:
 *
 *   - The dropped targets are removed, and the others renumbered. A slot or move that named a
 *     dropped one names target 0.
 *   - Where `split` has grown, each row and dirty bit is repeated for the new parts, and the pool has
 *     no moves.
 *   - Whatever else is new is zero.
 *
 * The lists follow in the order of their counts.
 */
struct cfs_map_delta {
	struct cfs_map_head head; /* of the result */
	cfs_le64 base_epoch; /* 0: an image */
	cfs_le64 digest; /* of the result */
	cfs_le32 bytes; /* of the delta, with its lists */
	uint8_t split[CFS_POOLS];
	cfs_le32 n_dropped; /* le16 indexes of the base's targets, ascending */
	cfs_le32 n_nodes; /* le32 index, and struct cfs_map_node_rec */
	cfs_le32 n_targets; /* le32 index, and struct cfs_map_target_rec */
	cfs_le32 n_runs; /* struct cfs_map_run */
	cfs_le32 n_words; /* struct cfs_map_dirty_word */
	cfs_le32 n_moves; /* struct cfs_map_group_move, ordered by group */
};
_Static_assert(sizeof(struct cfs_map_delta) == 120, "cfs_map_delta");

/* Followed by `count` le16 target indexes: those of one slot in consecutive rows. */
struct cfs_map_run {
	cfs_le32 row;
	cfs_le16 count;
	uint8_t pool, slot;
};
_Static_assert(sizeof(struct cfs_map_run) == 8, "cfs_map_run");

struct cfs_map_dirty_word {
	cfs_le16 pool, word; /* rows from 32 * word on */
	cfs_le32 bits;
};
_Static_assert(sizeof(struct cfs_map_dirty_word) == 8, "cfs_map_dirty_word");

/* A group that is listed has exactly the listed moves. */
struct cfs_map_group_move {
	cfs_le32 pg;
	cfs_le16 slot, target; /* slot CFS_MAP_NO_MOVE: it has none */
};
_Static_assert(sizeof(struct cfs_map_group_move) == 8, "cfs_map_group_move");
#define CFS_MAP_NO_MOVE 0xffffu

/*
 * MAP. Older servers misread anything but `version`, so the rest is sent only once a large map has
 * been seen. A map that is not large is returned in version 2. A large one comes in parts, and a
 * request for an earlier version gets CFS_E_VERSION.
 */
struct cfs_map_req {
	cfs_le32 version;
	cfs_le32 offset; /* how much of the image has arrived */
	cfs_le64 epoch; /* of the sender's map; 0: none */
	cfs_le64 image_epoch;
};
_Static_assert(sizeof(struct cfs_map_req) == 24, "cfs_map_req");

/* Followed by consecutive whole deltas, or by a range of an image, which may be somewhat old. */
struct cfs_map_part {
	cfs_le64 epoch; /* of the server's map */
	cfs_le32 zero, version; /* as in struct cfs_map_head */
	cfs_le64 image_epoch; /* 0: deltas follow */
	cfs_le32 offset, image_bytes;
};
_Static_assert(sizeof(struct cfs_map_part) == 32, "cfs_map_part");

/*
 * With a large map, OBJ_LIST may have one of these in `max`. The target then lists only some objects,
 * by its own map, so a page may be empty without being the last.
 */
enum cfs_list_filter {
	CFS_LIST_ALL,
	CFS_LIST_DIRTY, /* those of dirty groups */
	CFS_LIST_STRAYS, /* those that the target is no holder of */
	CFS_LIST_FILTERS
};
#define CFS_LIST_FILTER_SHIFT 24
/* In `max`, with any map: omit replicas that are known to be corrupt. */
#define CFS_LIST_READABLE (1u << 31)

/*
 * In `n` of OBJ_DELETE: the session has committed these objects without storing them, so the leader
 * should count their groups.
 */
#define CFS_DELETE_COMMITTED (1u << 31)

#endif
