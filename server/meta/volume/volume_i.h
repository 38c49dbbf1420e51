/* SPDX-License-Identifier: MIT */
/* volume_i.h - shared by the files of this directory and the operations. Results are as in meta_i.h. */
#ifndef CFS_SERVER_META_VOLUME_VOLUME_I_H
#define CFS_SERVER_META_VOLUME_VOLUME_I_H

#include "server/meta/db/view.h"
#include "server/meta/elapsed.h"
#include "server/meta/meta_i.h"
#include "server/meta/ops_i.h"
#include "server/meta/volume/volume.h"

#define CFS_DEPTH_MAX (1u << 24) /* a longer chain of directories is a damaged one */

static inline struct cfs_volumes_state *cfs_ms_volumes(const struct cfs_tx *t)
{
	return &t->m->st.volumes;
}

/* Also for reads. The entry that is being applied has raised the level already. */
static inline bool cfs_ms_level_3(const struct cfs_tx *t)
{
	return t->m->st.level >= CFS_LEVEL_3;
}

static inline uint64_t cfs_ms_charged_bytes(const struct cfs_inode *in)
{
	return in->alloc + (uint64_t)in->meta_blocks * CFS_ALLOC_BLOCK;
}

static inline uint64_t cfs_ts_ns(struct cfs_ts ts)
{
	return (uint64_t)ts.sec * CFS_NSEC_PER_SEC + ts.nsec;
}

static inline struct cfs_ts cfs_ns_ts(uint64_t ns)
{
	return (struct cfs_ts){ (int64_t)(ns / CFS_NSEC_PER_SEC),
				(uint32_t)(ns % CFS_NSEC_PER_SEC) };
}

/* For what must exist, and for what may be absent. */
static inline int cfs_ms_required(int rc)
{
	return rc > 0 ? -EUCLEAN : rc;
}

static inline int cfs_ms_optional(int rc)
{
	return rc == ENOENT ? 0 : rc;
}

static inline uint32_t cfs_ms_step_items(const struct cfs_tx *t)
{
	return cfs_min(CFS_STEP_ITEMS, t->m->entry_extents);
}

/* ---- records.c ---- */

/* Never repeats, also after a forced recovery. */
uint64_t cfs_ms_new_id(struct cfs_tx *t);

int cfs_ms_volumes_load(struct cfs_tx *t);
int cfs_ms_volumes_store(struct cfs_tx *t);
/* 0, or why volumes cannot be used yet. */
int cfs_ms_volumes_ready(const struct cfs_tx *t);
/* The record of a removed volume, which open files can outlive, reads as zeros with ENOENT. */
int cfs_ms_volume_get(struct cfs_tx *t, uint64_t root, struct cfs_volume *ret);
int cfs_ms_volume_put(struct cfs_tx *t, uint64_t root, const struct cfs_volume *volume);
int cfs_ms_dirsum_get(struct cfs_tx *t, uint64_t dir, struct cfs_dirsum *ret,
		      struct cfs_tail *ret_name);
/* Deletes the record if its directory is gone and nothing is charged to it. */
int cfs_ms_dirsum_put(struct cfs_tx *t, uint64_t dir, const struct cfs_dirsum *sum,
		      const struct cfs_tail *name);
void cfs_ms_usage_key(struct cfs_key *k, uint64_t volume, enum cfs_limit_kind kind, uint64_t id);
/* Zeros if it is absent. */
int cfs_ms_usage_get(struct cfs_tx *t, const struct cfs_key *k, struct cfs_usage *ret);
int cfs_ms_usage_put(struct cfs_tx *t, const struct cfs_key *k, const struct cfs_usage *usage);
int cfs_ms_snapshot_get(struct cfs_tx *t, uint64_t epoch, struct cfs_snapshot *ret,
			struct cfs_tail *ret_name);
int cfs_ms_snapshot_put(struct cfs_tx *t, uint64_t epoch, const struct cfs_snapshot *snap,
			const struct cfs_tail *name);
/* The newest one of a volume before @epoch that is not being deleted; *ret_epoch 0 if there is none. */
int cfs_ms_snapshot_before(struct cfs_tx *t, uint64_t volume, uint64_t epoch, uint64_t *ret_epoch,
			   struct cfs_snapshot *ret);
