// SPDX-License-Identifier: MIT
/*
 * convert.c - makes a directory a volume, and ends a volume.
 *
 * A conversion floods the tree: an inode takes the volume of its home whenever it is written, and a
 * directory that does so is queued for a scan. A rename writes the inode, so nothing evades the scan.
 * If a hard link crosses the boundary, the root returns to the enclosing volume and floods again.
 */
#include "server/meta/volume/volume_i.h"

enum { CONVERSION = 0 }; /* its job number */
enum crossing { CROSSING_NONE, CROSSING_FOUND, CROSSING_UNDOING };

static int queue_dir(struct cfs_tx *t, uint64_t dir, uint64_t cookie)
{
	const struct cfs_job_dir todo = { .cookie = cookie };

	return cfs_ms_put_pair(t, CFS_KEY_JOB_DIR, CONVERSION, dir, &todo, sizeof(todo), NULL);
}

static int check_links(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	MDB_val v;
	int rc = 0;

	if (in->parent || s->crossed)
		return 0;
	for (uint64_t dir = 0; !rc && !(rc = cfs_ms_next_pair(t, CFS_KEY_LINK, in->ino, &dir, &v));
	     dir++) {
		rc = cfs_ms_is_below(t, dir, s->converting);
		if (rc == ENOENT)
			s->crossed = CROSSING_FOUND;
	}
	return cfs_ms_optional(rc);
}

int cfs_ms_convert_inode(struct cfs_tx *t, struct cfs_inode *in)
{
	struct cfs_dirsum home;
	int rc;

	if (in->volume == in->ino || !in->nlink)
		return 0;
	rc = cfs_ms_dirsum_get(t, in->home, &home, NULL);
	if (rc || home.volume == in->volume || in->flags & CFS_IF_CONTAINER ||
	    (in->volume != cfs_ms_volumes(t)->converting &&
	     home.volume != cfs_ms_volumes(t)->converting))
		return cfs_ms_optional(rc);
	in->volume = home.volume;
	cfs_ms_volumes(t)->converted++;
	return S_ISDIR(in->mode) ? queue_dir(t, in->ino, 0) : check_links(t, in);
}

int cfs_ms_volume_begin(struct cfs_tx *t, const struct cfs_volume *outer, struct cfs_inode *root)
{
	const struct cfs_volume volume = { .trash_on = outer->trash_on,
					   .trash_seconds = outer->trash_seconds,
					   .arrived_s = outer->arrived_s,
					   .nowsync = outer->nowsync };

	cfs_ms_volumes(t)->volumes++;
	cfs_ms_volumes(t)->trash_volumes += volume.trash_on;
	root->flags |= CFS_IF_VOLUME;
	root->volume = root->ino;
	return cfs_ms_volume_put(t, root->ino, &volume);
}

int cfs_ms_volume_end(struct cfs_tx *t, uint64_t root)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	struct cfs_volume volume;
	const int rc = cfs_ms_required(cfs_ms_volume_get(t, root, &volume));

	s->volumes--;
	s->trash_volumes -= volume.trash_on;
	return rc ? rc : cfs_ms_del_id(t, CFS_KEY_VOLUME, root);
}

static int undo(struct cfs_tx *t)
{
	struct cfs_inode root, parent;
	int rc = cfs_ms_inode_get(t, cfs_ms_volumes(t)->converting, &root);

	cfs_ms_volumes(t)->crossed = CROSSING_UNDOING;
	if (!rc)
		rc = cfs_ms_inode_get(t, root.parent, &parent);
	if (rc)
		return cfs_ms_required(rc);
	root.flags &= ~CFS_IF_VOLUME;
	root.volume = parent.volume;
	rc = cfs_ms_inode_put(t, &root);
	return rc ? rc : queue_dir(t, root.ino, 0);
}

