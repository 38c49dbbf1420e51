// SPDX-License-Identifier: MIT
/*
 * clone.c - the requests that start, finish and cancel a clone.
 *
 * A clone copies a snapshot, if need be one of its own, into a job's container (clone_copy.c). Only
 * its last request gives the tree a name. A cancelled clone becomes a removal.
 */
#include "server/meta/volume/volume_i.h"

#include <unistd.h>

int cfs_ms_clone_size(struct cfs_tx *t, uint64_t source, struct cfs_inode *ret_top,
		      struct cfs_totals *ret_total)
{
	struct cfs_view view;
	int rc = cfs_ino_slot(source) == CFS_SLOT_SNAPDIR ? EINVAL :
							    cfs_ms_view_enter(t, &source, &view);

	if (!rc)
		rc = cfs_ms_inode_get(t, source, ret_top);
	if (!rc)
		rc = ret_top->nlink && !(ret_top->flags & CFS_IF_CONTAINER) ?
			     cfs_ms_tree_totals(t, ret_top, ret_total) :
			     ENOENT;
	cfs_ms_view_leave(t);
	return rc;
}

static int user_may_clone(struct cfs_tx *t, uint32_t uid)
{
	struct cfs_tree_job job;
	uint32_t clones = 0;
	uint64_t unused;
	int rc = 0;

	for (uint64_t id = 0; !rc && !(rc = cfs_ms_owned_next(t, CFS_OWNED_JOB, uid, &id, &unused));
	     id++) {
		rc = cfs_ms_job_get(t, id, &job, NULL);
		clones += job.state != CFS_JOB_REMOVING;
	}
	if (rc < 0 || clones >= CFS_USER_CLONES_MAX)
		return rc < 0 ? rc : EMLINK;
	return cfs_ms_owned_below(t, CFS_OWNED_JOB, uid, CFS_USER_JOBS_MAX);
}

static int may_start(struct cfs_tx *t, const struct cfs_volume_call *call,
		     const struct cfs_inode *dir, const struct cfs_inode *top,
		     const struct cfs_totals *total)
{
	int rc = cfs_ms_permit(t, &call->caller, dir, W_OK | X_OK);

	if (!rc && !call->caller.admin)
		rc = user_may_clone(t, call->caller.uid);
	if (rc || cfs_ms_inode_may_change(dir))
		return rc ? rc : EPERM;
	if (cfs_ms_volumes(t)->clones >= CFS_CLONES_MAX)
		return EMLINK;
	if (top->view.epoch && !cfs_ms_level_3(t))
		return 0;
	if (top->view.is_stub || total->v[CFS_TOTAL_VOLUMES] > !!(top->flags & CFS_IF_VOLUME))
		return EXDEV;
	return top->view.epoch ? 0 : cfs_ms_may_snapshot(t, top->volume);
}

int cfs_ms_control_clone(struct cfs_tx *t, const struct cfs_volume_call *call,
			 struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_inode top, container;
	struct cfs_totals total;
	struct cfs_tail groups;
	struct cfs_tree_job job;
	int rc = cfs_ms_clone_size(t, call->source, &top, &total);

	if (!rc)
		rc = may_start(t, call, dir, &top, &total);
	if (!rc)
		rc = cfs_ms_job_begin(t, dir, &container);
	if (rc)
		return rc;
	job = (struct cfs_tree_job){ .state = CFS_CLONE_COPYING,
				     .epoch = top.view.epoch,
				     .own_epoch = !top.view.epoch,
				     .uid = call->caller.uid,
				     .gid = call->caller.gid,
				     .privileged = call->caller.privileged,
				     .total_inodes =
					     total.v[CFS_TOTAL_FILES] + total.v[CFS_TOTAL_DIRS],
				     .from = top.ino };
	*rep = (union cfs_control_rep){ .tree.job = cfs_cpu_to_le64(container.ino),
					.tree.bytes = cfs_cpu_to_le64(total.v[CFS_TOTAL_BYTES]),
					.tree.inodes = cfs_cpu_to_le64(job.total_inodes) };
	cfs_ms_volumes(t)->clones++;
	cfs_ms_tail_set(&groups, call->caller.groups,
			call->caller.n_groups * (uint32_t)sizeof(cfs_le32));
	if (job.own_epoch)
		rc = cfs_ms_snapshot_take(t, &top, NULL, 0, 0, &job.epoch);
	if (!rc && !call->caller.admin)
		rc = cfs_ms_owned_add(t, CFS_OWNED_JOB, call->caller.uid, container.ino);
	return rc ? rc : cfs_ms_job_put(t, container.ino, &job, &groups);
}

int cfs_ms_clone_enter(struct cfs_tx *t, uint64_t id, struct cfs_tree_job *job, uint64_t state,
		       const struct cfs_tail *tail)
{
	const int rc = job->own_epoch ? cfs_ms_snapshot_delete(t, job->epoch) : 0;

	job->own_epoch = job->epoch = 0;
	job->state = state;
	cfs_ms_volumes(t)->clones -= state == CFS_JOB_REMOVING;
	return rc ? rc : cfs_ms_job_put(t, id, job, tail);
}

int cfs_ms_clone_fail(struct cfs_tx *t, uint64_t id, uint32_t status)
{
	struct cfs_tree_job job;
	const int rc = cfs_ms_job_get(t, id, &job, NULL);

	if (rc || job.state == CFS_JOB_REMOVING)
		return rc ? rc : ENOENT;
	job.status = status;
	job.to = id;
	return cfs_ms_clone_enter(t, id, &job, status ? CFS_CLONE_FAILED : CFS_JOB_REMOVING, NULL);
}

