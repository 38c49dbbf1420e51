// SPDX-License-Identifier: MIT
/* position.c - where a directory is in the tree, and what applies there. Each walk costs its depth. */
#include "server/meta/volume/volume_i.h"

#include <unistd.h>

struct walk {
	uint64_t dir;
	struct cfs_dirsum sum;
	uint32_t steps;
};

/* Reads the first directory, and then each one above. ENOENT beyond the root. */
static int walk_up(struct cfs_tx *t, struct walk *w, struct cfs_tail *ret_name)
{
	if (w->steps++)
		w->dir = w->sum.up;
	if (w->steps > CFS_DEPTH_MAX)
		return -EUCLEAN;
	return w->dir ? cfs_ms_dirsum_get(t, w->dir, &w->sum, ret_name) : ENOENT;
}

int cfs_ms_is_below(struct cfs_tx *t, uint64_t dir, uint64_t top)
{
	struct walk w = { .dir = dir };
	int rc = 0;

	while (top != CFS_INO_ROOT && w.dir != top && !rc)
		rc = walk_up(t, &w, NULL);
	return rc;
}

int cfs_ms_container_of(struct cfs_tx *t, uint64_t dir, uint64_t *ret_job)
{
	struct walk w = { .dir = dir };
	int rc = cfs_ms_volumes(t)->jobs ? 0 : ENOENT;

	while (!rc && !(w.sum.flags & CFS_DIRSUM_CONTAINER))
		rc = walk_up(t, &w, NULL);
	*ret_job = w.dir;
	return rc;
}

/* During a conversion only the roots of volumes are sure to have the right one. */
static int volume_at(struct cfs_tx *t, uint64_t dir, uint64_t *ret_volume)
{
	struct walk w = { .dir = dir };
	int rc = walk_up(t, &w, NULL);

	while (!rc && cfs_ms_volumes(t)->converting && w.sum.volume != w.dir)
		rc = walk_up(t, &w, NULL);
	*ret_volume = w.sum.volume;
	return cfs_ms_optional(rc);
}

/* The innermost directory with a limit, or 0. */
static int limit_at(struct cfs_tx *t, uint64_t dir, uint64_t *ret_dir)
{
	struct walk w = { .dir = dir };
	int rc = 0;

	while (!rc && !w.sum.limit_bytes && !w.sum.limit_inodes)
		rc = walk_up(t, &w, NULL);
	*ret_dir = rc ? 0 : w.dir;
	return cfs_ms_optional(rc);
}

/* 0 if @other is under the innermost limit of @dir, else ENOENT. */
static int shares_limit(struct cfs_tx *t, uint64_t dir, uint64_t other)
{
	uint64_t limited;
	const int rc = limit_at(t, dir, &limited);

	return rc || !limited ? rc : cfs_ms_is_below(t, other, limited);
}

int cfs_ms_may_cross(struct cfs_tx *t, uint64_t from, uint64_t to, bool sole_name)
{
	const struct cfs_volumes_state *s = cfs_ms_volumes(t);
	uint64_t a = 0, b = 0;
	int rc;

	if (from == to || s->phase != CFS_COUNT_READY)
		return 0;
	rc = cfs_ms_container_of(t, to, &a);
	if (rc != ENOENT)
		return rc ? rc : ENOENT;
	a = 0;
	rc = s->volumes > 1 || s->converting ? volume_at(t, from, &a) : 0;
	if (!rc && a)
		rc = volume_at(t, to, &b);
	if (!rc && a != b)
		return EXDEV;
	if (!rc && s->limits)
		rc = shares_limit(t, to, from);
	/* A file with names on both sides could grow outside, and then be charged inside. */
	if (!rc && s->limits && !sole_name)
		rc = shares_limit(t, from, to);
	return rc == ENOENT ? EXDEV : rc;
}

