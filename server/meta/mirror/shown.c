// SPDX-License-Identifier: MIT
/* shown.c - a replica as its clients see it: read-only, and as a snapshot while it changes. */
#include "server/meta/mirror/mirror_i.h"

/* For a deleted inode this moves the transaction's cursor. */
static int volume_of(struct cfs_tx *t, uint64_t ino, uint64_t *ret_volume)
{
	size_t at = sizeof(struct cfs_inode_rec) + offsetof(struct cfs_inode_home, volume);
	struct cfs_key k, old;
	MDB_val key, v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_INODE, ino);
	rc = cfs_ms_live_get(t, &k, &v);
	if (rc == ENOENT) {
		cfs_ms_old_key(&old, &k, UINT64_MAX);
		rc = cfs_ms_db_seek_le(t, &old, old.len - (unsigned)sizeof(uint64_t), &key, &v);
		at++;
	}
	*ret_volume = !rc && v.mv_size >= at + sizeof(cfs_le64) ?
			      cfs_get_le64((const uint8_t *)v.mv_data + at) :
			      0;
	return cfs_ms_optional(rc);
}

uint64_t cfs_meta_volume_of(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_tx *t;
	uint64_t volume;

	return cfs_ms_state_rd(m, &t) || volume_of(t, ino, &volume) ? 0 : volume;
}

int cfs_ms_writable(struct cfs_tx *t, uint64_t volume)
{
	struct cfs_mirror m;
	const int rc = t->m->st.mirrors.read_only ? cfs_ms_mirror_get(t, volume, &m) : ENOENT;

	return !rc && !cfs_mirror_is_writable(&m) ? EROFS : cfs_ms_optional(rc);
}

bool cfs_meta_is_read_only(struct cfs_meta *m, uint64_t ino)
{
	struct cfs_tx *t;

	return m->st.mirrors.read_only && !cfs_ms_state_rd(m, &t) &&
	       cfs_ms_writable(t, cfs_meta_volume_of(m, ino));
}

int cfs_ms_shown_open(struct cfs_tx *t, uint64_t volume, struct cfs_view *ret_view)
{
	struct cfs_mirror m;
	int rc = t->m->st.mirrors.working ? cfs_ms_mirror_get(t, volume, &m) : ENOENT;

	if (!rc)
		rc = m.shown ? cfs_ms_required(cfs_ms_view_open(t, m.shown, ret_view)) : ENOENT;
	ret_view->snap.slot = CFS_SLOT_LIVE;
	return rc;
}

int cfs_ms_shown_enter(struct cfs_tx *t, uint64_t ino, struct cfs_view *view)
{
	uint64_t volume;
	int rc = t->m->st.mirrors.working ? volume_of(t, ino, &volume) : ENOENT;

	if (!rc)
		rc = cfs_ms_shown_open(t, volume, view);
	if (!rc)
		t->view = view;
	return cfs_ms_optional(rc);
}

/* The place of the root, and all above it, are as they are now. */
int cfs_ms_shown_inode(struct cfs_tx *t, uint64_t ino, int rc, struct cfs_inode *in)
{
	struct cfs_view *view = t->view;
	const bool inside = !rc && ino < view->snap.frontier && in->volume == view->snap.volume;
	struct cfs_inode live;

	in->view.epoch = view->epoch;
	if (rc < 0 || (inside && ino != view->snap.dir))
		return rc;
	cfs_ms_view_leave(t);
	rc = cfs_ms_inode_get(t, ino, &live);
	t->view = view;
	if (rc)
		return rc;
	if (!inside)
		*in = live;
	in->parent = live.parent;
	in->home = live.home;
	return !inside && live.volume == view->snap.volume ? ENOENT : 0;
}
