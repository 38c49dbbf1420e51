// SPDX-License-Identifier: MIT
/*
 * clone_copy.c - one step of a clone: copies inodes from a snapshot, and shares their extents.
 *
 * Permissions and owners follow `cp -a`. A positive result here fails the job, not the record, so it
 * may come after writes. Only the leader's own snapshot is safe from deletion meanwhile.
 */
#include "server/meta/atime.h"
#include "server/meta/volume/volume_i.h"

#include <unistd.h>

#include "base/limit.h"

CFS_LIMIT(EXTENT_BATCH, 64u, 1);
#define COPIED_FLAGS (CFS_IF_BLOCKS | CFS_IF_LAYOUT_MASK)

struct step {
	struct cfs_tx *t;
	uint64_t id;
	struct cfs_tree_job job;
	struct cfs_meta_caller caller;
	struct cfs_view view;
	struct cfs_tail groups, name; /* the latter: of the entry being copied */
	uint64_t dir; /* that it is copied into */
	uint32_t default_gid; /* of a copy that may not keep its group */
	bool owner_limits;
	uint32_t left;
};

static void spend(struct step *s, uint32_t items)
{
	s->left -= cfs_min(s->left, items);
}

static int source_get(struct step *s, uint64_t ino, struct cfs_inode *ret)
{
	int rc;

	s->t->view = &s->view;
	rc = cfs_ms_inode_get(s->t, ino, ret);
	if (!rc && !s->caller.privileged && (S_ISCHR(ret->mode) || S_ISBLK(ret->mode)))
		rc = EPERM;
	if (!rc && (S_ISREG(ret->mode) || S_ISDIR(ret->mode)))
		rc = cfs_ms_permit(s->t, &s->caller, ret,
				   S_ISDIR(ret->mode) && ret->size ? R_OK | X_OK : R_OK);
	cfs_ms_view_leave(s->t);
	return rc;
}

/* ---- what hangs on an inode ---- */

static bool may_copy_xattr(const struct step *s, const char *name, size_t len)
{
	static const char user[] = "user.", acl[] = "system.posix_acl_";

	return s->caller.privileged ||
	       (len >= sizeof(user) && !memcmp(name, user, sizeof(user) - 1)) ||
	       (len >= sizeof(acl) && !memcmp(name, acl, sizeof(acl) - 1));
}

static int copy_xattrs(struct step *s, const struct cfs_inode *from, struct cfs_inode *to)
{
	uint8_t *value = s->t->m->xattr_buf;
	struct cfs_key k;
	MDB_val key, v;
	int rc = 0;

	cfs_key_u64(&k, CFS_KEY_XATTR, from->ino);
	for (uint32_t left = from->n_xattrs; !rc && left; left--) {
		const char *name = (const char *)k.b + CFS_KEY_ID_LEN;

		s->t->view = &s->view;
		rc = cfs_ms_db_seek(s->t, &k, CFS_KEY_ID_LEN, &key, &v);
		cfs_ms_view_leave(s->t);
		if (rc || key.mv_size > CFS_KEY_ID_LEN + CFS_XATTR_NAME_MAX ||
		    v.mv_size > CFS_XATTR_SIZE_MAX)
			return rc ? rc : -EUCLEAN;
		k.len = 0;
		cfs_key_add_bytes(&k, key.mv_data, key.mv_size);
		memcpy(value, v.mv_data, v.mv_size);
		if (may_copy_xattr(s, name, k.len - CFS_KEY_ID_LEN))
			rc = cfs_ms_xattr_put(s->t, to, name, k.len - CFS_KEY_ID_LEN, value,
					      v.mv_size);
		cfs_key_add_u8(&k, 1); /* no name has a NUL */
		spend(s, 1 + (uint32_t)(v.mv_size / CFS_INLINE_MAX));
	}
	return rc;
}

static int copy_inline(struct step *s, const struct cfs_inode *from, struct cfs_inode *to)
{
	const uint32_t len = S_ISLNK(from->mode) ? (uint32_t)from->size : from->inline_len;
	uint8_t data[CFS_INLINE_MAX];
	struct cfs_key k;
	int rc;

	if (!len || len > sizeof(data))
		return len ? -EUCLEAN : 0;
	cfs_key_u64(&k, CFS_KEY_INLINE, from->ino);
	s->t->view = &s->view;
	rc = cfs_ms_db_get_fixed(s->t, &k, data, len);
	cfs_ms_view_leave(s->t);
	spend(s, 1);
	cfs_key_u64(&k, CFS_KEY_INLINE, to->ino);
	if (rc)
		return rc;
	return S_ISLNK(from->mode) ? cfs_ms_db_put(s->t, &k, data, len) :
				     cfs_ms_inline_set(s->t, to, data, len);
}

