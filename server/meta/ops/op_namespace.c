/* SPDX-License-Identifier: MIT */
/*
 * op_namespace.c - MKNODE, LINK, UNLINK and RENAME as POSIX and Linux have them. Permissions, the
 * sticky bit and read-only mounts are the client kernel's (default_permissions). Each function
 * checks first, then writes.
 */
#include "server/meta/junction/junction_i.h"
#include "server/meta/marks.h"

#include <claudefs/wire_trash.h>
#include <linux/fs.h>

/* a directory that names can be put into or taken from */
static int dir_get(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_dir)
{
	int rc = cfs_ms_inode_get(t, ino, ret_dir);

	if (rc)
		return rc;
	if (!S_ISDIR(ret_dir->mode))
		return ENOTDIR;
	if (t->in_job)
		return 0;
	return ret_dir->nlink && !(ret_dir->flags & CFS_IF_CONTAINER) ? cfs_ms_inode_may_write(t, ret_dir) : ENOENT;
}

/* an inode that a name leads to: it must exist */
static int target_get(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_in)
{
	int rc = cfs_ms_inode_get(t, ino, ret_in);

	return rc == ENOENT ? -EUCLEAN : rc;
}

/* The same for the entry `name`, which in a replica's top may change if it is a volume. */
static int dir_get_for(struct cfs_tx *t, uint64_t ino, const char *name, uint32_t len, bool as_agent,
		       struct cfs_inode *ret_dir)
{
	struct cfs_inode in;
	struct cfs_dent d;
	int rc = dir_get(t, ino, ret_dir);

	if (rc != EROFS || cfs_ino_is_view(ino))
		return rc;
	rc = cfs_ms_dent_find(t, ino, name, len, &d);
	if (!rc)
		rc = target_get(t, d.ino, &in);
	if (rc || !(in.flags & (CFS_IF_VOLUME | CFS_IF_JUNCTION)))
		return rc < 0 ? rc : EROFS;
	return cfs_ms_may_arrange(t, ret_dir, as_agent);
}

/* dir: the directory that got the name, or NULL */
static void make_reply(struct cfs_tx *t, const struct cfs_inode *in, const struct cfs_inode *dir)
{
	struct cfs_make_rep rep = { .entry.valid = 0 };

	cfs_ms_reply_attr(t, in, &rep.entry.attr);
	if (dir)
		cfs_ms_reply_attr(t, dir, &rep.dirattr);
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
}

/* ---- MKNODE --------------------------------------------------------------------- */
/*
 * The mode of a new inode: S_ISGID directories pass their group on; a default ACL takes the place
 * of the umask (posix_acl_create). *ret_acl_len: bytes of access ACL to be stored, in
 * m->xattr_buf; *ret_default_len: of the default ACL that a subdirectory inherits, to be read
 * again.
 */
int cfs_ms_inherit(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in,
		   uint32_t umask_bits, size_t *ret_acl_len, size_t *ret_default_len)
{
	MDB_val v;
	int rc = ENOENT;

	*ret_acl_len = *ret_default_len = 0;
	if (dir->mode & S_ISGID) {
		in->gid = dir->gid;
		if (S_ISDIR(in->mode))
			in->mode |= S_ISGID;
	}
	if (S_ISLNK(in->mode))
		return 0;
	if (dir->flags & CFS_IF_ACL)
		rc = cfs_ms_xattr_get(t, dir->ino, CFS_XATTR_ACL_DEFAULT, &v);
	if (rc == ENOENT) {
		in->mode &= ~(umask_bits & 0777);
		return 0;
	}
	if (rc)
		return rc;
	if (v.mv_size > sizeof(t->m->xattr_buf) || cfs_ms_acl_check(v.mv_data, v.mv_size))
		return -EUCLEAN;
	memcpy(t->m->xattr_buf, v.mv_data, v.mv_size);
	if (!cfs_ms_acl_create(t->m->xattr_buf, v.mv_size, &in->mode))
		*ret_acl_len = v.mv_size;
	if (S_ISDIR(in->mode))
		*ret_default_len = v.mv_size;
	return 0;
}