int cfs_ms_job_get(struct cfs_tx *t, uint64_t id, struct cfs_tree_job *ret,
		   struct cfs_tail *ret_tail);
int cfs_ms_job_put(struct cfs_tx *t, uint64_t id, const struct cfs_tree_job *job,
		   const struct cfs_tail *tail);

/* ---- totals.c ---- */

/* Before an inode is written. Completes its volume and home. @old: NULL if it is new. */
int cfs_ms_account(struct cfs_tx *t, const struct cfs_inode *old, struct cfs_inode *in);
/* Before it is deleted. */
int cfs_ms_unaccount(struct cfs_tx *t, const struct cfs_inode *old);
/* What an inode adds to its home, and what totals become above a container. */
struct cfs_totals cfs_ms_charge_of(const struct cfs_tx *t, const struct cfs_inode *in);
struct cfs_totals cfs_ms_detached(const struct cfs_totals *total);
void cfs_totals_add(struct cfs_totals *to, const struct cfs_totals *more, int sign);
uint64_t cfs_ms_owner_hash(const struct cfs_tx *t, uint32_t uid, uint32_t mode);
/* Changes are collected, and written at the end of the entry. Flush before reading totals or usage. */
int cfs_ms_totals_add(struct cfs_tx *t, uint64_t dir, const struct cfs_totals *more, int sign);
int cfs_ms_totals_flush(struct cfs_tx *t);
/* The same at the start of a record, which may then still fail. */
int cfs_ms_totals_settle(struct cfs_tx *t);
/* Before an xattr's value changes its length; 0 for an absent one. */
void cfs_ms_xattr_resized(const struct cfs_tx *t, struct cfs_inode *in, size_t from, size_t to);
/* What the inode is to be charged for its xattrs and further names. */
uint32_t cfs_ms_meta_blocks(const struct cfs_tx *t, const struct cfs_inode *in);
int cfs_ms_dir_named(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len);
/* An inode's own charge, and that of all below it. */
int cfs_ms_tree_totals(struct cfs_tx *t, const struct cfs_inode *top, struct cfs_totals *ret);

/* ---- position.c. These follow DIRSUM, and so also lead through removed directories ---- */

/* 0 if @dir is @top or below it, else ENOENT. */
int cfs_ms_is_below(struct cfs_tx *t, uint64_t dir, uint64_t top);
/* The container that @dir is in, or ENOENT. */
int cfs_ms_container_of(struct cfs_tx *t, uint64_t dir, uint64_t *ret_job);
/* 0, or the status of moving or linking something from one directory to another. @sole_name: it is no directory, and will have one name. */
int cfs_ms_may_cross(struct cfs_tx *t, uint64_t from, uint64_t to, bool sole_name);
/* A directory of the live tree, else ENOENT, ENOTDIR, EROFS or cfs_ms_junction_error(). */
int cfs_ms_live_dir(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_dir);

struct cfs_meta_caller;
struct cfs_dir_path {
	uint32_t start; /* it ends with the buffer */
	bool truncated;
	char bytes[CFS_ROW_PATH_MAX];
};
#define CFS_DIR_ABSOLUTE 0u /* as @top: the root of the file system, on whichever shard */
/* An anchored root as an entry of `/`, with its whole path as the name. Valid until a write. */
int cfs_ms_anchor_entry(struct cfs_tx *t, uint64_t root, struct cfs_dent_view *ret);
/* From @top to @dir. ENOENT if that is not below, or @caller (unless NULL) may not search the way. */
int cfs_ms_dir_path(struct cfs_tx *t, uint64_t top, uint64_t dir,
		    const struct cfs_meta_caller *caller, struct cfs_dir_path *ret);
/*
 * ENOENT unless @dir is at or below @top, and the caller owns or may search each directory between
 * them. That includes those in the trash; one whose inode is gone is not checked.
 */
int cfs_ms_could_reach(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t top,
		       uint64_t dir);

/* ---- caller.c ---- */

struct cfs_meta_caller {
	uint32_t uid, gid;
	bool privileged, admin;
	const uint8_t *groups; /* le32 each */
	uint32_t n_groups;
};

