/* SPDX-License-Identifier: MIT */
/*
 * wire_volume_args.h - the arguments of each QUERY and CONTROL action. wire_volume.h and the
 * headers that it names describe the actions and their errors.
 *
 * Every structure fills its union, so that an initializer clears the whole of it. The words are
 * little-endian in a cfs_volume_req, and in host order elsewhere; see cfs_words_convert().
 * A field's position is part of the wire, log and ioctl formats.
 */
#ifndef CLAUDEFS_WIRE_VOLUME_ARGS_H
#define CLAUDEFS_WIRE_VOLUME_ARGS_H

#include <stdint.h>

/* Every QUERY that replies with rows. */
struct cfs_list_args {
	uint64_t pad0;
	uint64_t cursor; /* 0: the start. For users and groups, it is the first ID */
	uint64_t pad1[4];
};

/* CFS_QUERY_SETTINGS */
struct cfs_settings_args {
	uint64_t pad0;
	uint64_t cursor;
	uint64_t pad1[2];
	uint64_t only_defaults; /* 1 may leave out the directories without a default quota */
	uint64_t only_top; /* 1 leaves out the directories below `ino` */
};

/* CFS_QUERY_CLONE, CFS_CONTROL_CLONE_FINISH and CFS_CONTROL_CLONE_CANCEL */
struct cfs_clone_args {
	uint64_t job;
	uint64_t pad0[4];
	uint64_t in_place;
};

/* CFS_CONTROL_LIMIT_*. A limit of 0 is none, and CFS_LIMIT_KEEP leaves it unchanged. */
struct cfs_limit_args {
	uint64_t owner; /* the UID or GID, for the limit of a user or group */
	uint64_t inherited; /* enum cfs_setting: a directory's limits that are not its own */
	uint64_t bytes;
	uint64_t inodes;
	uint64_t by_mirror; /* it adopts or lifts the limit, which is thus not a replica's own */
	uint64_t pad1;
};

/* CFS_CONTROL_NEW_VOLUME */
struct cfs_new_volume_args {
	uint64_t shard; /* or CFS_VOLUME_ANY_SHARD */
	uint64_t trash_entry; /* the junction that it restores, or 0 */
	uint64_t is_private; /* from level 6: mode 0700, also under a default ACL */
	uint64_t for_clone; /* from level 6 */
	uint64_t pad0;
	uint64_t umask;
};

/* CFS_CONTROL_AUTO_VOLUMES */
struct cfs_auto_volumes_args {
	uint64_t pad0[5];
	uint64_t enable;
};

/* CFS_CONTROL_AUTO_DEPTH */
struct cfs_auto_depth_args {
	uint64_t pad0[5];
	uint64_t depth;
};

/* CFS_CONTROL_NOWSYNC */
struct cfs_nowsync_args {
	uint64_t pad0[5];
	uint64_t enable;
};

/* CFS_CONTROL_PACK */
struct cfs_pack_args {
	uint64_t pad0[5];
	uint64_t enable;
};

/* CFS_CONTROL_EXCHANGE */
struct cfs_exchange_args {
	uint64_t pad0[2];
	uint64_t first_root;
	uint64_t second_root;
	uint64_t pad1[2];
};

/* CFS_CONTROL_SNAPSHOT_POLICY */
struct cfs_snapshot_policy_args {
	uint64_t pad0[5];
	uint64_t policy; /* enum cfs_snap_policy */
};

/* CFS_CONTROL_SCHEDULE */
struct cfs_schedule_args {
	uint64_t as_user; /* an administrator sets the rule on behalf of `uid` */
	uint64_t pad0;
	uint64_t uid;
	uint64_t pad1;
	uint64_t interval_s;
	uint64_t keep; /* the number of snapshots; 0 ends the rule */
};

/* CFS_CONTROL_REMOVE */
struct cfs_remove_args {
	uint64_t pad0[5];
	uint64_t removal; /* the client fills it in; see wire_trash.h */
};

