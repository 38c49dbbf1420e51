// SPDX-License-Identifier: MIT
/*
 * job.c - trees without a name, and their removal.
 *
 * A job's tree hangs in a container: a directory that no entry leads to, and whose number is the job's.
 * It stays charged to the directory that it came from or is meant for, so no quota is evaded through
 * it. The leader removes it entry by entry with CFS_LOG_UNLINK, which recalls leases and keeps open
 * files as UNLINK does.
 */
#include "server/meta/volume/trash_i.h"

#include <unistd.h>

#include "base/limit.h"

CFS_LIMIT(SEARCH_DIRS, 64u, 1); /* that one search for removable entries enters or leaves */

int cfs_ms_job_begin(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *ret_container)
{
	int rc = cfs_ms_volumes(t)->jobs < CFS_JOBS_MAX ? 0 : EMLINK;

	*ret_container = (struct cfs_inode){ .gen = t->index,
					     .change = 1,
					     .parent = CFS_INO_ROOT,
					     .mode = S_IFDIR,
					     .nlink = 2,
					     .flags = CFS_IF_CONTAINER,
					     .volume = dir->volume,
					     .home = dir->ino };
	if (!rc)
		rc = cfs_ms_outside_conversion(t, dir->volume);
	if (!rc)
		rc = cfs_ms_inode_new_ino(t, &ret_container->ino);
	if (rc)
		return rc;
	ret_container->map = ret_container->ino;
	cfs_ms_volumes(t)->jobs++;
	t->m->st.inodes++;
	t->m->st.dirs++;
	return cfs_ms_inode_put(t, ret_container);
}

/* ENOENT once all are gone. */
static int drop_keys(struct cfs_tx *t, enum cfs_key_type type, uint64_t job)
{
	uint64_t id = 0;
	MDB_val v;
	int rc = 0;

	for (uint32_t left = 4 * cfs_ms_step_items(t); !rc && left; left--) {
		rc = cfs_ms_next_pair(t, type, job, &id, &v);
		if (!rc)
			rc = cfs_ms_del_pair(t, type, job, id);
	}
	return rc;
}

int cfs_ms_job_end(struct cfs_tx *t, uint64_t id)
{
	struct cfs_inode container;
	struct cfs_tree_job job;
	int rc = cfs_ms_job_get(t, id, &job, NULL);

	if (!rc)
		rc = cfs_ms_required(cfs_ms_inode_get(t, id, &container));
	if (rc || job.state != CFS_JOB_REMOVING || container.size)
		return rc ? rc : ENOTEMPTY;
	rc = drop_keys(t, CFS_KEY_JOB_DIR, id);
	if (rc == ENOENT)
		rc = drop_keys(t, CFS_KEY_JOB_LINK, id);
	if (rc != ENOENT)
		return rc;
	cfs_ms_volumes(t)->jobs--;
	rc = cfs_ms_del_id(t, CFS_KEY_JOB, id);
	return rc ? rc : cfs_ms_inode_destroy(t, &container, 0);
}

bool cfs_meta_next_job(struct cfs_meta *m, uint64_t *id, struct cfs_tree_job *ret)
{
	struct cfs_tx *t;
	MDB_val v;

	return !cfs_ms_state_rd(m, &t) && !cfs_ms_next_id(t, CFS_KEY_JOB, id, &v) &&
	       !cfs_ms_words_decode(&v, ret, sizeof(*ret), NULL);
}

/* ---- starting a removal ---- */

static int may_remove_entry(struct cfs_tx *t, const struct cfs_meta_caller *caller,
			    const struct cfs_inode *dir, const struct cfs_inode *top)
{
	const int rc = cfs_ms_permit(t, caller, dir, W_OK | X_OK);

	if (rc || cfs_ms_inode_may_change(dir))
		return rc ? rc : EPERM;
	if (dir->mode & S_ISVTX && !caller->privileged && caller->uid != dir->uid &&
	    caller->uid != top->uid)
		return EPERM;
	return 0;
}