/* A cfs_volume_req in host order. */
struct cfs_volume_call {
	enum cfs_volume_action action;
	uint64_t ino, source;
	union cfs_volume_args args;
	struct cfs_meta_caller caller;
	const char *name;
	uint32_t name_len;
	bool polls; /* CFS_VOLUME_POLLS */
};
int cfs_ms_req_volume(const uint8_t *body, uint32_t len, struct cfs_volume_call *ret);
bool cfs_ms_in_group(const struct cfs_meta_caller *caller, uint32_t gid);
/* @wanted: R_OK, W_OK and X_OK. 0 or EACCES. */
int cfs_ms_permit(struct cfs_tx *t, const struct cfs_meta_caller *caller,
		  const struct cfs_inode *in, uint32_t wanted);
/* 0, or why the caller cannot add call->name to @dir. */
int cfs_ms_may_add(struct cfs_tx *t, const struct cfs_volume_call *call,
		   const struct cfs_inode *dir, struct cfs_dent *ret_d);

/* ---- count.c, convert.c ---- */

/* Before each entry: the first one of format level 2 starts the count. */
int cfs_ms_count_begin(struct cfs_tx *t);
int cfs_ms_count_step(struct cfs_tx *t);
/* Gives an inode that is about to be written the volume of its home, during a conversion. */
int cfs_ms_convert_inode(struct cfs_tx *t, struct cfs_inode *in);
int cfs_ms_convert_step(struct cfs_tx *t);
/* EBUSY if inodes are moving into or out of the volume. */
int cfs_ms_outside_conversion(struct cfs_tx *t, uint64_t volume);
/* Makes @root a volume with the trash settings of @outer. The caller writes it. */
int cfs_ms_volume_begin(struct cfs_tx *t, const struct cfs_volume *outer, struct cfs_inode *root);
/* Deletes the record of a volume, and takes it out of the counters. */
int cfs_ms_volume_end(struct cfs_tx *t, uint64_t root);

/* ---- rmdir.c ---- */

/* 0, or why this empty directory cannot be removed. */
int cfs_ms_may_rmdir(struct cfs_tx *t, const struct cfs_inode *dir);
/* Deletes its limits, schedules and volume when it loses its name. */
int cfs_ms_dir_removed(struct cfs_tx *t, struct cfs_inode *dir);

/* ---- create.c ---- */

/* The inode flags that say whether a directory makes volumes, and how deep. */
#define CFS_IF_AUTOMATIC (CFS_IF_AUTO_VOLUMES | CFS_IF_DEPTH_MASK)

/* The levels of new directories below @dir that become volumes. */
uint32_t cfs_ms_auto_depth(const struct cfs_inode *dir);
/* The CFS_IF_AUTOMATIC flags of a new subdirectory of @dir. */
uint32_t cfs_ms_inherited_depth(const struct cfs_inode *dir);
/* As cfs_ms_volume_begin(), with the trash settings of the volume of @dir. */
int cfs_ms_volume_nest(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *root);
/* Flags a new subdirectory of @dir as a junction or a volume, and with its depth. Writes nothing. */
int cfs_ms_classify_subdir(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in);
/* The permissions that a CFS_CONTROL_NEW_VOLUME asks for, before the umask or a default ACL. */
uint32_t cfs_ms_new_volume_mode(const struct cfs_tx *t, const struct cfs_volume_call *call);
/* The MKNODE that a CFS_CONTROL_NEW_VOLUME with a valid name stands for. */
int cfs_ms_mkdir(struct cfs_tx *t, const struct cfs_volume_call *call);

/* EXDEV if @in would evade the default quota by a rename into @dir, so that mv(1) copies it. */
int cfs_ms_may_adopt(struct cfs_tx *t, const struct cfs_inode *dir, const struct cfs_inode *in);
/*
 * Once the new root is written: its default quota, and its place among its creator's volumes. In a
 * mirrored volume it is a plain directory.
 */
int cfs_ms_volume_made(struct cfs_tx *t, const struct cfs_inode *root,
		       const struct cfs_dir_settings *parent);
/* EDQUOT if the user has no share left for another automatic volume. */
int cfs_ms_user_may_add_volume(struct cfs_tx *t, uint32_t uid);

/* Whether this CFS_CONTROL_NEW_VOLUME is for a clone, in a directory where mkdir would make one. */
bool cfs_ms_makes_clone_volume(struct cfs_tx *t, const struct cfs_volume_call *call);