int cfs_ms_live_dir(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_dir)
{
	int rc = cfs_ino_is_view(ino) ? EROFS : cfs_ms_inode_get(t, ino, ret_dir);
	uint64_t job;

	if (rc)
		return rc;
	if (!S_ISDIR(ret_dir->mode))
		return ENOTDIR;
	if (ret_dir->flags & CFS_IF_JUNCTION)
		return cfs_ms_junction_error(ret_dir);
	rc = ret_dir->nlink ? cfs_ms_container_of(t, ino, &job) : 0;
	return rc == ENOENT ? 0 : rc ? rc : ENOENT;
}

static void prepend(struct cfs_dir_path *path, const struct cfs_tail *name)
{
	const bool first = path->start == sizeof(path->bytes);

	path->truncated |= path->start <= name->len;
	if (path->truncated || !name->len)
		return;
	if (!first)
		path->bytes[--path->start] = '/';
	path->start -= name->len;
	memcpy(path->bytes + path->start, name->bytes, name->len);
}

static int may_search(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t dir)
{
	struct cfs_inode in;
	int rc;

	if (!caller || caller->privileged)
		return 0;
	rc = cfs_ms_inode_get(t, dir, &in);
	if (!rc)
		rc = cfs_ms_permit(t, caller, &in, R_OK | X_OK);
	return rc > 0 ? ENOENT : rc;
}

int cfs_ms_could_reach(struct cfs_tx *t, const struct cfs_meta_caller *caller, uint64_t top,
		       uint64_t dir)
{
	struct walk w = { .dir = dir };
	struct cfs_inode in;
	int rc = 0;

	while (!rc && (!w.steps || w.dir != top) && !(rc = walk_up(t, &w, NULL))) {
		rc = cfs_ms_inode_get_any(t, w.dir, &in);
		if (!rc && !(in.flags & CFS_IF_CONTAINER) && in.uid != caller->uid)
			rc = cfs_ms_permit(t, caller, &in, X_OK);
		rc = cfs_ms_optional(rc);
	}
	return rc > 0 ? ENOENT : rc;
}

int cfs_ms_dir_path(struct cfs_tx *t, uint64_t top, uint64_t dir,
		    const struct cfs_meta_caller *caller, struct cfs_dir_path *ret)
{
	struct walk w = { .dir = dir };
	struct cfs_tail name;
	int rc;

	ret->start = sizeof(ret->bytes);
	ret->truncated = false;
	while (!(rc = walk_up(t, &w, &name))) {
		rc = may_search(t, caller, w.dir);
		if (rc || w.dir == top || (top == CFS_DIR_ABSOLUTE && !w.sum.up))
			break;
		prepend(ret, &name);
	}
	return rc;
}

int cfs_ms_anchor_entry(struct cfs_tx *t, uint64_t root, struct cfs_dent_view *ret)
{
	const size_t at = sizeof(struct cfs_dirsum);
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_DIRSUM, root);
	rc = cfs_ms_live_get(t, &k, &v);
	if (rc || v.mv_size <= at)
		return rc ? rc : ENOENT;
	*ret = (struct cfs_dent_view){ .d = { .ino = root, .mode = S_IFDIR },
				       .dir = CFS_INO_ROOT,
				       .name = (const char *)v.mv_data + at,
				       .name_len = (uint32_t)(v.mv_size - at) };
	return 0;
}

bool cfs_meta_is_below(struct cfs_meta *m, uint64_t ino, uint64_t top, bool any_link)
{
	struct cfs_inode in, other;
	struct cfs_tx *t;

	if (ino == top || top == CFS_INO_ROOT)
		return true;
	if (cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, ino, &in))
		return false;
	if (any_link && in.nlink && !in.parent)
		return !cfs_ms_inode_get(t, top, &other) && other.volume == in.volume;
	return !cfs_ms_is_below(t, in.home, top);
}

bool cfs_meta_in_snapshot(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_volume volume;
	struct cfs_inode in;
	struct cfs_tx *t;

	return m->st.volumes.snapshots && !cfs_ms_state_rd(m, &t) &&
	       !cfs_ms_inode_get(t, ino, &in) && !cfs_ms_volume_get(t, in.volume, &volume) &&
	       in.map < volume.frontier;
}