/* CFS_CONTROL_TRASH and CFS_CONTROL_REMOVED_TRASH */
struct cfs_trash_args {
	uint64_t pad0[2];
	uint64_t removed_root;
	uint64_t pad2;
	uint64_t keep_s; /* 0 turns the trash off */
	uint64_t pad1;
};

/* CFS_QUERY_TRASH, CFS_QUERY_TRASH_TREE and CFS_QUERY_REMOVED_TRASH. The flags need level 6. */
struct cfs_trash_list_args {
	uint64_t pad0;
	uint64_t cursor;
	uint64_t removed_root;
	uint64_t follows_volumes; /* 1: the caller lists the volume of each CFS_ROW_JUNCTION too */
	uint64_t only_volumes; /* 1 lists only those rows */
	uint64_t as_tree; /* 1: a removed volume has the rows of CFS_QUERY_TRASH_TREE */
};

/* CFS_QUERY_TRASH_LOSS and CFS_QUERY_REMOVED_LOSS */
struct cfs_trash_loss_args {
	uint64_t dir;
	uint64_t pad0;
	uint64_t removed_root;
	uint64_t pad1[3];
};

/* CFS_CONTROL_UNDELETE */
struct cfs_undelete_args {
	uint64_t entry;
	uint64_t pad0;
	uint64_t removed_root; /* from level 6: the volume with the entry, in place of `source` */
	uint64_t pad1[2];
	uint64_t keep_entry;
};

/* CFS_CONTROL_TRASH_DROP and CFS_CONTROL_REMOVED_TRASH_DROP */
struct cfs_trash_drop_args {
	uint64_t entry; /* 0: all from the cursor on */
	uint64_t cursor;
	uint64_t removed_root;
	uint64_t keeps_volumes; /* from level 6 */
	uint64_t pad0;
	uint64_t restored; /* 1: the entry does not count as a loss */
};

/* CFS_CONTROL_TRASH_INHERIT */
struct cfs_trash_inherit_args {
	uint64_t old_root;
	uint64_t removal; /* of its junction's entry */
	uint64_t pad0[2];
	uint64_t only_attributes; /* from level 6: the entries stay with the old root */
	uint64_t any_directory; /* 1: it may have been elsewhere. Confinement clears this */
};

/* CFS_CONTROL_ROLLBACK */
struct cfs_rollback_args {
	uint64_t pad0;
	uint64_t backup; /* `ino` in the backup snapshot, or 0 */
	uint64_t pad1[4];
};

/* CFS_QUERY_ROLLBACK and CFS_CONTROL_ROLLBACK_END */
struct cfs_rollback_job_args {
	uint64_t id;
	uint64_t miss; /* the entry that a query asks for, from 1 on; or 0 */
	uint64_t pad0[4];
};

/* CFS_QUERY_MIRROR_STATUS */
struct cfs_mirror_status_args {
	uint64_t pad0[5];
	uint64_t flags; /* CFS_MIRROR_STATUS_* */
};

/* CFS_QUERY_MIRROR_DIFF */
struct cfs_mirror_diff_args {
	uint64_t pad0;
	uint64_t next_serial;
	uint64_t pad1[3];
	uint64_t base_serial;
};

/* CFS_QUERY_MIRROR_PATH */
struct cfs_mirror_path_args {
	uint64_t ino; /* used if the request has no `source` */
	uint64_t cursor;
	uint64_t pad0[3];
	uint64_t live_dir; /* 1: `ino` is a live directory, and the path starts at the end's root */
};

/* CFS_QUERY_MIRROR_DAMAGE */
struct cfs_mirror_damage_args {
	uint64_t pad0;
	uint64_t from_ino;
	uint64_t from_offset;
	uint64_t pad1[2];
	uint64_t flags; /* enum cfs_damage_flag */
};

/* CFS_QUERY_MIRROR_RANGES */
struct cfs_mirror_ranges_args {
	uint64_t pad0[4];
	uint64_t takes_inline;
	uint64_t base_serial;
};