/* Beyond the user's share of the jobs, the command removes the files one by one. */
static int user_may_remove(struct cfs_tx *t, uint32_t uid)
{
	const int rc = cfs_ms_owned_below(t, CFS_OWNED_JOB, uid, CFS_USER_JOBS_MAX);

	return rc == EMLINK ? EACCES : rc;
}

/* @total includes the top. */
static int may_remove_tree(struct cfs_tx *t, const struct cfs_meta_caller *caller,
			   const struct cfs_inode *top, const struct cfs_totals *total)
{
	const bool is_volume = top->flags & CFS_IF_VOLUME;
	const uint64_t *v = total->v;
	struct cfs_volume volume = { 0 };
	const int rc = is_volume ? cfs_ms_required(cfs_ms_volume_get(t, top->ino, &volume)) : 0;

	if (rc || v[CFS_TOTAL_SNAPSHOT_DIRS] || volume.trash_on || volume.trash_entries)
		return rc ? rc : ENOTEMPTY;
	if (v[CFS_TOTAL_VOLUMES] > is_volume || volume.newest)
		return EBUSY;
	if (v[CFS_TOTAL_IMMUTABLE])
		return EPERM;
	if (!caller->privileged &&
	    v[CFS_TOTAL_OWNERS] != v[CFS_TOTAL_DIRS] * cfs_ms_owner_hash(t, caller->uid, S_IRWXU))
		return EACCES;
	return caller->admin ? 0 : user_may_remove(t, caller->uid);
}

int cfs_ms_move_entry(struct cfs_tx *t, struct cfs_inode *from, uint64_t cookie,
		      struct cfs_inode *in, struct cfs_inode *to, const char *name, uint32_t len)
{
	struct cfs_dent d;
	int rc = cfs_ms_dent_find(t, to->ino, name, len, &d);

	if (rc != ENOENT)
		return rc < 0 ? rc : -EUCLEAN;
	rc = cfs_ms_dent_del(t, from->ino, cookie);
	if (!rc)
		rc = cfs_ms_link_del(t, in, from->ino);
	if (in->parent)
		in->parent = to->ino;
	if (!rc)
		rc = cfs_ms_link_add(t, in, to->ino);
	from->size--;
	from->nlink -= S_ISDIR(in->mode);
	cfs_ms_inode_touch_data(t, from);
	if (!rc)
		rc = cfs_ms_inode_put(t, from);
	if (!rc)
		rc = cfs_ms_inode_put(t, in);
	return rc ? rc : cfs_ms_entry_add(t, to, &d, in, name, len);
}

int cfs_ms_control_remove(struct cfs_tx *t, const struct cfs_volume_call *call,
			  struct cfs_inode *dir, union cfs_control_rep *rep)
{
	const struct cfs_tree_job job = { .state = CFS_JOB_REMOVING,
					  .to_trash = true,
					  .offset = cfs_ms_trash_removal(
						  t, (uint16_t)call->args.remove.removal) };
	struct cfs_inode top, container;
	struct cfs_totals total;
	struct cfs_dent d;
	int rc = cfs_ms_dent_name_check(call->name, call->name_len);

	if (!rc)
		rc = cfs_ms_permit(t, &call->caller, dir, X_OK);
	if (!rc)
		rc = cfs_ms_dent_find(t, dir->ino, call->name, call->name_len, &d);
	if (!rc)
		rc = cfs_ms_required(cfs_ms_inode_get(t, d.ino, &top));
	if (!rc && top.flags & CFS_IF_JUNCTION)
		rc = EREMOTE;
	if (!rc)
		rc = may_remove_entry(t, &call->caller, dir, &top);
	if (!rc)
		rc = cfs_ms_may_detach(t, top.ino);
	if (!rc)
		rc = cfs_ms_tree_totals(t, &top, &total);
	if (!rc)
		rc = may_remove_tree(t, &call->caller, &top, &total);
	if (!rc)
		rc = cfs_ms_outside_conversion(t, top.volume);
	if (!rc)
		rc = cfs_ms_job_begin(t, dir, &container);
	if (rc)
		return rc;
	*rep = (union cfs_control_rep){
		.tree.job = cfs_cpu_to_le64(container.ino),
		.tree.bytes = cfs_cpu_to_le64(total.v[CFS_TOTAL_BYTES]),
		.tree.inodes = cfs_cpu_to_le64(total.v[CFS_TOTAL_FILES] + total.v[CFS_TOTAL_DIRS]),
	};
	rc = cfs_ms_job_put(t, container.ino, &job, NULL);
	if (!rc && !call->caller.admin)
		rc = cfs_ms_owned_add(t, CFS_OWNED_JOB, call->caller.uid, container.ino);
	return rc ? rc :
		    cfs_ms_move_entry(t, dir, d.cookie, &top, &container, call->name,
				      call->name_len);
}