static int store_acls(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in,
		      size_t acl_len, size_t default_len)
{
	MDB_val v;
	int rc = 0;

	if (acl_len)
		rc = cfs_ms_xattr_put(t, in, CFS_XATTR_ACL_ACCESS, sizeof(CFS_XATTR_ACL_ACCESS) - 1,
				      t->m->xattr_buf, acl_len);
	if (rc || !default_len)
		return rc;
	rc = cfs_ms_xattr_get(t, dir->ino, CFS_XATTR_ACL_DEFAULT, &v);
	if (rc)
		return rc == ENOENT ? -EUCLEAN : rc;
	memcpy(t->m->xattr_buf, v.mv_data, default_len);
	return cfs_ms_xattr_put(t, in, CFS_XATTR_ACL_DEFAULT, sizeof(CFS_XATTR_ACL_DEFAULT) - 1,
				t->m->xattr_buf, default_len);
}

/* a new inode in `dir`, or of nowhere; the caller has filled in what is its own */
static int add_inode(struct cfs_tx *t, const struct cfs_inode *dir, struct cfs_inode *in, uint32_t umask_bits)
{
	struct cfs_dir_settings settings = { 0 };
	size_t acl_len, default_len;
	bool takes_defaults;
	int rc;

	in->ino = t->new_ino;
	in->gen = t->new_ino ? t->new_gen : t->index;
	in->change = 1;
	in->volume = dir->volume;
	in->home = dir->ino;
	if (S_ISREG(in->mode) && t->version >= CFS_LOG_VERSION_SPACE)
		in->flags |= CFS_IF_BLOCKS;
	if (S_ISREG(in->mode) || S_ISDIR(in->mode))
		in->flags |= dir->flags & CFS_IF_INHERITED;
	in->atime = in->mtime = in->ctime = in->btime = t->now;
	rc = cfs_ms_inherit(t, dir, in, umask_bits, &acl_len, &default_len);
	if (!rc && S_ISDIR(in->mode))
		rc = cfs_ms_classify_subdir(t, dir, in);
	if (!rc && !in->ino)
		rc = cfs_ms_inode_new_ino(t, &in->ino);
	takes_defaults = in->flags & CFS_IF_VOLUME || (S_ISDIR(in->mode) && dir->flags & CFS_IF_AUTO_VOLUMES && !t->remote_root);
	if (!rc && takes_defaults)
		rc = cfs_ms_settings_get(t, dir->ino, &settings);
	if (!rc && in->flags & CFS_IF_VOLUME)
		rc = cfs_ms_volume_nest(t, dir, in);
	if (rc)
		return rc;
	in->map = in->ino;
	rc = store_acls(t, dir, in, acl_len, default_len);
	if (!rc)
		rc = cfs_ms_inode_put(t, in);
	if (!rc && takes_defaults)
		rc = cfs_ms_volume_made(t, in, &settings);
	if (!rc) {
		t->m->st.inodes++;
		t->m->st.dirs += S_ISDIR(in->mode);
	}
	return rc;
}

/* does what is asked for make sense by itself? */
static int mknode_check(const struct cfs_mknode_req *req, const char *name, const char *target,
			uint32_t mode)
{
	uint32_t flags = cfs_le32_to_cpu(req->flags), target_len = cfs_le32_to_cpu(req->target_len);

	if (flags & ~(CFS_MK_LEASE | CFS_MK_TMPFILE))
		return EINVAL;
	switch (mode & S_IFMT) {
	case S_IFREG:
	case S_IFDIR:
	case S_IFLNK:
	case S_IFIFO:
	case S_IFSOCK:
	case S_IFCHR:
	case S_IFBLK:
		break;
	default:
		return EINVAL;
	}
	if (S_ISLNK(mode)) {
		if (target_len > CFS_SYMLINK_MAX)
			return ENAMETOOLONG;
		if (!target_len || memchr(target, 0, target_len))
			return EINVAL;
	} else if (target_len) {
		return EINVAL;
	}
	if (flags & CFS_MK_TMPFILE)
		return S_ISREG(mode) && !req->name_len ? 0 : EINVAL;
	return cfs_ms_dent_name_check(name, cfs_le32_to_cpu(req->name_len));
}