/* From job.offset on. Leaves job.to set if some are left. */
static int copy_extents(struct step *s, const struct cfs_inode *from, struct cfs_inode *to)
{
	struct cfs_ext e[EXTENT_BATCH_FULL];
	bool more = from->n_extents;
	int rc = 0;

	while (!rc && more && s->left) {
		unsigned n;

		s->view.skips_left = CFS_VIEW_SKIPS;
		s->t->view = &s->view;
		rc = cfs_ms_ext_read(s->t, from, s->job.offset, from->size, e, EXTENT_BATCH, &n);
		cfs_ms_view_leave(s->t);
		for (unsigned i = 0; !rc && i < n; i++) {
			if (!(e[i].flags & CFS_EXT_UNWRITTEN))
				rc = cfs_ms_ext_insert(s->t, to, &e[i], true);
			s->job.offset = e[i].off + e[i].len;
		}
		more = n == EXTENT_BATCH || s->view.extents_end;
		s->job.offset = cfs_max(s->job.offset, s->view.extents_end);
		spend(s, s->view.extents_end ? s->left : n);
	}
	s->view.skips_left = UINT32_MAX;
	s->job.from = more ? from->ino : 0;
	s->job.to = more ? to->ino : 0;
	to->worn = 0;
	return rc;
}

/* The leader checks the directory limits, but does not know whose files the tree has. */
static int check_owner(struct step *s, const struct cfs_inode *in)
{
	const struct cfs_account account = { 0, in->volume, in->uid, in->gid };
	struct cfs_limit limits[2];
	unsigned n = 0;
	int rc = s->owner_limits ? cfs_ms_totals_flush(s->t) : 0;

	if (!rc && s->owner_limits)
		rc = cfs_ms_limits(s->t, &account, limits, CFS_ARRAY_SIZE(limits), &n);
	for (const struct cfs_limit *l = limits; !rc && l < limits + n; l++)
		if ((l->usage.limit_bytes && l->usage.bytes > l->usage.limit_bytes) ||
		    (l->usage.limit_inodes && l->usage.inodes > l->usage.limit_inodes))
			rc = EDQUOT;
	return rc;
}

/* Nobody but the job should know the copy. One that changed it has guessed its number. */
static int resume_file(struct step *s)
{
	struct cfs_inode from, to;
	int rc = source_get(s, s->job.from, &from);

	if (!rc)
		rc = cfs_ms_inode_get(s->t, s->job.to, &to);
	if (rc || to.change != 1)
		return rc ? rc : ESTALE;
	s->job.bytes -= to.alloc;
	rc = copy_extents(s, &from, &to);
	s->job.bytes += to.alloc;
	if (!rc)
		rc = cfs_ms_inode_put(s->t, &to);
	return rc ? cfs_ms_required(rc) : check_owner(s, &to);
}

/* ---- inodes and entries ---- */

static struct cfs_inode blank_copy(const struct step *s, const struct cfs_inode *from,
				   const struct cfs_inode *dir)
{
	const struct cfs_meta_caller *caller = &s->caller;
	struct cfs_inode to = {
		.gen = s->t->index,
		.size = S_ISDIR(from->mode) ? 0 : from->size,
		.change = 1,
		.parent = dir->ino,
		.atime = from->atime,
		.mtime = from->mtime,
		.ctime = s->t->now,
		.btime = s->t->now,
		.mode = from->mode,
		.nlink = S_ISDIR(from->mode) ? 2 : 1,
		.uid = caller->privileged ? from->uid : caller->uid,
		.gid = caller->privileged || cfs_ms_in_group(caller, from->gid) ? from->gid :
										  s->default_gid,
		.rdev = from->rdev,
		.flags = from->flags & COPIED_FLAGS,
		.volume = dir->volume,
	};

	if (to.uid != from->uid || to.gid != from->gid)
		to.mode &= ~(uint32_t)(S_ISUID | S_ISGID);
	return to;
}