/* CFS_QUERY_MIRROR_MEMBERS */
struct cfs_mirror_members_args {
	uint64_t tree;
	uint64_t cursor;
	uint64_t pad0[4];
};

struct cfs_setting_place {
	uint64_t root, ino; /* an end, and a directory in it */
	uint64_t kind, key; /* of a cfs_offer */
};

/* CFS_QUERY_MIRROR_SETTINGS */
struct cfs_mirror_settings_args {
	uint64_t tree;
	uint64_t offers;
	struct cfs_setting_place from; /* zeros: the start */
};

/* ---- the verbs of CFS_CONTROL_MIRROR ---- */

/* CFS_MIRROR_ADD */
struct cfs_mirror_add_args {
	uint64_t move; /* 0, or CFS_MIRROR_LOSSLESS and its like */
	uint64_t id;
	uint64_t self;
	uint64_t interval_s;
	uint64_t side;
};

/* CFS_MIRROR_CONFIGURE */
struct cfs_mirror_configure_args {
	uint64_t pad0[3];
	uint64_t interval_s; /* 0 leaves it unchanged */
	uint64_t pad1;
};

/* CFS_MIRROR_ORDER */
struct cfs_mirror_order_args {
	uint64_t pad0;
	uint64_t set; /* enum cfs_mirror_order */
	uint64_t clear;
	uint64_t pad1;
	uint64_t syncs; /* added to syncs_asked */
};

/* CFS_MIRROR_CLAIM */
struct cfs_mirror_claim_args {
	uint64_t knows_trees;
	uint64_t peer;
	uint64_t pad1[2];
	uint64_t preempt;
};

/* CFS_MIRROR_REVERT, CFS_MIRROR_FORCE and CFS_MIRROR_REMOVE */
struct cfs_mirror_undo_args {
	uint64_t pad0[4];
	uint64_t progress; /* enum cfs_undo_progress */
};

/* CFS_MIRROR_REPORT */
struct cfs_mirror_report_args {
	uint64_t round_bytes; /* of a primary */
	uint64_t link_bytes; /* since the last report */
	uint64_t syncs_done;
	uint64_t pad0;
	uint64_t peer_answered;
};

/* CFS_MIRROR_FREEZE */
struct cfs_mirror_freeze_args {
	uint64_t move; /* 0 or CFS_MIRROR_LOSSLESS */
	uint64_t pad0[4];
};

/* CFS_MIRROR_ADVANCE, CFS_MIRROR_TAKE_OVER and CFS_MIRROR_YIELD */
struct cfs_mirror_point_args {
	uint64_t serial;
	uint64_t pad0[2];
	uint64_t term; /* ADVANCE ignores it */
	uint64_t pad1;
};

/* CFS_MIRROR_BEGIN */
struct cfs_mirror_begin_args {
	uint64_t next_serial;
	uint64_t bytes;
	uint64_t inodes;
	uint64_t term;
	uint64_t base_serial;
};

/* CFS_MIRROR_RECEIVE */
struct cfs_mirror_receive_args {
	uint64_t pad0;
	uint64_t data_bytes;
	uint64_t pad1[3];
};

/* CFS_MIRROR_COMMIT */
struct cfs_mirror_commit_args {
	uint64_t keeps_previous; /* see wire_mirror_tree.h */
	uint64_t pad0[3];
	uint64_t marked; /* see wire_mirror_age.h */
};

/* CFS_MIRROR_DISCARD */
struct cfs_mirror_discard_args {
	uint64_t orphaned; /* see wire_mirror_tree.h */
	uint64_t pad0[4];
};

/* CFS_MIRROR_REANCHOR */
struct cfs_mirror_reanchor_args {
	uint64_t pad0;
	uint64_t dir;
	uint64_t pad1[2];
	uint64_t life;
};

/* CFS_MIRROR_PASSED */
struct cfs_mirror_passed_args {
	uint64_t pass_ns; /* the members that are in step are at most so far behind */
	uint64_t cycle_ns;
	uint64_t flags; /* enum cfs_pass_flag */
	uint64_t pad0[2];
};

