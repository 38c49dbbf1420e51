// SPDX-License-Identifier: MIT
/* kept.c - finds the extents of the trash and of snapshots; see kept.h. */
#include "server/meta/volume/kept.h"

#include "server/meta/volume/volume_i.h"

static int next_trashed(struct cfs_tx *t, struct cfs_kept_cursor *c, uint64_t *ret_ino,
			struct cfs_ext *ret)
{
	const uint64_t id = c->id;
	struct cfs_trash_entry entry;
	struct cfs_inode in;
	unsigned n = 0;
	MDB_val v;
	int rc = cfs_ms_trash_next(t, c->group, &c->id, &entry, NULL);

	if (rc == ENOENT) {
		*c = (struct cfs_kept_cursor){ .group = c->group + 1 };
		rc = cfs_ms_next_id(t, CFS_KEY_TRASH, &c->group, &v);
		if (rc == ENOENT)
			*c = (struct cfs_kept_cursor){ .keeper = CFS_KEPT_SNAPSHOTS };
		return rc < 0 ? rc : EAGAIN;
	}
	if (c->id != id)
		c->off = 0;
	if (!rc)
		rc = entry.link ? ENOENT : cfs_ms_inode_get_any(t, entry.ino, &in);
	if (!rc && in.n_extents && in.flags & CFS_IF_HIDDEN)
		rc = cfs_ms_ext_read(t, &in, c->off, UINT64_MAX, ret, 1, &n);
	if (rc < 0)
		return rc;
	c->id += !n;
	c->off = n ? ret->off + ret->len : 0;
	*ret_ino = entry.ino;
	return n && !(ret->flags & CFS_EXT_UNWRITTEN) ? 0 : EAGAIN;
}

/* A map has the number of its file, unless a large truncation has replaced it. */
static int saved_file(struct cfs_tx *t, uint64_t epoch, uint64_t map, uint64_t *ret_ino)
{
	struct cfs_view view;
	struct cfs_inode in;
	int rc = cfs_ms_view_open(t, epoch, &view);

	*ret_ino = 0;
	if (rc)
		return cfs_ms_optional(rc);
	t->view = &view;
	rc = cfs_ms_inode_get(t, map, &in);
	if (!rc)
		rc = S_ISREG(in.mode) && in.map == map ?
			     cfs_ms_is_below(t, in.home, view.snap.dir) :
			     ENOENT;
	cfs_ms_view_leave(t);
	*ret_ino = cfs_ino_in_slot(rc ? view.snap.dir : map, view.snap.slot);
	return cfs_ms_optional(rc);
}

/* CHANGED lists the saved extents by snapshot, and then in file order. */
static int next_saved(struct cfs_tx *t, struct cfs_kept_cursor *c, uint64_t *ret_ino,
		      struct cfs_ext *ret)
{
	const unsigned prefix_len = CFS_KEY_ID_LEN + 1;
	struct cfs_key extent, k;
	MDB_val key, v;
	int rc;

	cfs_key_u64x2(&extent, CFS_KEY_EXTENT, c->id, c->off);
	cfs_ms_changed_key(&k, &extent, c->group);
	rc = cfs_ms_db_seek(t, &k, prefix_len, &key, &v);
	if (rc == ENOENT) {
		*c = (struct cfs_kept_cursor){ .keeper = c->keeper, .group = c->group + 1 };
		rc = cfs_ms_next_id(t, CFS_KEY_CHANGED, &c->group, &v);
		return rc ? rc : EAGAIN;
	}
	if (rc || key.mv_size != k.len)
		return rc ? rc : -EUCLEAN;
	c->id = cfs_key_get_u64(key.mv_data, prefix_len);
	c->off = cfs_key_get_u64(key.mv_data, prefix_len + (unsigned)sizeof(c->id));
	cfs_key_u64x2(&extent, CFS_KEY_EXTENT, c->id, c->off++);
	cfs_ms_old_key(&k, &extent, c->group);
	rc = c->off ? cfs_ms_db_get(t, &k, &v) : -EUCLEAN;
	if (!rc)
		rc = cfs_ms_old_extent(&extent, &v, ret);
	if (!rc)
		rc = saved_file(t, c->group, c->id, ret_ino);
	return rc == ENOENT ? EAGAIN : rc;
}

int cfs_meta_next_kept(struct cfs_meta *m, struct cfs_kept_cursor *cursor, uint64_t *ret_ino,
		       struct cfs_extent *ret_extent)
{
	struct cfs_ext e = { .off = 0 };
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cursor->keeper == CFS_KEPT_TRASH ? next_trashed(t, cursor, ret_ino, &e) :
							next_saved(t, cursor, ret_ino, &e);
	if (rc)
		return rc == EAGAIN ? 0 : rc > 0 ? -rc : rc;
	*ret_extent = (struct cfs_extent){ .file_off = cfs_cpu_to_le64(e.off),
					   .len = cfs_cpu_to_le32(e.len),
					   .obj_off = cfs_cpu_to_le32(e.obj_off),
					   .oid = e.oid,
					   .obj_len = cfs_cpu_to_le32(e.obj_len) };
	return 1;
}

int cfs_ms_walk_saved(struct cfs_meta *m,
		      int (*cb)(void *arg, uint64_t ino, const struct cfs_extent *e), void *arg)
{
	struct cfs_kept_cursor cursor = { .keeper = CFS_KEPT_SNAPSHOTS };
	struct cfs_extent extent;
	uint64_t ino = 0;
	int found;

	while ((found = cfs_meta_next_kept(m, &cursor, &ino, &extent)) >= 0) {
		const int rc = found ? cb(arg, ino, &extent) : 0;

		if (rc)
			return rc;
	}
	return found == -ENOENT ? 0 : found;
}

/* A key that was written after the newest snapshot has a record for it. */
bool cfs_meta_extent_in_snapshot(struct cfs_meta *m, uint64_t ino, uint64_t off)
{
	struct cfs_key extent, old;
	struct cfs_volume volume;
	struct cfs_inode in;
	struct cfs_tx *t;
	MDB_val key, v;

	if (!m->st.volumes.snapshots || cfs_ms_state_rd(m, &t) || cfs_ms_inode_get(t, ino, &in) ||
	    cfs_ms_volume_get(t, in.volume, &volume) || in.map >= volume.frontier)
		return false;
	cfs_key_u64x2(&extent, CFS_KEY_EXTENT, in.map, off);
	cfs_ms_old_key(&old, &extent, volume.newest);
	return cfs_ms_db_seek(t, &old, old.len - (unsigned)sizeof(volume.newest), &key, &v) ==
	       ENOENT;
}
