/* SPDX-License-Identifier: MIT */
/* mirror_i.h - shared by the files of this directory. Results are as in meta_i.h. */
#ifndef CFS_SERVER_META_MIRROR_MIRROR_I_H
#define CFS_SERVER_META_MIRROR_MIRROR_I_H

#include "server/meta/elapsed.h"
#include "server/meta/volume/volume_i.h"

#define CFS_LIMBO_RDEV 1u /* tells a limbo from the containers of jobs */

/* ---- records.c ---- */

struct cfs_meta_end {
	uint64_t root;
	struct cfs_mirror m; /* role 0: it is to be deleted */
	struct cfs_mirror_extra extra; /* not stored below format level 3 */
	struct cfs_mirror_tree tree; /* not stored, or deleted, if its `top` is 0 */
	struct cfs_mirror_previous previous; /* not stored below format level 6 */
	struct cfs_tail error;
};

/* The elapsed time as of which the replica has everything. */
static inline uint64_t cfs_mirror_data_elapsed_ns(const struct cfs_meta_end *end)
{
	return end->m.orders & CFS_ORDER_TOP ? end->tree.complete_ns : end->extra.base_ns;
}

static inline bool cfs_mirror_is_writable(const struct cfs_mirror *m)
{
	return m->role == CFS_MIRROR_PRIMARY && !(m->orders & CFS_ORDER_GUARDED);
}

int cfs_ms_mirror_get(struct cfs_tx *t, uint64_t root, struct cfs_mirror *ret);
int cfs_ms_end_get(struct cfs_tx *t, uint64_t root, struct cfs_meta_end *ret); /* ENOKEY */
int cfs_ms_end_put(struct cfs_tx *t, const struct cfs_meta_end *end);
int cfs_ms_tree_get(struct cfs_tx *t, uint64_t root, struct cfs_mirror_tree *ret);
int cfs_ms_previous_get(struct cfs_tx *t, uint64_t root, struct cfs_mirror_previous *ret);
void cfs_mirrors_count(struct cfs_mirrors_state *s, const struct cfs_mirror *m, int sign);
int cfs_ms_mirrors_store(struct cfs_tx *t);

int cfs_ms_id_of(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino, uint64_t *ret_id);
/* The live inode of this volume that has the id, or ENOENT. */
int cfs_ms_id_resolve(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t id,
		      struct cfs_inode *ret);
int cfs_ms_origin_put(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino, uint64_t id);
int cfs_ms_inexact_drop(struct cfs_tx *t, uint64_t ino);
int cfs_ms_discarded_put(struct cfs_tx *t, uint64_t dir);

/* ---- changes.c: the keys that may differ between two snapshots, below the older one's frontier ---- */

enum cfs_changed { CFS_CHANGED_INODES, CFS_CHANGED_NAMES, CFS_CHANGED_XATTRS, CFS_CHANGED_KINDS };

struct cfs_change {
	uint64_t ino;
	uint64_t cookie; /* 0 except for names */
};

struct cfs_changed_epoch {
	uint64_t epoch;
	struct cfs_change next[CFS_CHANGED_KINDS]; /* the last results */
};

struct cfs_changes {
	unsigned n;
	struct cfs_changed_epoch *epochs;
};

/* Free ret->epochs, also after a failure. */
int cfs_ms_changes_open(struct cfs_tx *t, uint64_t volume, uint64_t older, uint64_t newer,
			struct cfs_changes *ret);
/* The first at or after *at, or ENOENT. For each kind, *at may only go back after a rewind. */
int cfs_ms_changes_next(struct cfs_tx *t, struct cfs_changes *c, enum cfs_changed kind,
			struct cfs_change *at);
void cfs_changes_rewind(struct cfs_changes *c);

/* ---- diff.c ---- */

/* One page from `base` to `next`. @ids is NULL without identity maps. */
int cfs_ms_diff_round(struct cfs_tx *t, const struct cfs_meta_end *end,
		      const struct cfs_diff_cursor *cursor, const struct cfs_diff_ids *ids,
		      struct cfs_ms_out *page);
/* The page back from `next` to `base`, at the end's own cursor. */
int cfs_ms_diff_revert(struct cfs_tx *t, const struct cfs_meta_end *end, struct cfs_ms_out *page);
uint64_t cfs_ms_inode_digest(const struct cfs_meta_end *end, const struct cfs_inode *in);

/* ---- receive.c ---- */

/* Applies a page at the end's cursor, as CFS_MIRROR_RECEIVE describes. The caller writes @end. */
int cfs_ms_receive(struct cfs_tx *t, struct cfs_meta_end *end, const uint8_t *page, uint32_t len,
		   union cfs_control_rep *rep);
/* The most that applying it can add to the usage. */
struct cfs_amount cfs_page_growth(const uint8_t *page, uint32_t len);

/* ---- damage.c: CFS_QUERY_MIRROR_DAMAGE and CFS_QUERY_MIRROR_RANGES ---- */

/* As far as the leader knows. */
bool cfs_ms_has_damage(const struct cfs_tx *t, uint64_t root);
int cfs_ms_list_damage(struct cfs_tx *t, const struct cfs_meta_end *end,
		       const struct cfs_volume_call *call, struct cfs_ms_out *o);
int cfs_ms_list_ranges(struct cfs_tx *t, const struct cfs_meta_end *end,
		       const struct cfs_volume_call *call, struct cfs_ms_out *page);

/* ---- move.c ---- */