static int copy_inode(struct step *s, const struct cfs_inode *from, const struct cfs_inode *dir,
		      struct cfs_inode *to)
{
	struct cfs_tx *t = s->t;
	int rc;

	*to = blank_copy(s, from, dir);
	rc = cfs_ms_inode_new_ino(t, &to->ino);
	if (rc)
		return rc;
	to->map = to->ino;
	t->m->st.inodes++;
	t->m->st.dirs += S_ISDIR(to->mode);
	s->job.offset = 0;
	if (s->job.own_epoch && S_ISREG(from->mode))
		rc = cfs_ms_atime_read(t, from->ino);
	if (!rc)
		rc = copy_xattrs(s, from, to);
	if (!rc)
		rc = copy_inline(s, from, to);
	if (!rc)
		rc = copy_extents(s, from, to);
	if (!rc)
		rc = cfs_ms_inode_put(t, to);
	if (!rc && S_ISDIR(from->mode) && from->size)
		rc = cfs_ms_put_pair(t, CFS_KEY_JOB_DIR, s->id, from->ino,
				     &(struct cfs_job_dir){ .to = to->ino },
				     sizeof(struct cfs_job_dir), NULL);
	else if (!rc && !S_ISDIR(from->mode) && from->nlink > 1)
		rc = cfs_ms_put_pair(t, CFS_KEY_JOB_LINK, s->id, from->ino, &to->ino,
				     sizeof(to->ino), NULL);
	s->job.inodes++;
	s->job.bytes += to->alloc;
	return cfs_ms_required(rc);
}

/* ENOENT: the file has not been copied under another name. */
static int copy_link(struct step *s, const struct cfs_inode *from, uint64_t dir,
		     struct cfs_inode *to)
{
	struct cfs_key k;
	uint64_t ino;
	int rc;

	if (S_ISDIR(from->mode) || from->nlink == 1)
		return ENOENT;
	cfs_key_u64x2(&k, CFS_KEY_JOB_LINK, s->id, from->ino);
	rc = cfs_ms_words_at(s->t, &k, &ino, sizeof(ino), NULL);
	if (rc)
		return rc;
	rc = cfs_ms_inode_get(s->t, ino, to);
	if (rc || !to->nlink)
		return rc < 0 ? rc : ESTALE;
	return cfs_ms_link_more(s->t, to, dir);
}

/* Adds s->name to @dir, which the caller writes. */
static int copy_entry(struct step *s, uint64_t ino, struct cfs_inode *dir)
{
	struct cfs_inode from, to;
	struct cfs_dent d;
	int rc = cfs_ms_dent_find(s->t, dir->ino, s->name.bytes, s->name.len, &d);

	s->dir = dir->ino;
	spend(s, 1);
	if (rc != ENOENT || !d.cookie)
		return rc < 0 ? rc : EEXIST;
	rc = source_get(s, ino, &from);
	if (rc)
		return rc;
	rc = copy_link(s, &from, dir->ino, &to);
	if (rc == ENOENT)
		rc = copy_inode(s, &from, dir, &to);
	if (rc)
		return rc;
	d.ino = to.ino;
	d.mode = to.mode;
	dir->size++;
	dir->nlink += S_ISDIR(to.mode);
	rc = cfs_ms_dent_put(s->t, dir->ino, &d, s->name.bytes, s->name.len);
	return rc ? rc : check_owner(s, &to);
}

/* ENOENT: the directory ends. CFS_META_MORE: only the cookie has advanced. */
static int next_entry(struct step *s, uint64_t dir, uint64_t *cookie, uint64_t *ret_ino)
{
	struct cfs_dent_view e;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_DENTRY, dir, *cookie);
	s->view.skips_left = s->left;
	s->t->view = &s->view;
	rc = cfs_ms_db_seek(s->t, &k, CFS_KEY_ID_LEN, &key, &v);
	cfs_ms_view_leave(s->t);
	s->left = s->view.skips_left;
	s->view.skips_left = UINT32_MAX;
	if (!rc || rc == CFS_META_MORE)
		*cookie = cfs_key_get_u64(s->view.at.b, CFS_KEY_ID_LEN) + 1;
	if (!rc)
		rc = cfs_ms_dent_decode(&key, &v, &e);
	if (rc)
		return rc;
	*ret_ino = e.d.ino;
	cfs_ms_tail_set(&s->name, e.name, e.name_len);
	return 0;
}

