// SPDX-License-Identifier: MIT
/* receive_content.c - the records that create inodes, and set their attributes, xattrs and data. */
#include "server/meta/mirror/receive_i.h"

struct update {
	struct cfs_diff_inode head;
	uint64_t size;
	uint32_t mode, flags;
	const uint8_t *bytes;
	uint32_t len;
};

static bool is_valid(const struct update *u)
{
	const struct cfs_time *const times[] = { &u->head.atime, &u->head.mtime, &u->head.ctime,
						 &u->head.btime };

	for (size_t i = 0; i < CFS_ARRAY_SIZE(times); i++)
		if (cfs_le32_to_cpu(times[i]->nsec) >= CFS_NSEC_PER_SEC)
			return false;
	switch (u->mode & ~(uint32_t)ALLPERMS) {
	case S_IFREG:
		return u->size <= CFS_FILE_SIZE_MAX &&
		       u->len <= cfs_min(u->size, (uint64_t)CFS_INLINE_MAX);
	case S_IFLNK:
		return !(u->flags & CFS_DIFF_NEW) ||
		       (u->len && u->len <= CFS_SYMLINK_MAX && !memchr(u->bytes, 0, u->len));
	case S_IFDIR:
	case S_IFCHR:
	case S_IFBLK:
	case S_IFIFO:
	case S_IFSOCK:
		return !u->len;
	default:
		return false;
	}
}

static int decode(const struct cfs_receiver *r, struct update *u)
{
	struct cfs_purge_rec purged;
	bool is_new;
	int rc;

	if (r->value_len < sizeof(u->head))
		return EBADMSG;
	memcpy(&u->head, r->value, sizeof(u->head));
	u->size = cfs_le64_to_cpu(u->head.size);
	u->mode = cfs_le32_to_cpu(u->head.mode);
	u->flags = cfs_le32_to_cpu(u->head.flags);
	u->bytes = r->value + sizeof(u->head);
	u->len = r->value_len - (uint32_t)sizeof(u->head);
	is_new = u->flags & CFS_DIFF_NEW && r->id != CFS_MIRROR_ROOT_ID;
	if (!is_valid(u) || !r->id || is_new != !r->in.ino ||
	    (!is_new && (u->mode ^ r->in.mode) & S_IFMT))
		return EBADMSG;
	rc = cfs_ms_ext_dying(r->t, &r->in, &purged); /* only if the page names it twice */
	return rc ? cfs_ms_optional(rc) : EBADMSG;
}

static int create(struct cfs_receiver *r, const struct update *u)
{
	struct cfs_inode *in = &r->in;
	struct cfs_tx *t = r->t;
	struct cfs_key k;
	int rc;

	*in = (struct cfs_inode){ .gen = t->index,
				  .mode = u->mode,
				  .nlink = S_ISDIR(u->mode) ? 2 : 1,
				  .volume = r->end->root };
	rc = cfs_ms_inode_new_ino(t, &in->ino);
	if (rc)
		return rc;
	in->map = in->ino;
	in->flags = S_ISREG(u->mode) ? r->inherited | CFS_IF_BLOCKS :
		    S_ISDIR(u->mode) ? r->inherited :
				       0;
	t->m->st.inodes++;
	t->m->st.dirs += S_ISDIR(u->mode);
	if (S_ISLNK(u->mode)) {
		in->size = u->len;
		cfs_key_u64(&k, CFS_KEY_INLINE, in->ino);
		rc = cfs_ms_db_put(t, &k, u->bytes, u->len);
	}
	return rc ? rc : cfs_ms_origin_put(t, r->end, in->ino, r->id);
}

static void next_data_version(struct cfs_inode *in)
{
	in->change = (cfs_data_version(in->change) + 1) << CFS_DATA_VERSION_SHIFT;
}

/* What is left to PURGE lies beyond the new size, where the ranges that follow do not reach. */
static int resize(struct cfs_tx *t, struct cfs_inode *in, const struct update *u)
{
	const int rc =
		u->len || u->size < in->size ? cfs_ms_ext_truncate(t, in, u->len ? 0 : u->size) : 0;

	in->size = u->size;
	next_data_version(in);
	return rc ? rc : cfs_ms_inline_set(t, in, u->bytes, u->len);
}