/* CFS_MIRROR_JOIN */
struct cfs_mirror_join_args {
	uint64_t tree;
	uint64_t id; /* below 2^63 */
	uint64_t side;
	uint64_t flags; /* enum cfs_join_flag */
	uint64_t pad0;
};

/* CFS_MIRROR_FLUSH */
struct cfs_mirror_flush_args {
	uint64_t tree;
	uint64_t lossless; /* it fails as a lossless freeze would */
	uint64_t pad0[3];
};

/* CFS_MIRROR_AGE */
struct cfs_mirror_age_args {
	uint64_t all; /* 1 deletes all previous points */
	uint64_t pad0[4];
};

/* CFS_MIRROR_RESCUE */
struct cfs_mirror_rescue_args {
	uint64_t dir;
	uint64_t pad0[4];
};

/* CFS_MIRROR_OFFER */
struct cfs_mirror_offer_args {
	uint64_t mode; /* enum cfs_offer_mode */
	uint64_t pad0[4];
};

/* CFS_MIRROR_ADOPTED */
struct cfs_mirror_adopted_args {
	struct cfs_setting_place place; /* its `root` is ignored */
	uint64_t declined; /* 1 records the offer instead, so that the present value travels */
};

struct cfs_mirror_args {
	uint64_t verb; /* enum cfs_mirror_verb */
	union {
		struct cfs_mirror_add_args add;
		struct cfs_mirror_configure_args configure;
		struct cfs_mirror_order_args order;
		struct cfs_mirror_claim_args claim;
		struct cfs_mirror_undo_args undo;
		struct cfs_mirror_report_args report;
		struct cfs_mirror_freeze_args freeze;
		struct cfs_mirror_point_args point;
		struct cfs_mirror_begin_args begin;
		struct cfs_mirror_receive_args receive;
		struct cfs_mirror_commit_args commit;
		struct cfs_mirror_discard_args discard;
		struct cfs_mirror_reanchor_args reanchor;
		struct cfs_mirror_passed_args passed;
		struct cfs_mirror_join_args join;
		struct cfs_mirror_flush_args flush;
		struct cfs_mirror_age_args age;
		struct cfs_mirror_rescue_args rescue;
		struct cfs_mirror_offer_args offer;
		struct cfs_mirror_adopted_args adopted;
	};
};

/* The action selects the member. Actions and verbs that have none send zeros. */
union cfs_volume_args {
	struct cfs_list_args list;
	struct cfs_settings_args settings;
	struct cfs_clone_args clone;
	struct cfs_limit_args limit;
	struct cfs_new_volume_args new_volume;
	struct cfs_auto_volumes_args auto_volumes;
	struct cfs_auto_depth_args auto_depth;
	struct cfs_nowsync_args nowsync;
	struct cfs_pack_args pack;
	struct cfs_exchange_args exchange;
	struct cfs_snapshot_policy_args snapshot_policy;
	struct cfs_schedule_args schedule;
	struct cfs_remove_args remove;
	struct cfs_trash_args trash;
	struct cfs_trash_list_args trash_list;
	struct cfs_trash_loss_args trash_loss;
	struct cfs_undelete_args undelete;
	struct cfs_trash_drop_args trash_drop;
	struct cfs_trash_inherit_args trash_inherit;
	struct cfs_rollback_args rollback;
	struct cfs_rollback_job_args rollback_job;
	struct cfs_mirror_status_args mirror_status;
	struct cfs_mirror_diff_args mirror_diff;
	struct cfs_mirror_path_args mirror_path;
	struct cfs_mirror_damage_args mirror_damage;
	struct cfs_mirror_ranges_args mirror_ranges;
	struct cfs_mirror_members_args mirror_members;
	struct cfs_mirror_settings_args mirror_settings;
	struct cfs_mirror_args mirror;
};
_Static_assert(sizeof(union cfs_volume_args) == 48, "cfs_volume_args");

#endif