/* Visits the next entry of a queued directory. ENOENT: the queue is empty. */
static int convert_entry(struct cfs_tx *t)
{
	struct cfs_job_dir todo;
	struct cfs_inode in;
	uint64_t dir = 0, ino;
	MDB_val v;
	int rc = cfs_ms_next_pair(t, CFS_KEY_JOB_DIR, CONVERSION, &dir, &v);

	if (!rc)
		rc = cfs_ms_words_decode(&v, &todo, sizeof(todo), NULL);
	if (rc)
		return rc;
	rc = cfs_ms_next_pair(t, CFS_KEY_DENTRY, dir, &todo.cookie, &v);
	if (rc == ENOENT)
		return cfs_ms_del_pair(t, CFS_KEY_JOB_DIR, CONVERSION, dir);
	if (rc || v.mv_size < CFS_DENT_REC_LEN)
		return rc ? rc : -EUCLEAN;
	ino = cfs_get_le64(v.mv_data);
	rc = queue_dir(t, dir, todo.cookie + 1);
	if (!rc)
		rc = cfs_ms_required(cfs_ms_inode_get(t, ino, &in));
	if (!rc)
		rc = check_links(t, &in);
	return rc ? rc : cfs_ms_inode_put(t, &in);
}

static int finish(struct cfs_tx *t)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	const int rc = s->crossed ? cfs_ms_volume_end(t, s->converting) : 0;

	s->converting = s->converted = s->crossed = 0;
	return rc;
}

int cfs_ms_convert_step(struct cfs_tx *t)
{
	const struct cfs_volumes_state *s = cfs_ms_volumes(t);
	int rc = 0;

	for (uint32_t left = cfs_ms_step_items(t); !rc && left && s->converting; left--) {
		rc = s->crossed == CROSSING_FOUND ? undo(t) : convert_entry(t);
		if (rc == ENOENT)
			rc = finish(t);
	}
	return rc;
}

int cfs_ms_control_volume(struct cfs_tx *t, const struct cfs_volume_call *call,
			  struct cfs_inode *dir, union cfs_control_rep *rep)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	struct cfs_volume outer;
	struct cfs_dirsum sum;
	int rc = cfs_ms_required(cfs_ms_volume_get(t, dir->volume, &outer));

	(void)call, (void)rep;
	if (!rc)
		rc = cfs_ms_required(cfs_ms_dirsum_get(t, dir->ino, &sum, NULL));
	if (rc)
		return rc;
	if (s->converting && (dir->size || s->converting == dir->ino))
		return EBUSY;
	if (dir->volume == dir->ino)
		return EEXIST;
	if (sum.total.v[CFS_TOTAL_JOBS])
		return EBUSY;
	/* The keys that a snapshot can reach must stay in the volume that preserves them. */
	if (outer.snapshots && (dir->size || (!outer.newest && s->deleting)))
		return ETXTBSY;
	rc = cfs_ms_is_newer(t, &outer, dir->ino);
	if (rc)
		return rc == ENOENT ? ETXTBSY : rc;
	if (s->volumes >= CFS_VOLUMES_MAX)
		return EMLINK;
	if (dir->size) {
		s->converting = dir->ino;
		rc = queue_dir(t, dir->ino, 0);
	}
	if (!rc)
		rc = cfs_ms_volume_begin(t, &outer, dir);
	return rc ? rc : cfs_ms_inode_put(t, dir);
}

int cfs_ms_outside_conversion(struct cfs_tx *t, uint64_t volume)
{
	const uint64_t root = cfs_ms_volumes(t)->converting;
	struct cfs_dirsum sum;
	int rc;

	if (!root || volume == root)
		return root ? EBUSY : 0;
	rc = cfs_ms_dirsum_get(t, root, &sum, NULL);
	if (!rc)
		rc = cfs_ms_dirsum_get(t, sum.up, &sum, NULL);
	return rc ? cfs_ms_required(rc) : sum.volume == volume ? EBUSY : 0;
}