static int clear_xattrs(struct cfs_tx *t, struct cfs_inode *in)
{
	in->n_xattrs = in->xattr_list_len = 0;
	in->flags &= ~(CFS_IF_XATTR | CFS_IF_ACL | CFS_IF_CAPS | CFS_IF_EXPORTED);
	return cfs_ms_xattr_del_all(t, in);
}

int cfs_receive_inode(struct cfs_receiver *r)
{
	struct cfs_inode *in = &r->in;
	const bool is_new = !in->ino;
	struct update u;
	int rc = decode(r, &u);

	if (!rc && is_new)
		rc = create(r, &u);
	if (!rc && u.flags & CFS_DIFF_XATTRS && in->n_xattrs)
		rc = clear_xattrs(r->t, in);
	if (!rc && u.flags & CFS_DIFF_DATA && S_ISREG(u.mode))
		rc = resize(r->t, in, &u);
	if (!rc)
		rc = cfs_receive_settings(r, cfs_le32_to_cpu(u.head.settings));
	if (!rc && r->end->m.work != CFS_MIRROR_REVERTING)
		rc = cfs_ms_inexact_set(r->t, r->end, in->ino, u.flags >> CFS_DIFF_OMISSIONS_SHIFT);
	if (rc)
		return rc;
	in->mode = u.mode;
	in->uid = cfs_le32_to_cpu(u.head.uid);
	in->gid = cfs_le32_to_cpu(u.head.gid);
	in->rdev = cfs_le32_to_cpu(u.head.rdev);
	in->atime = cfs_ts_get(&u.head.atime);
	in->mtime = cfs_ts_get(&u.head.mtime);
	in->ctime = cfs_ts_get(&u.head.ctime);
	in->btime = cfs_ts_get(&u.head.btime);
	in->flags = (in->flags & ~CFS_IF_IMMUTABLE) |
		    (u.flags & CFS_DIFF_IMMUTABLE ? CFS_IF_IMMUTABLE : 0);
	in->change++;
	return is_new ? cfs_receive_park(r, in) : cfs_ms_inode_put(r->t, in);
}

int cfs_receive_xattr(struct cfs_receiver *r)
{
	static const char acl[] = "system.";
	int rc = cfs_ms_xattr_name_check(r->name, r->name_len);

	if (!rc && r->name_len >= sizeof(acl) && !memcmp(r->name, acl, sizeof(acl) - 1))
		rc = cfs_ms_acl_check(r->value, r->value_len);
	if (rc || r->value_len > CFS_XATTR_SIZE_MAX ||
	    r->in.xattr_list_len + r->name_len + 1 > CFS_XATTR_LIST_MAX)
		return EBADMSG;
	r->in.change++;
	rc = cfs_ms_xattr_put(r->t, &r->in, r->name, r->name_len, r->value, r->value_len);
	return rc ? rc : cfs_ms_inode_put(r->t, &r->in);
}

int cfs_receive_range(struct cfs_receiver *r)
{
	const bool is_data = r->kind == CFS_DIFF_REC_DATA;
	const bool shares = r->end->m.work == CFS_MIRROR_REVERTING;
	struct cfs_inode *in = &r->in;
	struct cfs_ext e;
	int rc;

	if (r->value_len != sizeof(struct cfs_extent) || !S_ISREG(in->mode) || in->inline_len)
		return EBADMSG;
	cfs_ms_ext_load(&e, r->value);
	if (!e.len || e.len > CFS_OBJECT_MAX || e.off > in->size || e.len > in->size - e.off)
		return EBADMSG;
	if (is_data && (!cfs_ms_ext_is_written(&e) ||
			(!shares && cfs_le64_to_cpu(e.oid.owner) != r->t->session)))
		return EBADMSG;
	rc = cfs_ms_ext_cut(r->t, in, e.off, e.off + e.len);
	if (!rc && is_data)
		rc = cfs_ms_ext_insert(r->t, in, &e, shares);
	if (!rc)
		rc = cfs_ms_worn_note(r->t, in);
	next_data_version(in);
	r->end->m.round_bytes += is_data && !shares ? e.len : 0;
	return rc ? rc : cfs_ms_inode_put(r->t, in);
}
