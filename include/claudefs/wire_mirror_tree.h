/* SPDX-License-Identifier: MIT */
/*
 * wire_mirror_tree.h - the mirror of a directory of volumes, since format level 5.
 * docs/internals/mirror.md has the design, and wire_mirror.h the verbs.
 *
 * The *top* is an end whose rounds leave out the volumes in its root directory. Each of those is a
 * *member*: an end with an id of its own, and without a configuration. CFS_QUERY_MIRRORS lists no
 * members. A site knows a tree by the root of its top.
 *
 * A volume that has or makes volumes when it joins is a *nesting* member. Its rounds leave them out
 * too, and they are members of the same tree.
 *
 * From format level 6 on, a COMMIT with `keeps_previous` keeps the former base as a *previous* point,
 * if its round has deleted something. The second CFS_MIRROR_AGE deletes that point, and
 * CFS_MIRROR_FORCE names it. A DISCARD with `orphaned` does the same for a replica whose primary was
 * removed. It keeps its snapshots and volumes, but schedules and covers leave it out.
 */
#ifndef CLAUDEFS_WIRE_MIRROR_TREE_H
#define CLAUDEFS_WIRE_MIRROR_TREE_H

#include <claudefs/wire_mirror.h>

#define CFS_TREE_VOLUMES_MAX 65536u
#define CFS_PREVIOUS_POINTS_MAX 12u /* that a replica adds between two CFS_MIRROR_AGE */
#define CFS_MIRROR_PREVIOUS_PREFIX "before-promotion-" /* of the name of a previous point */

/*
 * In `flags` of CFS_QUERY_MIRROR_STATUS, with the two of wire_mirror_age.h: this follows the marks, as
 * words.
 */
#define CFS_MIRROR_STATUS_TREE 4u
struct cfs_tree_status {
	uint64_t tree; /* 0 for an end by itself */
	uint64_t pass_ns; /* of a top: its lag less this is the lag of the members that are in step */
};

enum cfs_tree_flag {
	CFS_TREE_CHANGED = 1, /* it needs a round: a primary has changes, or a replica damage */
	CFS_TREE_UNFINISHED = 2, /* it is in a round, or reverts one */
	CFS_TREE_FAILED = 4, /* it has an error */
	CFS_TREE_SNAPSHOTS = 8, /* it has some with a name */
	CFS_TREE_PREVIOUS = 16, /* it has previous points */
	CFS_TREE_ORPHANED = 32,
};

/*
 * CFS_QUERY_MIRROR_MEMBERS lists the part of the tree `tree` that is on the shard of `ino`, which need
 * not exist. It replies with this, as words, without its unused items.
 */
#define CFS_TREE_ITEMS_MAX 128u
struct cfs_tree_rep {
	uint64_t cursor; /* for the next request; 0: the end */
	uint64_t n;
	struct cfs_tree_item {
		uint64_t root;
		uint64_t id; /* 0 for the top */
		uint64_t role; /* enum cfs_mirror_role; 0: it was removed as a primary */
		uint64_t serial; /* of its base */
		uint64_t orders; /* enum cfs_mirror_order */
		uint64_t flags; /* enum cfs_tree_flag */
	} items[CFS_TREE_ITEMS_MAX];
};

/* Of CFS_MIRROR_JOIN. */
enum cfs_join_flag {
	CFS_JOIN_REPLICA = 1, /* it must be empty, unless it has moved */
	CFS_JOIN_MOVED = 2, /* it is the primary of a move, which this ends */
	CFS_JOIN_NESTING = 4, /* a replica of a nesting member */
};

/* Of CFS_MIRROR_PASSED. */
enum cfs_pass_flag {
	CFS_PASS_COMPLETE = 1, /* all members and the top are at most `cycle_ns` behind */
	CFS_PASS_MARKED = 2, /* that state may lack a client's data */
};

#endif