/* ---- successor.c ---- */

/* Copies the owner, the mode and all xattrs. The caller writes @heir. */
int cfs_ms_take_permissions(struct cfs_tx *t, const struct cfs_inode *old, struct cfs_inode *heir);

/* ---- settings.c. What the totals need is in records.c ---- */

static inline size_t cfs_settings_bytes(bool has_own)
{
	return has_own ? sizeof(struct cfs_dir_settings) : offsetof(struct cfs_dir_settings, own);
}

/* The directory's own; zeros if it has none. */
int cfs_ms_settings_get(struct cfs_tx *t, uint64_t dir, struct cfs_dir_settings *ret);
int cfs_ms_settings_put(struct cfs_tx *t, uint64_t dir, const struct cfs_dir_settings *settings);
/* 0, or EINPROGRESS while the shard is undecided (inherit.h). */
int cfs_ms_decided(struct cfs_tx *t);
/* Makes these of enum cfs_setting the directory's own. */
int cfs_ms_own_settings(struct cfs_tx *t, uint64_t dir, uint64_t settings);
/* The same before a request changes a setting that the volumes below inherit. */
int cfs_ms_change_setting(struct cfs_tx *t, uint64_t dir, enum cfs_setting setting);
/* The inherited settings of the directory, as flags of a reply. */
int cfs_ms_inherited_flags(struct cfs_tx *t, uint64_t dir, uint32_t *ret_flags);
/* Has the leader examine the heirs at and below @top; the second one only if volumes are there. */
void cfs_ms_note_changed_tree(struct cfs_tx *t, uint64_t top);
int cfs_ms_note_changed_volumes(struct cfs_tx *t, uint64_t top);
/* The policy that applies to the directory; never CFS_SNAP_POLICY_INHERIT. */
int cfs_ms_snap_policy(struct cfs_tx *t, uint64_t dir, enum cfs_snap_policy *ret);

/* ---- owned.c. Below format level 3 nothing is owned ---- */

/* The user's first item at or after *id that still exists. */
int cfs_ms_owned_next(struct cfs_tx *t, enum cfs_owned_kind kind, uint32_t uid, uint64_t *id,
		      uint64_t *ret_bytes);
/* EMLINK if the user has @max of them. */
int cfs_ms_owned_below(struct cfs_tx *t, enum cfs_owned_kind kind, uint32_t uid, uint32_t max);
int cfs_ms_owned_add(struct cfs_tx *t, enum cfs_owned_kind kind, uint32_t uid, uint64_t id);
/* Counts saved metadata against the user who took the snapshot, if one did. */
int cfs_ms_owned_charge(struct cfs_tx *t, uint64_t epoch, int64_t bytes);

/* ---- slot.c ---- */

/* EMLINK unless @count more snapshots of @top find a slot. NULL stands for any directory. */
int cfs_ms_slots_free(struct cfs_tx *t, const struct cfs_inode *top, uint32_t count);
/* Sets snap->slot. The totals must be flushed. */
/* 0, or ENOENT if volumes share the slot or it is free. */
int cfs_ms_slot_is_exclusive(struct cfs_tx *t, uint64_t slot);
int cfs_ms_slot_take(struct cfs_tx *t, uint64_t epoch, struct cfs_snapshot *snap);
int cfs_ms_slot_free(struct cfs_tx *t, const struct cfs_snapshot *snap);
/* The snapshot that an inode number belongs to, or ENOENT. It may be deleted. */
int cfs_ms_slot_epoch(struct cfs_tx *t, uint64_t ino, uint64_t *ret_epoch);

/* ---- snapshot_rights.c ---- */

struct cfs_taker {
	bool admin;
	bool managed; /* a schedule or a cover */
	uint32_t uid; /* of a user */
};
/* Of a MKNODE in a `.snap`, and of a CFS_LOG_SNAPSHOT. */
struct cfs_taker cfs_snapdir_taker(const struct cfs_mknode_req *req);
int cfs_ms_scheduled_taker(struct cfs_tx *t, const uint8_t *body, uint32_t len, uint64_t *ret_dir,
			   struct cfs_taker *ret_taker);