int cfs_ms_op_mknode(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_mknode_req req;
	const char *name, *target;
	struct cfs_inode dir, in;
	struct cfs_dent d = { 0 };
	uint32_t mode;
	struct cfs_key k;
	bool tmp;
	int rc;

	rc = cfs_ms_req_mknode(body, len, &req, &name, &target);
	if (rc)
		return rc;
	mode = cfs_le32_to_cpu(req.mode) & (S_IFMT | 07777);
	if (!(mode & S_IFMT))
		mode |= S_IFREG;
	rc = mknode_check(&req, name, target, mode);
	if (!rc && cfs_ino_slot(cfs_le64_to_cpu(req.dir)) == CFS_SLOT_SNAPDIR)
		return cfs_ms_snapdir_mkdir(t, &req, name);
	if (!rc)
		rc = dir_get(t, cfs_le64_to_cpu(req.dir), &dir);
	if (rc == EROFS && t->makes_volume)
		rc = cfs_ms_may_arrange(t, &dir, false);
	if (rc)
		return rc;
	tmp = cfs_le32_to_cpu(req.flags) & CFS_MK_TMPFILE;
	if (!tmp) {
		rc = cfs_ms_dent_find(t, dir.ino, name, cfs_le32_to_cpu(req.name_len), &d);
		if (rc != ENOENT)
			return rc ? rc : EEXIST;
		if (!d.cookie)
			return ENOSPC;
	}
	in = (struct cfs_inode){
		.parent = tmp ? 0 : dir.ino,
		.mode = S_ISLNK(mode) ? S_IFLNK | 0777 : mode,
		.nlink = tmp ? 0 : S_ISDIR(mode) ? 2 : 1,
		.uid = cfs_le32_to_cpu(req.cred.uid), .gid = cfs_le32_to_cpu(req.cred.gid),
		.rdev = S_ISCHR(mode) || S_ISBLK(mode) ? cfs_le32_to_cpu(req.rdev) : 0,
		.size = S_ISLNK(mode) ? cfs_le32_to_cpu(req.target_len) : 0,
	};
	rc = add_inode(t, &dir, &in, cfs_le32_to_cpu(req.cred.umask));
	if (!rc && S_ISLNK(mode)) {
		cfs_key_u64(&k, CFS_KEY_INLINE, in.ino);
		rc = cfs_ms_vol_put(t, in.volume, &k, target, in.size);
	}
	if (!rc && S_ISREG(mode) && cfs_le32_to_cpu(req.flags) & CFS_MK_LEASE)
		rc = cfs_ms_mark(t, t->session, in.ino, CFS_MARK_LEASE);
	if (rc)
		return rc;
	if (tmp) {
		t->m->st.orphans++;
		rc = cfs_ms_inode_hold(t, in.ino, t->session);
	} else {
		d.ino = in.ino;
		d.mode = mode;
		rc = cfs_ms_dent_put(t, dir.ino, &d, name, cfs_le32_to_cpu(req.name_len));
		dir.size++;
		dir.nlink += S_ISDIR(mode);
		cfs_ms_inode_touch_data(t, &dir);
		if (!rc)
			rc = cfs_ms_inode_put(t, &dir);
	}
	make_reply(t, &in, tmp ? NULL : &dir);
	return rc;
}

