// SPDX-License-Identifier: MIT
/* successor.c - gives a new root the attributes of the directory that it stands for. */
#include "server/meta/volume/volume_i.h"

/* The next xattr of the inode after the key @k, which becomes its key. The value is borrowed. */
static int next_xattr(struct cfs_tx *t, struct cfs_key *k, MDB_val *ret_v)
{
	MDB_val key;
	int rc;

	cfs_key_add_u8(k, 0);
	rc = cfs_ms_db_seek(t, k, CFS_KEY_ID_LEN, &key, ret_v);
	if (rc || key.mv_size >= CFS_KEY_MAX || ret_v->mv_size > sizeof(t->m->xattr_buf))
		return rc ? rc : -EUCLEAN;
	k->len = 0;
	cfs_key_add_bytes(k, key.mv_data, key.mv_size);
	return 0;
}

int cfs_ms_take_permissions(struct cfs_tx *t, const struct cfs_inode *old, struct cfs_inode *heir)
{
	struct cfs_key k;
	const char *name = (const char *)k.b + CFS_KEY_ID_LEN;
	MDB_val v;
	int rc = 0;

	for (cfs_key_u64(&k, CFS_KEY_XATTR, heir->ino); !rc && !(rc = next_xattr(t, &k, &v));)
		rc = cfs_ms_required(cfs_ms_xattr_del(t, heir, name, k.len - CFS_KEY_ID_LEN));
	rc = cfs_ms_optional(rc);
	for (cfs_key_u64(&k, CFS_KEY_XATTR, old->ino); !rc && !(rc = next_xattr(t, &k, &v));) {
		memcpy(t->m->xattr_buf, v.mv_data, v.mv_size);
		rc = cfs_ms_required(cfs_ms_xattr_put(t, heir, name, k.len - CFS_KEY_ID_LEN,
						      t->m->xattr_buf, v.mv_size));
	}
	heir->mode = old->mode;
	heir->uid = old->uid;
	heir->gid = old->gid;
	return cfs_min(rc, 0);
}
