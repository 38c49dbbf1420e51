/* SPDX-License-Identifier: MIT */
/*
 * xattr.c - extended attributes of an inode as keys, and the inode's summary of them. See
 * meta_i.h.
 */
#include "server/meta/volume/volume_i.h"

#include <claudefs/nfs_mark.h>
#include <stdio.h>

#define MARK_PREFIX_BYTES (sizeof(CFS_NFS_MARK_PREFIX) + 17)

/* the CFS_IF_ bit that says a name of this kind is there */
static uint32_t flag_of(const char *name, uint32_t len)
{
#define IS(s) (len == sizeof(s) - 1 && !memcmp(name, s, len))
	if (IS(CFS_XATTR_ACL_ACCESS) || IS(CFS_XATTR_ACL_DEFAULT))
		return CFS_IF_ACL;
	if (IS(CFS_XATTR_CAPS))
		return CFS_IF_CAPS;
#undef IS
	return 0;
}

static size_t mark_prefix(const struct cfs_inode *dir, char prefix[MARK_PREFIX_BYTES])
{
	return (size_t)snprintf(prefix, MARK_PREFIX_BYTES, CFS_NFS_MARK_FORMAT, dir->ino);
}

bool cfs_ms_is_nfs_mark(const struct cfs_inode *dir, const char *name, size_t name_len)
{
	char prefix[MARK_PREFIX_BYTES];
	const size_t len = S_ISDIR(dir->mode) ? mark_prefix(dir, prefix) : 0;

	return len && name_len >= len && !memcmp(name, prefix, len);
}

/* Each gateway has a mark of its own. */
static int end_export_if_unmarked(struct cfs_tx *t, struct cfs_inode *dir)
{
	char prefix[MARK_PREFIX_BYTES];
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_xattr(&k, dir->ino, prefix, mark_prefix(dir, prefix));
	rc = cfs_ms_db_seek(t, &k, k.len, &key, &v);
	if (rc == ENOENT)
		dir->flags &= ~CFS_IF_EXPORTED;
	return cfs_ms_optional(rc);
}

static int note_access(struct cfs_tx *t, const struct cfs_inode *in, const char *name, uint32_t len)
{
	return len >= 5 && !memcmp(name, "user.", 5) ? 0 : cfs_ms_preserve_access(t, in);
}

int cfs_ms_xattr_get(struct cfs_tx *t, uint64_t ino, const char *name, MDB_val *ret_v)
{
	struct cfs_key k;

	cfs_key_xattr(&k, ino, name, strlen(name));
	return cfs_ms_db_get(t, &k, ret_v);
}

int cfs_ms_xattr_put(struct cfs_tx *t, struct cfs_inode *in, const char *name, uint32_t name_len,
		     const void *v, size_t len)
{
	struct cfs_key k;
	MDB_val old;
	int rc;

	cfs_key_xattr(&k, in->ino, name, name_len);
	rc = cfs_ms_db_get(t, &k, &old);
	if (rc >= 0)
		cfs_ms_xattr_resized(t, in, rc ? 0 : old.mv_size, len);
	if (rc == ENOENT) {
		in->n_xattrs++;
		in->xattr_list_len += name_len + 1;
		in->flags |= CFS_IF_XATTR | flag_of(name, name_len);
	} else if (rc) {
		return rc;
	}
	if (t->m->st.level >= CFS_LEVEL_5 && cfs_ms_is_nfs_mark(in, name, name_len))
		in->flags |= CFS_IF_EXPORTED;
	rc = cfs_ms_vol_put(t, in->volume, &k, v, len);
	return rc ? rc : note_access(t, in, name, name_len);
}

int cfs_ms_xattr_del(struct cfs_tx *t, struct cfs_inode *in, const char *name, uint32_t name_len)
{
	uint32_t flag = flag_of(name, name_len);
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_xattr(&k, in->ino, name, name_len);
	rc = cfs_ms_db_get(t, &k, &v);
	if (!rc)
		cfs_ms_xattr_resized(t, in, v.mv_size, 0);
	if (rc >= 0)
		rc = cfs_ms_vol_del(t, in->volume, &k);
	if (!rc)
		rc = note_access(t, in, name, name_len);
	if (!rc && in->flags & CFS_IF_EXPORTED)
		rc = end_export_if_unmarked(t, in);
	if (rc)
		return rc;
	in->n_xattrs--;
	in->xattr_list_len -= name_len + 1;
	if (!in->n_xattrs)
		in->flags &= ~CFS_IF_XATTR;
	in->flags &= ~flag;
	if (flag == CFS_IF_ACL) {	/* of the two the other may still be there */
		rc = cfs_ms_xattr_get(t, in->ino, CFS_XATTR_ACL_ACCESS, &v);
		if (rc == ENOENT)
			rc = cfs_ms_xattr_get(t, in->ino, CFS_XATTR_ACL_DEFAULT, &v);
		if (!rc)
			in->flags |= CFS_IF_ACL;
		else if (rc != ENOENT)
			return rc;
	}
	return 0;
}

int cfs_ms_xattr_del_all(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_key k, found;
	MDB_val key, v;
	int rc;

	/* ends: CFS_XATTR_LIST_MAX bounds the names of an inode */
	cfs_key_u64(&k, CFS_KEY_XATTR, in->ino);
	while (!(rc = cfs_ms_db_seek(t, &k, k.len, &key, &v))) {
		if (key.mv_size > CFS_KEY_MAX)
			return -EUCLEAN;
		found.len = (uint32_t)key.mv_size;
		memcpy(found.b, key.mv_data, key.mv_size);
		rc = cfs_ms_vol_del(t, in->volume, &found);
		if (rc)
			return rc;
	}
	return rc == ENOENT ? 0 : rc;
}
