// SPDX-License-Identifier: MIT
/* tree.c - where an inode is: in the live tree, in the snapshot, or in the backup. */
#include "server/meta/rollback/rollback_i.h"

int cfs_rb_inode(struct cfs_rb *r, enum cfs_rb_side side, uint64_t ino, struct cfs_inode *ret)
{
	struct cfs_tx *t = cfs_rb_enter(r, side);
	int rc = t->view && ino >= t->view->snap.frontier ? ENOENT :
							    cfs_ms_inode_get_any(t, ino, ret);

	cfs_ms_view_leave(t);
	if (!rc && (ret->volume != r->job.volume || !ret->nlink ||
		    ret->flags & (CFS_IF_PRIVATE | CFS_IF_JUNCTION)))
		rc = ENOENT;
	if (rc)
		*ret = (struct cfs_inode){ .ino = 0 };
	return rc;
}

int cfs_rb_lookup(struct cfs_rb *r, enum cfs_rb_side side, uint64_t dir,
		  const struct cfs_entry_name *name, uint64_t *ret_ino)
{
	const uint64_t first =
		cfs_meta_name_hash(r->t->m, name->bytes, name->len) & ~(uint64_t)CFS_COOKIE_LOW;
	struct cfs_tx *t = cfs_rb_enter(r, side);
	struct cfs_dent d = { .ino = 0 };
	int rc;

	/* The search need not pass the newer names that follow those with the same hash. */
	if (t->view)
		t->view->skips_left = 0;
	rc = dir ? cfs_ms_dent_find(t, dir, name->bytes, name->len, &d) : ENOENT;
	if (rc == CFS_META_MORE &&
	    cfs_key_get_u64(t->view->at.b, CFS_KEY_ID_LEN) <= (first | CFS_COOKIE_LOW)) {
		t->view->skips_left = CFS_COOKIE_LOW + 1;
		rc = cfs_ms_dent_find(t, dir, name->bytes, name->len, &d);
	}
	if (t->view)
		t->view->skips_left = UINT32_MAX;
	cfs_ms_view_leave(t);
	*ret_ino = rc ? 0 : d.ino;
	return cfs_min(rc, 0);
}

int cfs_rb_dir_name(struct cfs_rb *r, enum cfs_rb_side side, uint64_t dir,
		    struct cfs_entry_name *ret)
{
	struct cfs_dirsum sum;
	struct cfs_tail name;
	const int rc = cfs_ms_dirsum_get(cfs_rb_enter(r, side), dir, &sum, &name);

	cfs_ms_view_leave(r->t);
	if (rc || name.len > CFS_NAME_MAX)
		return rc < 0 ? rc : -EUCLEAN;
	ret->len = name.len;
	memcpy(ret->bytes, name.bytes, name.len);
	return 0;
}

int cfs_rb_next_parent(struct cfs_rb *r, enum cfs_rb_side side, const struct cfs_inode *in,
		       uint64_t *dir)
{
	MDB_val v;
	int rc;

	if (in->parent) {
		rc = *dir <= in->parent ? 0 : ENOENT;
		*dir = in->parent;
		return rc;
	}
	rc = cfs_ms_next_pair(cfs_rb_enter(r, side), CFS_KEY_LINK, in->ino, dir, &v);
	cfs_ms_view_leave(r->t);
	return rc;
}

int cfs_rb_is_child(struct cfs_rb *r, enum cfs_rb_side side, const struct cfs_inode *in,
		    uint64_t dir)
{
	uint64_t found = dir;
	const int rc = cfs_rb_next_parent(r, side, in, &found);

	return !rc && found != dir ? ENOENT : rc;
}

int cfs_rb_dir_in_tree(struct cfs_rb *r, enum cfs_rb_side side, uint64_t dir)
{
	const uint64_t top = side == CFS_RB_SAVED ? r->job.source : r->job.top;
	struct cfs_inode in;

	for (uint32_t left = CFS_DEPTH_MAX; left; left--, r->work++) {
		int rc;

		if (dir == top)
			return 0;
		rc = dir == r->job.volume ? ENOENT : cfs_rb_inode(r, side, dir, &in);
		if (rc)
			return rc;
		dir = in.parent;
	}
	return -EUCLEAN;
}

int cfs_rb_in_tree(struct cfs_rb *r, enum cfs_rb_side side, uint64_t ino, uint64_t likely)
{
	struct cfs_inode in;
	uint64_t dir = 0;
	int rc = cfs_rb_inode(r, side, ino, &in);

	if (rc || in.parent)
		return rc ? rc : cfs_rb_dir_in_tree(r, side, S_ISDIR(in.mode) ? ino : in.parent);
	rc = cfs_rb_is_child(r, side, &in, likely);
	if (!rc)
		rc = cfs_rb_dir_in_tree(r, side, likely);
	for (unsigned left = CFS_RB_PARENTS_MAX; rc == ENOENT && left; left--, dir++) {
		rc = cfs_rb_next_parent(r, side, &in, &dir);
		if (rc)
			break;
		rc = cfs_rb_dir_in_tree(r, side, dir);
	}
	return rc;
}

int cfs_rb_is_reachable(struct cfs_rb *r, const struct cfs_inode *live)
{
	uint64_t dir = 0;
	int rc = ENOENT;

	for (unsigned left = CFS_RB_PARENTS_MAX; rc == ENOENT && left; left--, dir++) {
		rc = cfs_rb_next_parent(r, CFS_RB_LIVE, live, &dir);
		if (rc)
			break;
		rc = cfs_rb_dir_in_tree(r, CFS_RB_LIVE, dir);
		if (!rc)
			rc = cfs_ms_could_reach(r->t, &r->caller, r->job.top, dir);
	}
	return rc;
}

/* Whether the snapshot has a name of the file in that directory, and the directory out of the tree. */
static int was_outside(struct cfs_rb *r, const struct cfs_inode *saved, uint64_t dir)
{
	int rc = cfs_rb_is_child(r, CFS_RB_SAVED, saved, dir);

	if (rc)
		return rc;
	rc = cfs_rb_dir_in_tree(r, CFS_RB_SAVED, dir);
	return rc ? cfs_ms_optional(rc) : ENOENT;
}

int cfs_rb_linked_out(struct cfs_rb *r, const struct cfs_inode *saved, const struct cfs_inode *live)
{
	uint64_t dir = 0;

	if (S_ISDIR(live->mode) || live->nlink == 1)
		return ENOENT;
	if (r->job.named)
		return live->nlink > saved->nlink ? 0 : ENOENT;
	for (unsigned left = CFS_RB_PARENTS_MAX; left; left--, dir++) {
		int rc = cfs_rb_next_parent(r, CFS_RB_LIVE, live, &dir);

		if (rc)
			return rc;
		rc = was_outside(r, saved, dir);
		if (rc == ENOENT)
			rc = cfs_rb_dir_in_tree(r, CFS_RB_LIVE, dir);
		if (rc)
			return cfs_ms_optional(rc);
	}
	return live->nlink > saved->nlink ? 0 : ENOENT;
}
