// SPDX-License-Identifier: MIT
/* op_control.c - dispatches CONTROL and the leader's steps, and computes what CONTROL touches. */
#include "server/meta/junction/junction_i.h"
#include "server/meta/pack/pack_i.h"
#include "server/meta/rollback/rollback_i.h"
#include "server/meta/volume/trash_i.h"

static cfs_control_fn *const actions[] = {
	[CFS_CONTROL_VOLUME] = cfs_ms_control_volume,
	[CFS_CONTROL_LIMIT_DIR] = cfs_ms_control_dir_limit,
	[CFS_CONTROL_LIMIT_USER] = cfs_ms_control_limit,
	[CFS_CONTROL_LIMIT_GROUP] = cfs_ms_control_limit,
	[CFS_CONTROL_TRASH] = cfs_ms_control_trash,
	[CFS_CONTROL_NEW_VOLUME] = cfs_ms_control_new_volume,
	[CFS_CONTROL_AUTO_VOLUMES] = cfs_ms_control_auto,
	[CFS_CONTROL_AUTO_DEPTH] = cfs_ms_control_auto_depth,
	[CFS_CONTROL_MIRROR] = cfs_ms_control_mirror,
	[CFS_CONTROL_EXCHANGE] = cfs_ms_control_exchange,
	[CFS_CONTROL_SNAPSHOT_POLICY] = cfs_ms_control_settings,
	[CFS_CONTROL_LIMIT_DEFAULT] = cfs_ms_control_settings,
	[CFS_CONTROL_NOWSYNC] = cfs_ms_control_nowsync,
	[CFS_CONTROL_PACK] = cfs_ms_control_pack,
	[CFS_CONTROL_SCHEDULE] = cfs_ms_control_schedule,
	[CFS_CONTROL_REMOVE] = cfs_ms_control_remove,
	[CFS_CONTROL_CLONE] = cfs_ms_control_clone,
	[CFS_CONTROL_CLONE_FINISH] = cfs_ms_control_clone_finish,
	[CFS_CONTROL_CLONE_CANCEL] = cfs_ms_control_clone_cancel,
	[CFS_CONTROL_UNDELETE] = cfs_ms_control_undelete,
	[CFS_CONTROL_TRASH_DROP] = cfs_ms_control_trash_drop,
	[CFS_CONTROL_REMOVED_TRASH_DROP] = cfs_ms_control_trash_drop,
	[CFS_CONTROL_REMOVED_TRASH] = cfs_ms_control_removed_trash,
	[CFS_CONTROL_TRASH_INHERIT] = cfs_ms_control_trash_inherit,
	[CFS_CONTROL_ROLLBACK] = cfs_ms_control_rollback,
	[CFS_CONTROL_ROLLBACK_END] = cfs_ms_control_rollback_end,
};

/* A mirror would leave a nested volume out. */
static int check_mirror(struct cfs_tx *t, const struct cfs_volume_call *call,
			const struct cfs_inode *dir)
{
	switch (call->action) {
	case CFS_CONTROL_VOLUME:
		return dir->volume == dir->ino ? 0 : cfs_ms_unmirrored(t, dir->volume, EMEDIUMTYPE);
	case CFS_CONTROL_NEW_VOLUME:
	case CFS_CONTROL_AUTO_VOLUMES:
	case CFS_CONTROL_AUTO_DEPTH:
		return cfs_ms_may_nest(t, dir);
	case CFS_CONTROL_EXCHANGE: /* clients would not see it during a round of a replica's top */
		return cfs_ms_may_arrange(t, dir, false) == EBUSY ? EBUSY : 0;
	case CFS_CONTROL_REMOVE:
	case CFS_CONTROL_CLONE:
		return cfs_ms_writable(t, dir->volume);
	default:
		return 0;
	}
}

static bool needs_level_5(enum cfs_volume_action action)
{
	return action == CFS_CONTROL_NOWSYNC || action == CFS_CONTROL_AUTO_DEPTH;
}