/* ---- removing ---- */

/* The directory may have been moved out of the tree since the leader listed it. */
int cfs_ms_op_job_unlink(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_unlink_req req;
	struct cfs_tree_job job;
	const char *name;
	uint64_t id;
	int rc = cfs_ms_req_unlink(body, len, &req, &name);

	if (rc)
		return rc;
	if (cfs_ino_slot(cfs_le64_to_cpu(req.dir)) != CFS_SLOT_SNAPDIR) {
		rc = cfs_ms_container_of(t, cfs_le64_to_cpu(req.dir), &id);
		if (!rc)
			rc = cfs_ms_job_get(t, id, &job, NULL);
		if (rc || job.state != CFS_JOB_REMOVING)
			return rc ? rc : EBUSY;
		t->in_job = true;
		t->bypasses_trash = !job.to_trash;
	}
	rc = cfs_ms_op_unlink(t, body, len);
	t->in_job = t->bypasses_trash = false;
	t->rep_len = 0;
	if (!rc)
		cfs_ms_note_change(t);
	return rc;
}

/* Return: as cfs_meta_removable(). *ret_below: a subdirectory that is not empty, or 0. */
static int list_removable(struct cfs_tx *t, uint64_t dir, unsigned max, cfs_removable_fn *fn,
			  void *arg, uint64_t *ret_below)
{
	struct cfs_dent_view e;
	struct cfs_inode in;
	struct cfs_key k;
	MDB_val key, v;
	int rc, n = 0;

	*ret_below = 0;
	cfs_key_u64x2(&k, CFS_KEY_DENTRY, dir, 0);
	for (rc = cfs_ms_db_seek(t, &k, CFS_KEY_ID_LEN, &key, &v); !rc && max--;
	     rc = cfs_ms_db_next(t, &k, CFS_KEY_ID_LEN, &key, &v)) {
		rc = cfs_ms_dent_decode(&key, &v, &e);
		if (!rc && S_ISDIR(e.d.mode))
			rc = cfs_ms_required(cfs_ms_inode_get(t, e.d.ino, &in));
		if (rc)
			break;
		if (S_ISDIR(e.d.mode) && in.size) {
			*ret_below = in.ino;
			continue;
		}
		fn(arg, dir, e.name, e.name_len, S_ISDIR(e.d.mode));
		n++;
	}
	return rc < 0 ? rc : n;
}

int cfs_meta_removable(struct cfs_meta *m, uint64_t job, uint64_t *dir, unsigned max,
		       cfs_removable_fn *fn, void *arg)
{
	struct cfs_dirsum sum;
	struct cfs_tx *t;
	uint64_t below, found;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc && (cfs_ms_container_of(t, *dir, &found) || found != job))
		*dir = job;
	for (unsigned left = SEARCH_DIRS; !rc && left; left--) {
		rc = list_removable(t, *dir, max, fn, arg, &below);
		if (rc || (!below && *dir == job))
			return rc ? rc : -ENOENT;
		if (!below)
			rc = cfs_ms_required(cfs_ms_dirsum_get(t, *dir, &sum, NULL));
		if (!rc)
			*dir = below ? below : sum.up;
	}
	return rc;
}