/* 0, or why the taker may not have snapshots of @dir at all. */
int cfs_ms_taker_allowed(struct cfs_tx *t, const struct cfs_inode *dir,
			 const struct cfs_taker *taker);
/* 0, or why not another one. */
int cfs_ms_taker_may_add(struct cfs_tx *t, const struct cfs_inode *dir,
			 const struct cfs_taker *taker);
/* Records who has taken a new snapshot. */
int cfs_ms_snapshot_claim(struct cfs_tx *t, uint64_t epoch, const struct cfs_taker *taker);
int cfs_ms_may_delete_snapshot(struct cfs_tx *t, uint64_t epoch, enum cfs_snap_caller caller);

/* ---- ../cover/ ---- */

/* Whether a snapshot of the directory is also taken of the volumes below it. */
static inline bool cfs_ms_covers(const struct cfs_tx *t, const struct cfs_inode *dir)
{
	return cfs_ms_level_3(t) && dir->flags & CFS_IF_AUTO_VOLUMES;
}
/* Start the work for a new snapshot of such a directory, and for a deleted one. */
int cfs_ms_cover_begin(struct cfs_tx *t, uint64_t epoch);
int cfs_ms_cover_drop(struct cfs_tx *t, uint64_t epoch, const struct cfs_snapshot *snap);
cfs_op_apply_fn cfs_ms_op_cover;
cfs_op_footprint_fn cfs_ms_fp_cover;

/* ---- preserve.c ---- */

void cfs_ms_changed_key(struct cfs_key *ret, const struct cfs_key *k, uint64_t epoch);
/* As cfs_ms_db_put() and cfs_ms_db_del(), but the snapshots of @volume keep the previous value. */
int cfs_ms_vol_put(struct cfs_tx *t, uint64_t volume, const struct cfs_key *k, const void *v,
		   size_t len);
int cfs_ms_vol_del(struct cfs_tx *t, uint64_t volume, const struct cfs_key *k);
int cfs_ms_preserve(struct cfs_tx *t, uint64_t volume, const struct cfs_key *k);
/* The key is absent, and has no record from @epoch on. It stays absent in the snapshots up to that. */
int cfs_ms_preserve_absence(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch);
/* Its owner, mode or an xattr outside `user.` changes: see ACCESS in rollback/rollback.h. */
int cfs_ms_preserve_access(struct cfs_tx *t, const struct cfs_inode *in);
/* 0 if the inode was created after the volume's newest snapshot, else ENOENT. */
int cfs_ms_is_newer(struct cfs_tx *t, const struct cfs_volume *volume, uint64_t ino);
/* The volume of an inode; 0 if it is absent or nothing is preserved. */
int cfs_ms_preserving(struct cfs_tx *t, uint64_t ino, uint64_t *ret_volume);
/* The written extent that an OLD record holds, or ENOENT. @k is the original key. */
int cfs_ms_old_extent(const struct cfs_key *k, const MDB_val *old, struct cfs_ext *ret);
int cfs_ms_reap_step(struct cfs_tx *t, uint64_t epoch);

/* ---- held.c ---- */

void cfs_ms_snap_ref_key(struct cfs_key *k, const struct cfs_oid *oid, uint64_t epoch);
int cfs_ms_snap_ref_add(struct cfs_tx *t, const struct cfs_ext *e, uint64_t epoch, int delta);
int cfs_ms_held_add(struct cfs_tx *t, uint64_t epoch, int64_t bytes);
/* After an object's references have changed. */
int cfs_ms_held_update(struct cfs_tx *t, const struct cfs_oid *oid);

/* ---- view.c ---- */

#define CFS_VIEW_SKIPS 4096u
_Static_assert(CFS_VIEW_MORE == CFS_META_MORE, "a read passes the status on");

/*
 * If *ino is in a snapshot, all reads see that until cfs_ms_view_leave(), and *ino becomes the
 * original's number. ENOENT: there is no such snapshot, or *ino is a `.snap`. An inode of a replica
 * that is being changed enters the snapshot that clients see, with CFS_SLOT_LIVE.
 */
