/* SPDX-License-Identifier: MIT */
/*
 * wire_volume_results.h - the result of each CONTROL action, and the row of each list.
 * The rules of wire_volume_args.h apply: the words are little-endian only in a message.
 */
#ifndef CLAUDEFS_WIRE_VOLUME_RESULTS_H
#define CLAUDEFS_WIRE_VOLUME_RESULTS_H

#include <stdint.h>

/* CFS_CONTROL_REMOVE, CFS_CONTROL_CLONE and CFS_CONTROL_CLONE_FINISH */
struct cfs_tree_result {
	uint64_t job; /* 0 for a finished clone */
	uint64_t bytes;
	uint64_t inodes;
};

/* CFS_CONTROL_NEW_VOLUME */
struct cfs_new_volume_result {
	uint64_t root;
	uint64_t pad0[2];
};

/* CFS_CONTROL_LIMIT_DIR, if the tree spans shards. Only the leader acts on it. */
struct cfs_limit_result {
	uint64_t enrols; /* 1: the volumes below are told of their quotas */
	uint64_t awaited; /* 1: the reply has waited until all shards keep to the limit */
	uint64_t pad0;
};

/* CFS_CONTROL_UNDELETE */
struct cfs_undelete_result {
	uint64_t pad0;
	uint64_t bytes;
	uint64_t inodes;
};

/* CFS_CONTROL_TRASH_DROP */
struct cfs_trash_drop_result {
	uint64_t cursor; /* for the next request; 0: the end */
	uint64_t bytes;
	uint64_t entries;
};

/* CFS_CONTROL_TRASH_INHERIT */
struct cfs_trash_inherit_result {
	uint64_t pad0[2];
	uint64_t has_losses;
};

/* CFS_CONTROL_ROLLBACK */
struct cfs_rollback_result {
	uint64_t job;
	uint64_t pad0[2];
};

/* CFS_CONTROL_MIRROR */
struct cfs_mirror_result {
	uint64_t progress; /* enum cfs_undo_progress */
	uint64_t error; /* an errno that concerns one inode, or 0 */
	uint64_t ino; /* that inode, for CFS_QUERY_MIRROR_PATH; or 0 */
};

/* The action selects the member. Other actions reply with zeros. */
union cfs_control_rep {
	struct cfs_tree_result tree;
	struct cfs_new_volume_result new_volume;
	struct cfs_limit_result limit;
	struct cfs_undelete_result undelete;
	struct cfs_trash_drop_result trash_drop;
	struct cfs_trash_inherit_result trash_inherit;
	struct cfs_rollback_result rollback;
	struct cfs_mirror_result mirror;
};
_Static_assert(sizeof(union cfs_control_rep) == 24, "cfs_control_rep");

/* ---- rows ---- */

/* CFS_QUERY_LIMITS, CFS_QUERY_USERS and CFS_QUERY_GROUPS */
struct cfs_quota_info {
	uint64_t id; /* the directory, UID or GID */
	uint64_t dir; /* where the limit applies */
	uint64_t bytes;
	uint64_t inodes;
	uint64_t limit_bytes;
	uint64_t limit_inodes;
	uint64_t trash_bytes; /* below a directory, on its shard */
	uint64_t pad0[2];
};

/* CFS_QUERY_VOLUMES. It starts as the cfs_quota_info of the root. */
struct cfs_volume_info {
	uint64_t root;
	uint64_t dir; /* the root again */
	uint64_t bytes;
	uint64_t inodes;
	uint64_t limit_bytes;
	uint64_t limit_inodes;
	uint64_t trash_s; /* 0: the trash is off */
	uint64_t snapshots;
	uint64_t atimes_since_s; /* wall time from which accesses are recorded; 0: unknown */
};

/* CFS_QUERY_JUNCTIONS and CFS_QUERY_SUBVOLUMES */
struct cfs_junction_info {
	uint64_t root;
	uint64_t dir; /* the root again */
	uint64_t pad0;
	uint64_t parent;
	uint64_t pad1[5];
};

/* CFS_QUERY_SNAPSHOTS. The row has the snapshot's name. */
struct cfs_snapshot_info {
	uint64_t epoch;
	uint64_t dir;
	uint64_t held_bytes; /* that no file, trash entry or later snapshot refers to */
	uint64_t inodes;
	uint64_t pad0[2];
	uint64_t interval_s; /* of its schedule, or 0 */
	uint64_t pad1;
	uint64_t taken_ns;
};

/* CFS_QUERY_SCHEDULES. The row's `uid` is the user who has set the rule, or UINT32_MAX. */
struct cfs_schedule_info {
	uint64_t id; /* equals `dir` */
	uint64_t dir;
	uint64_t pad0[4];
	uint64_t interval_s;
	uint64_t keep;
	uint64_t last_run_ns;
};

/* CFS_QUERY_SETTINGS */
struct cfs_settings_info {
	uint64_t id; /* equals `dir` */
	uint64_t dir;
	uint64_t pad0[2];
	uint64_t default_bytes;
	uint64_t default_inodes;
	uint64_t pad1;
	uint64_t policy; /* enum cfs_snap_policy */
	uint64_t pad2;
};

/* CFS_QUERY_TRASH and CFS_QUERY_TRASH_TREE. The row has the entry's name, owner and mode. */
struct cfs_trash_entry_info {
	uint64_t id;
	uint64_t ino; /* the same for all names of one file */
	uint64_t bytes; /* allocated */
	uint64_t dir;
	uint64_t deleted_index; /* TRASH_TREE: the log index of the deletion */
	uint64_t created_index; /* TRASH_TREE: that of the inode's creation, or 0 */
	uint64_t removal; /* TRASH_TREE: unique among clients; or 0 */
	union {
		uint64_t size;
		uint64_t junction_root; /* with CFS_ROW_JUNCTION */
		uint64_t created_ns; /* otherwise, in a tree that follows volumes */
	};
	uint64_t deleted_ns;
};

/* CFS_QUERY_TRASH_LOSS */
struct cfs_trash_loss_info {
	uint64_t pad0[4];
	uint64_t deleted_index;
	uint64_t pad1;
	uint64_t removal;
	uint64_t pad2[2];
};

/* CFS_QUERY_CLONE. The row has `clone_state`, an errno in `status`, and the name that failed. */
struct cfs_clone_info {
	uint64_t job;
	uint64_t pad0;
	uint64_t copied_bytes;
	uint64_t copied_inodes;
	uint64_t pad1[3];
	uint64_t total_inodes;
	uint64_t pad2;
};

/* CFS_QUERY_MIRRORS */
struct cfs_mirror_info {
	uint64_t id;
	uint64_t root;
	uint64_t pad0[7];
};

union cfs_row_info {
	struct cfs_quota_info quota;
	struct cfs_volume_info volume;
	struct cfs_junction_info junction;
	struct cfs_snapshot_info snapshot;
	struct cfs_schedule_info schedule;
	struct cfs_settings_info settings;
	struct cfs_trash_entry_info trash_entry;
	struct cfs_trash_loss_info trash_loss;
	struct cfs_clone_info clone;
	struct cfs_mirror_info mirror;
};
_Static_assert(sizeof(union cfs_row_info) == 72, "cfs_row_info");

#endif