/* ---- LINK ----------------------------------------------------------------------- */
int cfs_ms_op_link(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_link_req req;
	struct cfs_inode dir, in;
	struct cfs_dent d;
	const char *name;
	uint32_t name_len;
	int rc;

	rc = cfs_ms_req_link(body, len, &req, &name);
	if (rc)
		return rc;
	name_len = cfs_le32_to_cpu(req.name_len);
	rc = cfs_ms_dent_name_check(name, name_len);
	if (!rc)
		rc = cfs_ms_inode_get(t, cfs_le64_to_cpu(req.ino), &in);
	if (!rc)
		rc = dir_get(t, cfs_le64_to_cpu(req.dir), &dir);
	if (rc)
		return rc;
	rc = cfs_ms_dent_find(t, dir.ino, name, name_len, &d);
	if (rc != ENOENT)
		return rc ? rc : EEXIST;
	if (S_ISDIR(in.mode) || cfs_ms_inode_may_change(&in))
		return EPERM;
	if (in.flags & CFS_IF_TRASHED)	/* it belongs to its trash entry, although it is still open */
		return ENOENT;
	if (in.nlink >= CFS_LINK_MAX)
		return EMLINK;
	if (!d.cookie)
		return ENOSPC;
	/* a conversion passes over files without a name, and snapshots of their old volume may need them */
	if (!in.nlink && in.volume && dir.volume && in.volume != dir.volume)
		return EXDEV;
	rc = cfs_ms_may_cross(t, in.home, dir.ino, !in.nlink);
	if (rc)
		return rc;

	d.ino = in.ino;
	d.mode = in.mode;
	rc = cfs_ms_dent_put(t, dir.ino, &d, name, name_len);
	if (!rc && !in.nlink)	/* an O_TMPFILE gets its name */
		rc = cfs_ms_inode_unorphan(t, in.ino);
	if (!rc)
		rc = cfs_ms_link_more(t, &in, dir.ino);
	dir.size++;
	cfs_ms_inode_touch_data(t, &dir);
	if (!rc)
		rc = cfs_ms_inode_put(t, &dir);
	make_reply(t, &in, &dir);
	return rc;
}

/* ---- UNLINK and rmdir ----------------------------------------------------------- */
/*
 * `in` loses the name that was in `dir`: link counts and times of both. *ret_mine: it is an
 * orphan of this session. Writes `in`, not `dir`.
 */
static int lose_name(struct cfs_tx *t, struct cfs_inode *dir, struct cfs_inode *in, const char *name, uint32_t len,
		     bool *ret_mine)
{
	int rc = cfs_ms_link_del(t, in, dir->ino);

	*ret_mine = false;
	if (!rc && S_ISDIR(in->mode))
		rc = cfs_ms_dir_removed(t, in);
	if (!rc)
		rc = cfs_ms_trash_add(t, dir, in, name, len);
	if (rc)
		return rc;
	if (S_ISDIR(in->mode)) {
		in->nlink = 0;
		dir->nlink--;
	} else {
		in->nlink--;
	}
	cfs_ms_inode_touch(t, in);
	if (!in->nlink)
		return cfs_ms_inode_unlinked(t, in, ret_mine);
	return cfs_ms_inode_put(t, in);
}

int cfs_ms_op_unlink(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_unlink_rep rep = { .valid = 0 };
	struct cfs_unlink_req req;
	struct cfs_inode dir, in;
	struct cfs_dent d;
	const char *name;
	bool mine;
	int rc;

	rc = cfs_ms_req_unlink(body, len, &req, &name);
	if (!rc)
		rc = cfs_ms_dent_name_check(name, cfs_le32_to_cpu(req.name_len));
	if (!rc && cfs_ino_slot(cfs_le64_to_cpu(req.dir)) == CFS_SLOT_SNAPDIR)
		return cfs_ms_snapdir_rmdir(t, &req, name);
	if (!rc)
		rc = dir_get_for(t, cfs_le64_to_cpu(req.dir), name, cfs_le32_to_cpu(req.name_len), false, &dir);
	if (!rc)
		rc = cfs_ms_dent_find(t, dir.ino, name, cfs_le32_to_cpu(req.name_len), &d);
	if (!rc)
		rc = target_get(t, d.ino, &in);
	if (!rc && in.flags & CFS_IF_JUNCTION)	/* no check below refuses what this leaves */
		rc = req.rmdir ? cfs_ms_junction_drop(t, &in) : EISDIR;
	if (!rc && !t->in_job)
		rc = cfs_ms_inode_may_change(&in);
	if (rc)
		return rc;
	if (!req.rmdir && S_ISDIR(in.mode))
		return EISDIR;
	if (req.rmdir && !S_ISDIR(in.mode))
		return ENOTDIR;
	if (S_ISDIR(in.mode) && in.size)
		return ENOTEMPTY;
	rc = cfs_ms_may_rmdir(t, &in);
	if (rc)
		return rc;

	rc = cfs_ms_dent_del(t, dir.ino, d.cookie);
	t->removal = cfs_le16_to_cpu(req.removal);
	t->is_transient = req.hint_open & CFS_UNLINK_TRANSIENT && t->m->st.level >= CFS_LEVEL_6;
	if (!rc)
		rc = lose_name(t, &dir, &in, name, cfs_le32_to_cpu(req.name_len), &mine);
	t->removal = 0;
	t->is_transient = false;
	if (rc)
		return rc;
	dir.size--;
	cfs_ms_inode_touch_data(t, &dir);
	rc = cfs_ms_inode_put(t, &dir);
	cfs_ms_inode_attr(&in, &rep.attr);
	cfs_ms_reply_attr(t, &dir, &rep.dirattr);
	rep.orphan = cfs_cpu_to_le32(mine);
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
	return rc;
}