int cfs_ms_view_enter(struct cfs_tx *t, uint64_t *ino, struct cfs_view *view);
int cfs_ms_view_open(struct cfs_tx *t, uint64_t epoch, struct cfs_view *ret_view);
static inline void cfs_ms_view_leave(struct cfs_tx *t)
{
	t->view = NULL;
}
static inline bool cfs_ms_below_snapdir(const struct cfs_tx *t)
{
	return t->view && t->view->snap.slot != CFS_SLOT_LIVE;
}
int cfs_ms_view_extents(struct cfs_tx *t, uint64_t map, uint64_t off, uint64_t end,
			struct cfs_ext *ret, unsigned max, unsigned *ret_n);
/* Completes an inode that was read with the result @rc. */
int cfs_ms_view_inode(struct cfs_tx *t, uint64_t ino, int rc, struct cfs_inode *in);
void cfs_ms_view_attr(const struct cfs_inode *in, struct cfs_attr *attr);

/* ---- snapshot.c, snapdir.c, schedule.c ---- */

/* 0, or why the volume cannot have another one. */
int cfs_ms_may_snapshot(struct cfs_tx *t, uint64_t volume);
/* One without a name is in no `.snap`. */
int cfs_ms_snapshot_take(struct cfs_tx *t, const struct cfs_inode *top, const char *name,
			 uint32_t len, uint64_t seconds, uint64_t *ret_epoch);
int cfs_ms_snapshot_delete(struct cfs_tx *t, uint64_t epoch);
int cfs_ms_snapshot_forget(struct cfs_tx *t, uint64_t epoch);

int cfs_ms_snapdir_attr(struct cfs_tx *t, uint64_t dir, struct cfs_attr *ret_attr);
/* Any inode: live, in a snapshot, or a `.snap`. */
int cfs_ms_any_attr(struct cfs_tx *t, uint64_t ino, struct cfs_attr *ret_attr);
int cfs_ms_snapdir_find(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
			uint64_t *ret_epoch, uint64_t *ret_slot);
int cfs_ms_snapdir_read(struct cfs_tx *t, uint64_t dir, const uint8_t *body, uint32_t len,
			struct cfs_ms_out *o);
/* 0, or why the taker cannot have another snapshot of the directory. */
int cfs_ms_snapdir_may_take(struct cfs_tx *t, uint64_t dir, const struct cfs_taker *taker,
			    struct cfs_inode *ret_dir);
/* If @name is in use, gives it a suffix that makes it free. */
int cfs_ms_snapdir_free_name(struct cfs_tx *t, uint64_t dir, struct cfs_entry_name *name);
int cfs_ms_snapdir_take(struct cfs_tx *t, struct cfs_inode *dir, const char *name, uint32_t len,
			uint64_t seconds, const struct cfs_taker *taker, uint64_t *ret_epoch);
/* The same two for an administrator, with a name that must be free. */
int cfs_ms_snapdir_may_add(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
			   struct cfs_inode *ret_dir);
int cfs_ms_snapdir_add(struct cfs_tx *t, struct cfs_inode *dir, const char *name, uint32_t len,
		       uint64_t seconds, uint64_t *ret_epoch);
/* Deletes a snapshot that has a name. */
int cfs_ms_snapdir_remove(struct cfs_tx *t, uint64_t dir, uint64_t epoch);
/* Gives an unnamed snapshot of @dir a name, which must be free. */
int cfs_ms_snapdir_adopt(struct cfs_tx *t, struct cfs_inode *dir, uint64_t epoch,
			 const struct cfs_entry_name *name);
/* Hands a named snapshot to another directory of its volume, under a name that is free there. */
int cfs_ms_snapdir_move(struct cfs_tx *t, uint64_t epoch, struct cfs_inode *to,
			const struct cfs_entry_name *name);
int cfs_ms_snapdir_mkdir(struct cfs_tx *t, const struct cfs_mknode_req *req, const char *name);
int cfs_ms_snapdir_rmdir(struct cfs_tx *t, const struct cfs_unlink_req *req, const char *name);
int cfs_ms_snapdir_footprint(struct cfs_tx *t, uint64_t dir, const char *name, uint32_t len,
			     bool takes, struct cfs_footprint *fp);