/* Adds settings and, for a move, junctions to a page of a difference to the snapshot @epoch. */
int cfs_ms_complete_page(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t epoch,
			 struct cfs_ms_out *page);
int cfs_ms_mirror_reanchor(struct cfs_tx *t, const struct cfs_volume_call *call,
			   struct cfs_inode *root);

/* ---- restored.c ---- */

bool cfs_mirror_is_incomplete(const struct cfs_meta_end *end);

/* ---- round.c, roles.c, control.c ---- */

/* Clears `agent` if that session has ended or is silent. */
int cfs_ms_check_agent(struct cfs_tx *t, struct cfs_mirror *m);

struct cfs_mirror_call {
	struct cfs_tx *t;
	const struct cfs_volume_call *call;
	struct cfs_inode *root;
	struct cfs_meta_end end; /* written if the verb succeeds */
	union cfs_control_rep *rep;
};
typedef int cfs_mirror_fn(struct cfs_mirror_call *c);

/* 0, or why the shard cannot take so many more snapshots. */
int cfs_ms_points_fit(struct cfs_tx *t, unsigned count);
int cfs_ms_point_take(struct cfs_mirror_call *c, uint64_t serial, struct cfs_mirror_point *ret);
/* Deletes its snapshot unless clients see that, and clears it. */
int cfs_ms_point_drop(struct cfs_mirror_call *c, struct cfs_mirror_point *point);
/* Whether the point may lack a client's data. One without a snapshot is not marked. */
int cfs_ms_point_is_marked(struct cfs_tx *t, const struct cfs_mirror_point *point, bool *ret);
/* EAGAIN while a clone or removal runs in the volume. */
int cfs_ms_without_jobs(const struct cfs_mirror_call *c);
cfs_mirror_fn cfs_ms_revert_begin;
/* Gives up all that an idle end has, except its `tree`, and marks it for deletion. */
cfs_mirror_fn cfs_ms_end_release;
/* Makes what a replica still shows during a resync, if anything, the state that it reverts to. */
cfs_mirror_fn cfs_ms_return_to_kept;

/* Sets @ret for a request that begins a round, or adds a page to it. */
void cfs_ms_mirror_demand(struct cfs_tx *t, const struct cfs_volume_call *call,
			  struct cfs_demand *ret);

cfs_mirror_fn cfs_ms_mirror_snapshot, cfs_ms_mirror_advance, cfs_ms_mirror_begin;
cfs_mirror_fn cfs_ms_mirror_receive, cfs_ms_mirror_commit, cfs_ms_mirror_revert;
cfs_mirror_fn cfs_ms_mirror_discard;
cfs_mirror_fn cfs_ms_mirror_add, cfs_ms_mirror_join, cfs_ms_mirror_configure, cfs_ms_mirror_remove;
cfs_mirror_fn cfs_ms_mirror_freeze, cfs_ms_mirror_thaw, cfs_ms_mirror_hand_over;
cfs_mirror_fn cfs_ms_mirror_take_over, cfs_ms_mirror_force, cfs_ms_mirror_yield;

/* ---- tree.c ---- */

void cfs_mirror_make_top(struct cfs_meta_end *end);
/* Whether the live volume differs from its base. */
int cfs_ms_end_has_changed(struct cfs_tx *t, const struct cfs_meta_end *end, bool *ret);
int cfs_ms_list_members(struct cfs_tx *t, const struct cfs_mirror_members_args *args,
			struct cfs_ms_out *o);
int cfs_ms_mirror_forget(struct cfs_tx *t, uint64_t root);
cfs_mirror_fn cfs_ms_mirror_branch, cfs_ms_mirror_passed;

/* ---- inexact.c ---- */

/* 0 for a file that is not listed. */
int cfs_ms_inexact_get(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino,
		       uint64_t *ret_omissions);
int cfs_ms_inexact_set(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t ino,
		       uint64_t omissions);
int cfs_ms_list_inexact(struct cfs_tx *t, const struct cfs_meta_end *end, uint64_t cursor,
			struct cfs_ms_out *o);
cfs_mirror_fn cfs_ms_mirror_note;

/* ---- keep.c ---- */

cfs_mirror_fn cfs_ms_mirror_keep;
/* At the end of the replica's work: deletes the snapshot `shown`, unless it is to be kept. */
int cfs_ms_shown_release(struct cfs_mirror_call *c, bool keeps_previous);
/* Adds that name, if there is one, to the footprint of a commit. */
int cfs_ms_keep_footprint(struct cfs_tx *t, uint64_t root, struct cfs_footprint *fp);
cfs_mirror_fn cfs_ms_mirror_rescue;
int cfs_ms_rescue_footprint(struct cfs_tx *t, const struct cfs_volume_call *call,
			    struct cfs_footprint *fp);

/* ---- previous.c ---- */

cfs_mirror_fn cfs_ms_mirror_age;
/* Deletes the older points, or all. */
int cfs_ms_previous_drop(struct cfs_mirror_call *c, bool all);
/* Gives one of them a name, which the footprint of the request must have. */
cfs_mirror_fn cfs_ms_previous_name;
int cfs_ms_previous_footprint(struct cfs_tx *t, uint64_t root, struct cfs_footprint *fp);

/* ---- settings.c ---- */

cfs_mirror_fn cfs_ms_mirror_offer, cfs_ms_mirror_adopted;
int cfs_ms_list_settings(struct cfs_tx *t, const struct cfs_volume_call *call,
			 struct cfs_ms_out *o);

#endif