/* ---- RENAME --------------------------------------------------------------------- */
struct rename {
	uint32_t flags;
	struct cfs_inode od, nd_, *nd;	/* nd is &od when both directories are one */
	struct cfs_inode a, b;		/* what moves; what new name has now (b.ino 0: nothing) */
	struct cfs_dent da, db;
	struct cfs_cred who;		/* asks */
};

/* is `dir` the directory `top`, or below it? 0, EINVAL: it is */
static int below(struct cfs_tx *t, uint64_t dir, uint64_t top)
{
	struct cfs_inode in;
	int rc;

	/* ends: no path is longer than there are directories */
	for (uint64_t left = t->m->st.dirs + 1; left; left--) {
		if (dir == top)
			return EINVAL;
		if (dir == CFS_INO_ROOT)
			return 0;
		rc = target_get(t, dir, &in);
		if (rc || cfs_ms_is_anchored(&in))
			return rc;
		dir = in.parent;
	}
	return -EUCLEAN;
}

/* Below level 5, a junction can only get another name in its directory. With EXDEV, mv(1) copies for the other cases. */
static int check_junctions(struct cfs_tx *t, const struct rename *r, const char *name, uint32_t len)
{
	struct cfs_junction_place place;
	int rc;

	if (t->m->st.level >= CFS_LEVEL_5)
		return cfs_ms_junction_error(&r->b) == EREMOTE && !(r->flags & RENAME_EXCHANGE) &&
				       r->b.size != t->remote_root ?
			       EXDEV :
			       0;
	if (cfs_ms_level_3(t) && (r->a.flags | r->b.flags) & CFS_IF_JUNCTION) {
		if (r->nd != &r->od || r->b.flags & CFS_IF_JUNCTION || r->flags & ~(uint32_t)RENAME_NOREPLACE)
			return EXDEV;
		rc = cfs_ms_unless_moving(t, r->od.volume, EBUSY); /* no audit would correct the anchor */
		return rc ? rc : cfs_ms_place_of(t, r->od.ino, name, len, &place);
	}
	rc = cfs_ms_without_junctions(t, &r->a);
	if (!rc && (r->flags & RENAME_EXCHANGE || r->b.flags & CFS_IF_JUNCTION))
		rc = cfs_ms_without_junctions(t, &r->b);
	return rc;
}

