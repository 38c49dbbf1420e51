/* SPDX-License-Identifier: MIT */
/* path.c - where an inode stands in the tree, for people: see cfs_meta_path(). */
#include "server/meta/volume/kept.h"
#include "server/meta/volume/volume_i.h"

/* the entry that leads to ino, in dir, or in any directory when that is 0 */
static int find_entry(struct cfs_tx *t, uint64_t dir, uint64_t ino, struct cfs_dent_view *ret_e)
{
	unsigned prefix = dir ? 9 : 1;
	struct cfs_dent_view e;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_DENTRY, dir, 0);
	for (rc = cfs_ms_db_seek(t, &k, prefix, &key, &v); !rc; rc = cfs_ms_db_next(t, &k, prefix, &key, &v)) {
		rc = cfs_ms_dent_decode(&key, &v, &e);
		if (rc)
			return rc;
		if (e.d.ino == ino) {
			*ret_e = e;
			return 0;
		}
	}
	return rc;
}

int cfs_meta_path(struct cfs_meta *m, uint64_t ino, char *path, size_t len)
{
	size_t at = len - 1;	/* from here on it is known */
	struct cfs_dent_view e;
	struct cfs_inode in;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc && cfs_meta_is_kept(m, ino)) {
		uint64_t cursor = 0;

		do
			rc = cfs_meta_kept_path(m, ino, &cursor, path, len);
		while (rc == -EAGAIN);
		return rc;
	}
	/* ends: each name takes room, also where damaged parents form a ring */
	while (!rc && ino != CFS_INO_ROOT) {
		rc = cfs_ms_inode_get(t, ino, &in);
		if (!rc)
			rc = cfs_ms_is_anchored(&in) ? cfs_ms_anchor_entry(t, ino, &e) : find_entry(t, in.parent, ino, &e);
		if (!rc && at < e.name_len + 1u)
			rc = -ENAMETOOLONG;
		if (rc)
			break;
		at -= e.name_len;
		memcpy(path + at, e.name, e.name_len);
		path[--at] = '/';
		ino = e.dir;
	}
	if (rc)
		return rc == ENOENT ? -ENOENT : rc;
	if (at == len - 1)
		path[--at] = '/';
	path[len - 1] = '\0';
	memmove(path, path + at, len - at);
	return 0;
}