cfs_op_apply_fn cfs_ms_op_scheduled;
cfs_op_footprint_fn cfs_ms_fp_scheduled;
[[nodiscard]] int cfs_ms_schedule_decode(const MDB_val *v, struct cfs_schedule *ret);
/* Reads s->rule. */
int cfs_ms_schedule_get(struct cfs_tx *t, struct cfs_schedule_state *s);
struct cfs_taker cfs_ms_schedule_taker(struct cfs_tx *t, const struct cfs_schedule_state *s);
int cfs_ms_schedules_drop(struct cfs_tx *t, uint64_t dir);

/* ---- limits.c ---- */

struct cfs_limit cfs_ms_dir_limit(uint64_t dir, const struct cfs_dirsum *sum);
int cfs_ms_limits(struct cfs_tx *t, const struct cfs_account *account, struct cfs_limit *ret,
		  unsigned max, unsigned *ret_n);
int cfs_ms_limit_dir(struct cfs_tx *t, uint64_t dir, const struct cfs_limit_args *limit);
int cfs_ms_limit_new_volume(struct cfs_tx *t, uint64_t root, const struct cfs_dir_settings *parent);
int cfs_ms_limits_drop(struct cfs_tx *t, const struct cfs_inode *dir);
/* Does @call add or lower a limit? Also true if the current one cannot be read. */
bool cfs_ms_limit_tightens(struct cfs_tx *t, const struct cfs_volume_call *call);
/* The account that a change of owner moves the inode to; false if no limit applies there. */
bool cfs_ms_chown_is_limited(struct cfs_tx *t, const struct cfs_setattr_req *req,
			     const struct cfs_inode *in, struct cfs_account *ret);

/* ---- trash.c ---- */

/* Switches the trash off with 0 @seconds. The caller writes the volume. */
void cfs_ms_set_trash(struct cfs_tx *t, struct cfs_volume *volume, uint64_t seconds);
/* @in is about to lose this name. Sets its flag, but does not write it. */
int cfs_ms_trash_add(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in,
		     const char *name, uint32_t len);
int cfs_ms_trash_expire(struct cfs_tx *t, uint64_t volume, uint64_t before_ns);
/* The entry that an UNDELETE names. */
int cfs_ms_trash_find(struct cfs_tx *t, const struct cfs_volume_call *call, uint64_t *ret_volume,
		      struct cfs_trash_entry *ret);
/* 0 if the caller may see this entry below @top, else ENOENT. */
int cfs_ms_trash_visible(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t top,
			 const struct cfs_trash_entry *entry);
/* The first entry at or after *id. */
int cfs_ms_trash_next(struct cfs_tx *t, uint64_t root, uint64_t *id, struct cfs_trash_entry *ret,
		      struct cfs_tail *ret_name);
struct cfs_totals cfs_ms_trash_charge(const struct cfs_trash_entry *entry);

/* ---- job.c, clone.c ---- */

/* Makes an empty container that is charged to @dir. The caller writes the job. */
int cfs_ms_job_begin(struct cfs_tx *t, const struct cfs_inode *dir,
		     struct cfs_inode *ret_container);
int cfs_ms_job_end(struct cfs_tx *t, uint64_t id);
cfs_op_apply_fn cfs_ms_op_job_unlink;
/* Into or out of a container. Writes all three inodes. */
int cfs_ms_move_entry(struct cfs_tx *t, struct cfs_inode *from, uint64_t cookie,
		      struct cfs_inode *in, struct cfs_inode *to, const char *name, uint32_t len);

#define CFS_CLONE_TOP "clone" /* the name of the copy in its container */
/* Writes the job in a state in which it needs its snapshot no more. */
int cfs_ms_clone_enter(struct cfs_tx *t, uint64_t id, struct cfs_tree_job *job, uint64_t state,
		       const struct cfs_tail *tail);
/* The clone that a request names, if it is the caller's and for that directory. */
int cfs_ms_clone_find(struct cfs_tx *t, const struct cfs_volume_call *call,
		      struct cfs_tree_job *ret, struct cfs_tail *ret_tail);
static inline bool cfs_ms_clones_in_place(const struct cfs_tx *t,
					  const struct cfs_volume_call *call)
{
	return call->args.clone.in_place && t->m->st.level >= CFS_LEVEL_6;
}
/* The source of a CLONE and all below it. */
int cfs_ms_clone_size(struct cfs_tx *t, uint64_t source, struct cfs_inode *ret_top,
		      struct cfs_totals *ret_total);