int cfs_ms_clone_find(struct cfs_tx *t, const struct cfs_volume_call *call,
		      struct cfs_tree_job *ret, struct cfs_tail *ret_tail)
{
	struct cfs_inode container;
	int rc = cfs_ms_job_get(t, call->args.clone.job, ret, ret_tail);

	if (!rc)
		rc = cfs_ms_required(cfs_ms_inode_get(t, call->args.clone.job, &container));
	if (!rc && (ret->state == CFS_JOB_REMOVING || container.home != call->ino ||
		    (!call->caller.privileged && call->caller.uid != ret->uid)))
		return ENOENT;
	return rc;
}

int cfs_ms_control_clone_cancel(struct cfs_tx *t, const struct cfs_volume_call *call,
				struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_tree_job job;
	const int rc = cfs_ms_clone_find(t, call, &job, NULL);

	(void)dir, (void)rep;
	return rc ? rc : cfs_ms_clone_fail(t, call->args.clone.job, 0);
}

/* Moves the first entry of the copy into @dir. EEXIST: that has the name already. */
static int move_first(struct cfs_tx *t, struct cfs_inode *top, struct cfs_inode *dir)
{
	struct cfs_entry_name name;
	struct cfs_dent unused;
	struct cfs_inode in;
	uint64_t cookie = 0;
	MDB_val v;
	int rc = cfs_ms_required(cfs_ms_next_pair(t, CFS_KEY_DENTRY, top->ino, &cookie, &v));

	if (rc || v.mv_size <= CFS_DENT_REC_LEN || v.mv_size > CFS_DENT_REC_LEN + CFS_NAME_MAX)
		return rc ?: -EUCLEAN;
	name.len = (uint32_t)(v.mv_size - CFS_DENT_REC_LEN);
	memcpy(name.bytes, (const uint8_t *)v.mv_data + CFS_DENT_REC_LEN, name.len);
	rc = cfs_ms_required(cfs_ms_inode_get(t, cfs_get_le64(v.mv_data), &in));
	if (!rc)
		rc = cfs_ms_dent_find(t, dir->ino, name.bytes, name.len, &unused);
	if (rc != ENOENT)
		return rc ?: EEXIST;
	return cfs_ms_move_entry(t, top, cookie, &in, dir, name.bytes, name.len);
}

/* A volume's root cannot be replaced, so it gets the entries and then the attributes of the copy. */
static int finish_in_place(struct cfs_tx *t, struct cfs_inode *top, struct cfs_inode *dir)
{
	const struct cfs_ts atime = top->atime, mtime = top->mtime;
	int rc = 0;

	for (uint32_t moved = 0; !rc && top->size && moved < cfs_ms_step_items(t); moved++) {
		rc = move_first(t, top, dir);
		if (rc > 0 && !moved)
			return rc;
	}
	top->mtime = mtime;
	if (rc < 0 || top->size)
		return rc < 0 ? rc : cfs_ms_inode_put(t, top);
	rc = cfs_ms_take_permissions(t, top, dir);
	dir->flags = (dir->flags & ~CFS_IF_INHERITED) | (top->flags & CFS_IF_INHERITED);
	dir->atime = atime;
	dir->mtime = mtime;
	cfs_ms_inode_touch(t, dir);
	return rc ?: cfs_ms_inode_put(t, dir);
}

static int may_finish(struct cfs_tx *t, const struct cfs_volume_call *call,
		      const struct cfs_inode *dir)
{
	struct cfs_dent unused;

	if (!cfs_ms_clones_in_place(t, call))
		return cfs_ms_may_add(t, call, dir, &unused);
	if (!(dir->flags & CFS_IF_VOLUME))
		return EINVAL;
	if (!call->caller.privileged && call->caller.uid != dir->uid)
		return EPERM;
	return cfs_ms_inode_may_write(t, dir);
}

int cfs_ms_control_clone_finish(struct cfs_tx *t, const struct cfs_volume_call *call,
				struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_clone_args *args = &call->args.clone;
	struct cfs_inode container, top;
	struct cfs_dent d;
	struct cfs_tree_job job;
	int rc = cfs_ms_clone_find(t, call, &job, NULL);

	if (!rc)
		rc = job.state == CFS_CLONE_COPIED ? may_finish(t, call, dir) : EBUSY;
	if (!rc)
		rc = cfs_ms_inode_get(t, args->job, &container);
	if (!rc)
		rc = cfs_ms_dent_find(t, args->job, CFS_CLONE_TOP, sizeof(CFS_CLONE_TOP) - 1, &d);
	if (!rc)
		rc = cfs_ms_inode_get(t, d.ino, &top);
	if (!rc)
		rc = top.volume == dir->volume ? cfs_ms_outside_conversion(t, dir->volume) : EXDEV;
	if (rc)
		return rc;
	rep->tree.bytes = cfs_cpu_to_le64(job.bytes);
	rep->tree.inodes = cfs_cpu_to_le64(job.inodes);
	if (cfs_ms_clones_in_place(t, call)) {
		rc = S_ISDIR(top.mode) ? finish_in_place(t, &top, dir) : ENOTDIR;
		rep->tree.job = cfs_cpu_to_le64(top.size ? args->job : 0);
	} else {
		rc = cfs_ms_move_entry(t, &container, d.cookie, &top, dir, call->name,
				       call->name_len);
	}
	return rc || rep->tree.job ? rc :
				     cfs_ms_clone_enter(t, args->job, &job, CFS_JOB_REMOVING, NULL);
}