static int dir_get(struct step *s, uint64_t ino, struct cfs_inode *ret_dir)
{
	const int rc = cfs_ms_inode_get(s->t, ino, ret_dir);

	return rc < 0 ? rc : rc || !ret_dir->nlink ? ESTALE : 0;
}

static int copy_dir(struct step *s, uint64_t from, struct cfs_job_dir todo)
{
	struct cfs_inode dir;
	bool ended = false;
	int put_rc, rc = dir_get(s, todo.to, &dir);
	uint64_t ino = 0;

	if (rc)
		return rc;
	while (!rc && s->left && !s->job.to) {
		rc = next_entry(s, from, &todo.cookie, &ino);
		ended = rc == ENOENT;
		if (!rc)
			rc = copy_entry(s, ino, &dir);
	}
	spend(s, 1);
	put_rc = rc < 0 ? rc : cfs_ms_inode_put(s->t, &dir);
	if (put_rc || ended)
		return put_rc ? put_rc : cfs_ms_del_pair(s->t, CFS_KEY_JOB_DIR, s->id, from);
	if (rc && rc != CFS_META_MORE)
		return rc;
	return cfs_ms_put_pair(s->t, CFS_KEY_JOB_DIR, s->id, from, &todo, sizeof(todo), NULL);
}

static int copy_top(struct step *s, struct cfs_inode *container)
{
	int put_rc, rc;

	cfs_ms_tail_set(&s->name, CFS_CLONE_TOP, sizeof(CFS_CLONE_TOP) - 1);
	rc = copy_entry(s, s->job.from, container);
	put_rc = rc < 0 ? rc : cfs_ms_inode_put(s->t, container);
	return put_rc ? put_rc : rc;
}

static int copy_some(struct step *s, bool *ret_done)
{
	struct cfs_inode container, parent = { .mode = 0 };
	struct cfs_volume volume;
	int rc = cfs_ms_view_open(s->t, s->job.epoch, &s->view);

	if (rc)
		return rc < 0 ? rc : ESTALE;
	rc = dir_get(s, s->id, &container);
	if (!rc)
		rc = cfs_ms_optional(cfs_ms_volume_get(s->t, container.volume, &volume));
	s->owner_limits = !rc && volume.owner_limits;
	if (!rc) /* it may have been removed */
		rc = cfs_ms_optional(cfs_ms_inode_get(s->t, container.home, &parent));
	s->default_gid = parent.mode & S_ISGID ? parent.gid : s->caller.gid;
	if (!rc && !s->job.inodes)
		rc = copy_top(s, &container);
	while (!rc && s->left) {
		struct cfs_job_dir todo;
		uint64_t dir = 0;
		MDB_val v;

		if (s->job.to) {
			rc = resume_file(s);
			continue;
		}
		rc = cfs_ms_next_pair(s->t, CFS_KEY_JOB_DIR, s->id, &dir, &v);
		*ret_done = rc == ENOENT;
		if (*ret_done)
			return 0;
		if (!rc)
			rc = cfs_ms_words_decode(&v, &todo, sizeof(todo), NULL);
		if (!rc)
			rc = copy_dir(s, dir, todo);
	}
	return rc;
}

int cfs_ms_clone_step(struct cfs_tx *t, uint64_t id)
{
	struct step s = { .t = t, .id = id, .dir = id, .left = cfs_ms_step_items(t) };
	int rc = cfs_ms_job_get(t, id, &s.job, &s.groups);
	bool done = false;

	if (rc || s.job.state != CFS_CLONE_COPYING)
		return rc ? rc : EINVAL;
	s.caller =
		(struct cfs_meta_caller){ .uid = (uint32_t)s.job.uid,
					  .gid = (uint32_t)s.job.gid,
					  .privileged = s.job.privileged,
					  .groups = (const uint8_t *)s.groups.bytes,
					  .n_groups = s.groups.len / (uint32_t)sizeof(cfs_le32) };
	rc = copy_some(&s, &done);
	if (rc <= 0 && !done)
		return rc ? rc : cfs_ms_job_put(t, id, &s.job, &s.groups);
	s.job.status = (uint64_t)rc;
	s.job.to = s.dir;
	return cfs_ms_clone_enter(t, id, &s.job, rc ? CFS_CLONE_FAILED : CFS_CLONE_COPIED,
				  rc && s.dir != id ? &s.name : NULL);
}