static int rename_check(struct cfs_tx *t, struct rename *r, const char *new_name, uint32_t new_len)
{
	bool exchange = r->flags & RENAME_EXCHANGE, a_dir = S_ISDIR(r->a.mode),
	     b_dir = S_ISDIR(r->b.mode);
	int rc = 0;

	if (!r->b.ino) {
		if (exchange)
			return ENOENT;
		if (!r->db.cookie)
			return ENOSPC;
	} else if (r->flags & RENAME_NOREPLACE) {
		return EEXIST;
	}
	if (r->b.ino == r->a.ino)
		return 0;
	rc = check_junctions(t, r, new_name, new_len);
	if (rc)
		return rc;
	if ((!(r->a.flags & CFS_IF_JUNCTION) && cfs_ms_inode_may_change(&r->a)) ||
	    (!(r->b.flags & CFS_IF_JUNCTION) && cfs_ms_inode_may_change(&r->b)))
		return EPERM;
	if (a_dir && r->nd->ino != r->od.ino)
		rc = below(t, r->nd->ino, r->a.ino);
	else if (a_dir && r->nd->ino == r->a.ino)
		rc = EINVAL;
	if (!rc && exchange && b_dir && r->nd->ino != r->od.ino)
		rc = below(t, r->od.ino, r->b.ino);
	if (!rc)
		rc = cfs_ms_may_cross(t, r->od.ino, r->nd->ino, !a_dir && r->a.nlink == 1);
	if (!rc && exchange)
		rc = cfs_ms_may_cross(t, r->nd->ino, r->od.ino, !b_dir && r->b.nlink == 1);
	if (!rc && r->nd != &r->od && (r->a.flags | (exchange ? r->b.flags : 0)) & (CFS_IF_VOLUME | CFS_IF_JUNCTION))
		rc = cfs_ms_unmirrored(t, r->od.volume, EXDEV); /* a member stays in its top */
	if (!rc && r->nd != &r->od)
		rc = cfs_ms_may_adopt(t, r->nd, &r->a);
	if (!rc && r->nd != &r->od && exchange)
		rc = cfs_ms_may_adopt(t, &r->od, &r->b);
	if (rc || !r->b.ino || exchange)
		return rc;
	if (a_dir && !b_dir)
		return ENOTDIR;
	if (!a_dir && b_dir)
		return EISDIR;
	if (r->b.flags & CFS_IF_JUNCTION) /* its volume has been sealed */
		return 0;
	return b_dir && r->b.size ? ENOTEMPTY : cfs_ms_may_rmdir(t, &r->b);
}

/* `in` is in `to` now, and no longer in `from` */
static int moved(struct cfs_tx *t, struct cfs_inode *in, struct cfs_inode *from,
		 struct cfs_inode *to)
{
	const int rc = cfs_ms_link_del(t, in, from->ino);

	if (S_ISDIR(in->mode)) {
		from->nlink--;
		to->nlink++;
		in->parent = to->ino;
	} else if (in->nlink == 1) {
		in->parent = to->ino;
	}
	cfs_ms_inode_touch(t, in);
	return rc ? rc : cfs_ms_link_add(t, in, to->ino);
}

/* RENAME_WHITEOUT leaves a character device 0:0 under the old name: what overlay file systems take for "removed" */
static int whiteout(struct cfs_tx *t, struct rename *r, const char *name, uint32_t len)
{
	struct cfs_inode in = {
		.parent = r->od.ino, .mode = S_IFCHR, .nlink = 1,
		.uid = cfs_le32_to_cpu(r->who.uid), .gid = cfs_le32_to_cpu(r->who.gid),
	};
	struct cfs_dent d = { .cookie = r->da.cookie, .mode = S_IFCHR };
	int rc = add_inode(t, &r->od, &in, cfs_le32_to_cpu(r->who.umask));

	if (rc)
		return rc;
	d.ino = in.ino;
	r->od.size++;
	return cfs_ms_dent_put(t, r->od.ino, &d, name, len);
}

static int rename_write(struct cfs_tx *t, struct rename *r, const char *new_name, uint32_t new_len,
			const char *old_name, uint32_t old_len, bool *ret_mine)
{
	struct cfs_dent d;
	int rc;

	if (r->flags & RENAME_EXCHANGE) {
		d = (struct cfs_dent){ r->da.cookie, r->b.ino, r->b.mode };
		rc = cfs_ms_dent_put(t, r->od.ino, &d, old_name, old_len);
		if (!rc)
			rc = moved(t, &r->b, r->nd, &r->od);
		if (!rc)
			rc = cfs_ms_inode_put(t, &r->b);
	} else {
		rc = cfs_ms_dent_del(t, r->od.ino, r->da.cookie);
		r->od.size--;
		if (!rc && r->flags & RENAME_WHITEOUT)
			rc = whiteout(t, r, old_name, old_len);
		t->replaces = true;
		if (!rc && r->b.flags & CFS_IF_JUNCTION)
			rc = cfs_ms_junction_drop(t, &r->b);
		if (r->b.ino && !rc)
			rc = lose_name(t, r->nd, &r->b, new_name, new_len, ret_mine);
		else
			r->nd->size++;
		t->replaces = false;
	}
	if (rc)
		return rc;
	d = (struct cfs_dent){ r->db.cookie, r->a.ino, r->a.mode };
	rc = cfs_ms_dent_put(t, r->nd->ino, &d, new_name, new_len);
	if (!rc)
		rc = moved(t, &r->a, &r->od, r->nd);
	cfs_ms_inode_touch_data(t, &r->od);
	if (r->nd != &r->od)
		cfs_ms_inode_touch_data(t, r->nd);
	if (!rc)
		rc = cfs_ms_inode_put(t, &r->a);
	if (!rc)
		rc = cfs_ms_inode_put(t, &r->od);
	if (!rc && r->nd != &r->od)
		rc = cfs_ms_inode_put(t, r->nd);
	return rc;
}