static int prepare(struct cfs_tx *t, const uint8_t *body, uint32_t len,
		   struct cfs_volume_call *ret_call, struct cfs_inode *ret_dir)
{
	int rc = cfs_ms_req_volume(body, len, ret_call);

	if (!rc)
		rc = cfs_ms_volumes_ready(t);
	if (rc)
		return rc;
	if (ret_call->action >= CFS_ARRAY_SIZE(actions) || !actions[ret_call->action])
		return EINVAL;
	if (needs_level_5(ret_call->action) && t->m->st.level < CFS_LEVEL_5)
		return EINVAL; /* as a member of an earlier release would */
	if (ret_call->action < CFS_CONTROL_SCHEDULE && !cfs_ms_trash_restores_volume(t, ret_call) &&
	    !cfs_ms_makes_clone_volume(t, ret_call) && !ret_call->caller.admin)
		return EPERM;
	if (ret_call->action == CFS_CONTROL_CLONE_CANCEL || /* its directory may be gone */
	    cfs_ms_mirror_needs_no_root(t, ret_call))
		return 0;
	if (cfs_ms_is_foreign(t, ret_call->source))
		return EXDEV;
	rc = cfs_ms_trash_top(t, ret_call, ret_dir);
	if (!rc)
		rc = cfs_ms_boundary_error(ret_dir);
	return rc ? rc : check_mirror(t, ret_call, ret_dir);
}

int cfs_ms_op_control(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	union cfs_control_rep rep = { 0 };
	struct cfs_volume_call call;
	struct cfs_inode dir;
	int rc = cfs_ms_totals_settle(t);

	if (!rc)
		rc = prepare(t, body, len, &call, &dir);
	if (!rc)
		rc = actions[call.action](t, &call, &dir, &rep);
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
	return rc;
}

/* ---- footprints ---- */

static int touch_inode(struct cfs_tx *t, struct cfs_footprint *fp, uint64_t ino, bool ends_lease)
{
	struct cfs_inode in;
	const int rc = cfs_ms_inode_get(t, ino, &in);

	cfs_ms_fp_key(fp, ino, 0, true);
	if (!rc)
		cfs_ms_fp_break_inode(
			fp, &in, CFS_BRK_ATTR | (ends_lease && S_ISDIR(in.mode) ? CFS_BRK_DIR : 0),
			CFS_LEASE_NONE);
	return cfs_ms_optional(rc);
}

static int touch_name(struct cfs_tx *t, const struct cfs_volume_call *call,
		      struct cfs_footprint *fp)
{
	struct cfs_trash_entry entry;
	struct cfs_dent d;
	uint64_t volume;
	int rc = cfs_ms_dent_name_check(call->name, call->name_len);

	if (rc)
		return rc;
	cfs_ms_fp_name_key(t, fp, call->ino, call->name, call->name_len);
	cfs_ms_fp_break_name(fp, call->ino, call->name, call->name_len);
	if (call->action == CFS_CONTROL_REMOVE) {
		rc = cfs_ms_dent_find(t, call->ino, call->name, call->name_len, &d);
		return rc ? cfs_ms_optional(rc) : touch_inode(t, fp, d.ino, true);
	}
	if (call->action == CFS_CONTROL_UNDELETE && !cfs_ms_trash_find(t, call, &volume, &entry) &&
	    entry.link)
		return touch_inode(t, fp, entry.ino, false);
	return 0;
}