int cfs_ms_clone_step(struct cfs_tx *t, uint64_t id);
int cfs_ms_clone_fail(struct cfs_tx *t, uint64_t id, uint32_t status);

/* ---- ops/op_control.c, ops/op_query.c ---- */

typedef int cfs_control_fn(struct cfs_tx *t, const struct cfs_volume_call *call,
			   struct cfs_inode *dir, union cfs_control_rep *rep);
cfs_control_fn cfs_ms_control_volume, cfs_ms_control_limit, cfs_ms_control_trash;
cfs_control_fn cfs_ms_control_new_volume, cfs_ms_control_auto, cfs_ms_control_settings;
cfs_control_fn cfs_ms_control_own_limit;
cfs_control_fn cfs_ms_control_auto_depth;
cfs_control_fn cfs_ms_control_nowsync, cfs_ms_control_schedule, cfs_ms_control_remove;
cfs_control_fn cfs_ms_control_clone, cfs_ms_control_clone_finish, cfs_ms_control_clone_cancel;
cfs_control_fn cfs_ms_control_undelete, cfs_ms_control_trash_drop;

cfs_op_apply_fn cfs_ms_op_control, cfs_ms_op_step;
cfs_op_footprint_fn cfs_ms_fp_control;
cfs_op_read_fn cfs_ms_read_query;

/* ---- ../mirror/ ---- */

/* The snapshot that a replica shows instead of its live tree, or ENOENT. */
int cfs_ms_shown_open(struct cfs_tx *t, uint64_t volume, struct cfs_view *ret_view);
/* The parts of cfs_ms_view_enter() and cfs_ms_view_inode() for that. */
int cfs_ms_shown_enter(struct cfs_tx *t, uint64_t ino, struct cfs_view *view);
int cfs_ms_shown_inode(struct cfs_tx *t, uint64_t ino, int rc, struct cfs_inode *in);

/* 0, or EMEDIUMTYPE if a mirror would leave a volume in @dir out. */
int cfs_ms_may_nest(struct cfs_tx *t, const struct cfs_inode *dir);
/* For a read-only @dir: 0 if it is a replica's top, whose volumes may come and go. EROFS, EBUSY. */
int cfs_ms_may_arrange(struct cfs_tx *t, const struct cfs_inode *dir, bool as_agent);
/* 0, or why CFS_CONTROL_REMOVE cannot take the root of an end. */
int cfs_ms_may_detach(struct cfs_tx *t, uint64_t ino);
/* EBUSY if a mirror, or a snapshot other than a member's points, keeps the volume. */
int cfs_ms_mirror_may_end(struct cfs_tx *t, uint64_t root);
/* Before the volume is removed. */
int cfs_ms_mirror_ended(struct cfs_tx *t, struct cfs_inode *root);
/* From format level 6 on: whether the record is from the agent that has claimed the volume. */
bool cfs_ms_is_agent(struct cfs_tx *t, uint64_t volume);
/* Whether the directory is in a replica whose primary was removed. */
bool cfs_ms_is_orphaned(struct cfs_tx *t, uint64_t dir);
/* Deletes the offers for a directory of the end @root, or with 0 for all of them. */
int cfs_ms_offers_drop(struct cfs_tx *t, uint64_t root, uint64_t dir);

bool cfs_ms_mirror_needs_no_root(const struct cfs_tx *t, const struct cfs_volume_call *call);
cfs_control_fn cfs_ms_control_mirror, cfs_ms_control_dir_limit;
int cfs_ms_fp_mirror(struct cfs_tx *t, const struct cfs_volume_call *call,
		     struct cfs_footprint *fp);
int cfs_ms_query_mirror(struct cfs_tx *t, const struct cfs_volume_call *call, struct cfs_ms_out *o);

/* ---- nowsync.c ---- */

/* cfs_ms_inode_attr() with CFS_IF_NOWSYNC, for an inode that may be a directory. */
void cfs_ms_reply_attr(struct cfs_tx *t, const struct cfs_inode *in, struct cfs_attr *ret_attr);
/* Whether a volume that is made in @dir, a directory of @outer, starts with the setting. */
bool cfs_ms_inherits_nowsync(const struct cfs_tx *t, const struct cfs_inode *dir,
			     const struct cfs_volume *outer);

#endif