/* As rename_write(), for directories that may be or contain junctions. */
static int rename_in_transit(struct cfs_tx *t, struct rename *r, const char *new_name, uint32_t new_len,
			     const char *old_name, uint32_t old_len, bool *ret_mine)
{
	const bool exchange = r->flags & RENAME_EXCHANGE;
	int rc = cfs_ms_transit_allows(t, &r->a, r->nd->ino, new_name, new_len);

	if (!rc && exchange)
		rc = cfs_ms_transit_allows(t, &r->b, r->od.ino, old_name, old_len);
	if (!rc)
		rc = rename_write(t, r, new_name, new_len, old_name, old_len, ret_mine);
	if (!rc)
		rc = cfs_ms_transit_arrived(t, &r->a);
	return rc || !exchange ? rc : cfs_ms_transit_arrived(t, &r->b);
}

int cfs_ms_op_rename(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	struct cfs_rename_rep rep = { .valid = 0 };
	struct cfs_rename_req req;
	uint32_t old_len, new_len;
	const char *old, *new;
	bool mine = false;
	struct rename r = { .flags = 0 };
	int rc;

	rc = cfs_ms_req_rename(body, len, &req, &old, &new, &r.who);
	if (rc)
		return rc;
	old_len = cfs_le32_to_cpu(req.old_len);
	new_len = cfs_le32_to_cpu(req.new_len);
	r.flags = cfs_le32_to_cpu(req.flags);
	if (r.flags & ~(uint32_t)(RENAME_NOREPLACE | RENAME_EXCHANGE | RENAME_WHITEOUT) ||
	    (r.flags & RENAME_EXCHANGE && r.flags != RENAME_EXCHANGE))
		return EINVAL;
	rc = cfs_ms_dent_name_check(old, old_len);
	if (!rc)
		rc = cfs_ms_dent_name_check(new, new_len);
	if (!rc)
		rc = dir_get_for(t, cfs_le64_to_cpu(req.old_dir), old, old_len, true, &r.od);
	if (rc)
		return rc;
	r.nd = &r.od;
	if (req.new_dir != req.old_dir) {
		r.nd = &r.nd_;
		rc = dir_get(t, cfs_le64_to_cpu(req.new_dir), r.nd);
	}
	if (!rc)
		rc = cfs_ms_dent_find(t, r.od.ino, old, old_len, &r.da);
	if (!rc)
		rc = target_get(t, r.da.ino, &r.a);
	if (rc)
		return rc;
	rc = cfs_ms_dent_find(t, r.nd->ino, new, new_len, &r.db);
	if (!rc)
		rc = target_get(t, r.db.ino, &r.b);
	if (!rc || rc == ENOENT)
		rc = rename_check(t, &r, new, new_len);
	if (rc)
		return rc;

	if (r.a.ino == r.b.ino)		/* two names of one file: rename() does nothing */
		memset(&r.b, 0, sizeof(r.b));
	else if (t->m->st.level >= CFS_LEVEL_5)
		rc = rename_in_transit(t, &r, new, new_len, old, old_len, &mine);
	else
		rc = rename_write(t, &r, new, new_len, old, old_len, &mine);
	cfs_ms_reply_attr(t, &r.a, &rep.attr);
	if (r.b.ino)
		cfs_ms_inode_attr(&r.b, &rep.other);
	rep.orphan = cfs_cpu_to_le32(mine);
	memcpy(t->rep, &rep, sizeof(rep));
	t->rep_len = sizeof(rep);
	return rc;
}