int cfs_ms_fp_control(struct cfs_tx *t, const uint8_t *body, uint32_t len, struct cfs_footprint *fp)
{
	struct cfs_volume_call call;
	struct cfs_inode dir;
	const int rc = prepare(t, body, len, &call, &dir);

	if (rc)
		return rc;
	fp->reach = CFS_REACH_ALL;
	switch (call.action) {
	case CFS_CONTROL_VOLUME:
	case CFS_CONTROL_AUTO_VOLUMES:
	case CFS_CONTROL_AUTO_DEPTH:
	case CFS_CONTROL_TRASH_INHERIT:
		return touch_inode(t, fp, call.ino, false);
	case CFS_CONTROL_LIMIT_DIR:
	case CFS_CONTROL_LIMIT_USER:
	case CFS_CONTROL_LIMIT_GROUP:
		cfs_ms_fp_key(fp, call.ino, 0, true); /* the compared limit must not change */
		fp->barrier = cfs_ms_limit_tightens(t, &call) ? call.ino : 0;
		fp->barrier_kind = CFS_BARRIER_POLICY;
		return 0;
	case CFS_CONTROL_LIMIT_DEFAULT: /* no intent may make a directory there any more */
	case CFS_CONTROL_TRASH:
		fp->barrier = call.ino;
		fp->barrier_kind = CFS_BARRIER_POLICY;
		return 0;
	case CFS_CONTROL_NOWSYNC:
		fp->barrier = call.args.nowsync.enable ? 0 : call.ino;
		fp->barrier_kind = CFS_BARRIER_POLICY;
		return 0;
	case CFS_CONTROL_EXCHANGE:
		return cfs_ms_fp_exchange(t, &call, fp);
	case CFS_CONTROL_MIRROR:
		return cfs_ms_fp_mirror(t, &call, fp);
	case CFS_CONTROL_CLONE:
		fp->barrier = cfs_ino_is_view(call.source) ? 0 : call.source;
		if (fp->barrier) /* the delegation that covers a file is above the barrier */
			cfs_ms_fp_key(fp, call.source, 0, false);
		return 0;
	case CFS_CONTROL_CLONE_FINISH:
		return cfs_ms_clones_in_place(t, &call) ? touch_inode(t, fp, call.ino, true) :
							  touch_name(t, &call, fp);
	case CFS_CONTROL_NEW_VOLUME:
	case CFS_CONTROL_REMOVE:
	case CFS_CONTROL_UNDELETE:
		return touch_name(t, &call, fp);
	default:
		return 0;
	}
}

/* ---- steps ---- */

static int run_step(struct cfs_tx *t, enum cfs_step_kind kind, uint64_t id, uint64_t value)
{
	switch (kind) {
	case CFS_STEP_COUNT:
		return cfs_ms_count_step(t);
	case CFS_STEP_CONVERT:
		return cfs_ms_convert_step(t);
	case CFS_STEP_CLONE:
		return cfs_ms_clone_step(t, id);
	case CFS_STEP_FAIL:
		return cfs_ms_clone_fail(t, id, (uint16_t)value);
	case CFS_STEP_END:
		return cfs_ms_job_end(t, id);
	case CFS_STEP_REAP:
		return cfs_ms_reap_step(t, id);
	case CFS_STEP_FORGET:
		return cfs_ms_snapshot_forget(t, id);
	case CFS_STEP_EXPIRE:
		return cfs_ms_trash_expire(t, id, value);
	case CFS_STEP_TRASH_AGE:
	case CFS_STEP_TRASH_DATA:
	case CFS_STEP_TRASH_STATE:
	case CFS_STEP_TRASH_UPKEEP:
		return cfs_ms_trash_step(t, kind, id, value);
	case CFS_STEP_ROLLBACK:
		return cfs_ms_rollback_step(t, id, (uint16_t)value);
	case CFS_STEP_SHORTAGE:
		return cfs_ms_shortage_set(t, (struct cfs_shortage_ages){ id, value });
	case CFS_STEP_KINDS:
		break;
	}
	return CFS_E_PROTO;
}

int cfs_ms_op_step(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_step step;
	int rc = cfs_ms_req_fixed(body, len, &step, sizeof(step));

	if (rc || cfs_le64_to_cpu(step.kind) >= CFS_STEP_KINDS)
		return CFS_E_PROTO;
	rc = run_step(t, (enum cfs_step_kind)cfs_le64_to_cpu(step.kind), cfs_le64_to_cpu(step.id),
		      cfs_le64_to_cpu(step.value));
	if (!rc && cfs_le64_to_cpu(step.kind) != CFS_STEP_SHORTAGE)
		cfs_ms_note_change(t);
	return rc;
}
