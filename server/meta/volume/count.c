// SPDX-License-Identifier: MIT
/*
 * count.c - counts the inodes of a state from before format level 2, online.
 *
 * Writing an inode counts it (totals.c), so the scan only has to write each one that is still
 * uncounted. It first passes over the entries, to name the directories and to record old hard links.
 */
#include "server/meta/volume/volume_i.h"

static int count_inode(struct cfs_tx *t, uint64_t ino)
{
	struct cfs_inode in;
	const int rc = cfs_ms_inode_get(t, ino, &in);

	return rc || in.volume ? cfs_ms_optional(rc) : cfs_ms_inode_put(t, &in);
}

int cfs_ms_count_begin(struct cfs_tx *t)
{
	static const struct cfs_dir_settings of_new_cluster = {
		.policy = CFS_SNAP_POLICY_VOLUME_OWNERS
	};
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	int rc;

	if (s->phase != CFS_COUNT_ABSENT || t->m->st.level < CFS_LEVEL_2 || t->m->shard)
		return 0;
	s->phase = t->m->st.inodes > 1 ? CFS_COUNT_ENTRIES : CFS_COUNT_READY;
	s->volumes = 1;
	rc = cfs_ms_volume_put(t, CFS_INO_ROOT, &(struct cfs_volume){ 0 });
	if (!rc && s->phase == CFS_COUNT_READY && cfs_ms_level_3(t))
		rc = cfs_ms_settings_put(t, CFS_INO_ROOT, &of_new_cluster);
	return rc ? rc : count_inode(t, CFS_INO_ROOT);
}

static int count_entry(struct cfs_tx *t, struct cfs_volumes_state *s)
{
	struct cfs_dent_view e;
	struct cfs_tail name;
	struct cfs_inode in;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&k, CFS_KEY_DENTRY, s->next_ino, s->next_cookie);
	rc = cfs_ms_db_seek(t, &k, 1, &key, &v);
	if (!rc)
		rc = cfs_ms_dent_decode(&key, &v, &e);
	if (rc)
		return rc;
	s->next_ino = e.dir;
	s->next_cookie = e.d.cookie + 1;
	cfs_ms_tail_set(&name, e.name, e.name_len);
	rc = cfs_ms_inode_get(t, e.d.ino, &in);
	if (rc)
		return cfs_ms_optional(rc);
	if (S_ISDIR(in.mode)) {
		rc = cfs_ms_dir_named(t, in.ino, name.bytes, name.len);
	} else if (!in.parent) {
		cfs_key_u64x2(&k, CFS_KEY_LINK, in.ino, e.dir);
		rc = cfs_ms_db_get(t, &k, &v);
		if (rc == ENOENT)
			rc = cfs_ms_link_add(t, &in, e.dir);
	}
	return rc || (in.volume && in.parent) ? rc : cfs_ms_inode_put(t, &in);
}

static int count_next_inode(struct cfs_tx *t, struct cfs_volumes_state *s)
{
	MDB_val v;
	const int rc = cfs_ms_next_id(t, CFS_KEY_INODE, &s->next_ino, &v);

	return rc ? rc : count_inode(t, s->next_ino++);
}

int cfs_ms_count_step(struct cfs_tx *t)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);

	for (uint32_t left = cfs_ms_step_items(t); left && cfs_ms_volumes_ready(t) == EINPROGRESS;
	     left--) {
		const int rc =
			s->phase == CFS_COUNT_ENTRIES ? count_entry(t, s) : count_next_inode(t, s);

		if (rc == ENOENT) {
			s->phase++;
			s->next_ino = s->next_cookie = 0;
		} else if (rc) {
			return rc;
		}
	}
	return 0;
}
