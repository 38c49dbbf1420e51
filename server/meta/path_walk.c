/* SPDX-License-Identifier: MIT */
/* path_walk.c - see path_walk.h. */
#include "server/meta/path_walk.h"

#include "base/limit.h"
#include "server/meta/volume/kept.h"
#include "server/meta/volume/volume_i.h"

CFS_LIMIT(STEP_ENTRIES, CFS_PATH_WALK_ENTRIES, 1);

static const char ellipsis[3] = { '.', '.', '.' };

void cfs_path_walk_init(struct cfs_path_walk *walk, uint64_t ino)
{
	*walk = (struct cfs_path_walk){ .ino = ino, .start = CFS_PATH_WALK_BYTES - 1 };
}

/* Searches @parent, or all directories if it is 0, as it is for a file with hard links. */
static int find_entry(struct cfs_tx *t, struct cfs_path_walk *walk, uint64_t parent,
		      struct cfs_dent_view *ret_entry)
{
	unsigned prefix = parent ? 9 : 1;
	struct cfs_key from;
	MDB_val key, value;
	int rc;

	if (parent && parent != walk->dir) {
		walk->dir = parent;
		walk->cookie = 0;
	}
	cfs_key_u64x2(&from, CFS_KEY_DENTRY, walk->dir, walk->cookie);
	rc = cfs_ms_db_seek(t, &from, prefix, &key, &value);
	for (unsigned seen = 0; !rc; seen++) {
		rc = cfs_ms_dent_decode(&key, &value, ret_entry);
		if (rc || ret_entry->d.ino == walk->ino)
			break;
		if (seen == STEP_ENTRIES) {
			walk->dir = ret_entry->dir;
			walk->cookie = ret_entry->d.cookie;
			return -EAGAIN;
		}
		rc = cfs_ms_db_next(t, &from, prefix, &key, &value);
	}
	return rc;
}

int cfs_path_walk_step(struct cfs_meta *m, struct cfs_path_walk *walk, const char **ret_path)
{
	struct cfs_dent_view entry;
	struct cfs_inode inode;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc && walk->start == sizeof(walk->buf) - 1 && cfs_meta_is_kept(m, walk->ino)) {
		*ret_path = walk->buf;
		return cfs_meta_kept_path(m, walk->ino, &walk->cookie, walk->buf,
					  sizeof(walk->buf));
	}
	if (!rc)
		rc = cfs_ms_inode_get(t, walk->ino, &inode);
	if (!rc && cfs_ms_is_anchored(&inode))
		rc = cfs_ms_anchor_entry(t, inode.ino, &entry);
	else if (!rc)
		rc = inode.nlink ? find_entry(t, walk, inode.parent, &entry) : ENOENT;
	if (rc)
		return rc == ENOENT ? -ENOENT : rc;
	if (walk->start < entry.name_len + 1 + sizeof(ellipsis)) {
		walk->start -= sizeof(ellipsis);
		memcpy(walk->buf + walk->start, ellipsis, sizeof(ellipsis));
	} else {
		walk->start -= entry.name_len;
		memcpy(walk->buf + walk->start, entry.name, entry.name_len);
		walk->buf[--walk->start] = '/';
		walk->ino = entry.dir;
		walk->dir = walk->cookie = 0;
		if (walk->ino != CFS_INO_ROOT)
			return -EAGAIN;
	}
	*ret_path = walk->buf + walk->start;
	return 0;
}
