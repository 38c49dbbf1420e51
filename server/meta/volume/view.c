// SPDX-License-Identifier: MIT
/* view.c - reads the inodes and extents of a snapshot, through the keys of db/view.h. */
#include "base/hash.h"
#include "server/meta/volume/volume_i.h"

int cfs_ms_view_open(struct cfs_tx *t, uint64_t epoch, struct cfs_view *ret_view)
{
	const int rc = cfs_ms_snapshot_get(t, epoch, &ret_view->snap, NULL);

	ret_view->epoch = epoch;
	ret_view->skips_left = UINT32_MAX;
	ret_view->extents_end = 0;
	return !rc && ret_view->snap.deleting ? ENOENT : rc;
}

int cfs_ms_view_enter(struct cfs_tx *t, uint64_t *ino, struct cfs_view *view)
{
	uint64_t epoch;
	int rc;

	if (!cfs_ino_is_view(*ino))
		return cfs_ms_shown_enter(t, *ino, view);
	rc = cfs_ms_slot_epoch(t, *ino, &epoch);
	if (!rc)
		rc = cfs_ms_view_open(t, epoch, view);
	if (rc)
		return rc;
	*ino = cfs_ino_live(*ino);
	t->view = view;
	return 0;
}

/* The first extent that reaches @off begins at most one object before it. Unwritten ones may be missed. */
int cfs_ms_view_extents(struct cfs_tx *t, uint64_t map, uint64_t off, uint64_t end,
			struct cfs_ext *ret, unsigned max, unsigned *ret_n)
{
	struct cfs_view *view = t->view;
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	*ret_n = 0;
	cfs_key_u64x2(&k, CFS_KEY_EXTENT, map, off - cfs_min(off, (uint64_t)CFS_OBJECT_MAX));
	for (rc = cfs_ms_view_seek(t, &k, CFS_KEY_ID_LEN, &key, &v); *ret_n < max;
	     rc = cfs_ms_view_next(t, CFS_KEY_ID_LEN, &key, &v)) {
		struct cfs_ext *e = &ret[*ret_n];

		if (rc == CFS_META_MORE) {
			const uint64_t at = cfs_key_get_u64(view->at.b, CFS_KEY_ID_LEN);

			if (at <= off)
				continue;
			view->extents_end = at < end ? at : 0;
			return 0;
		}
		if (!rc)
			rc = cfs_ms_ext_decode(&key, &v, e);
		if (rc || e->off >= end)
			break;
		*ret_n += e->off + e->len > off;
	}
	return rc < 0 ? rc : 0;
}

/* A nested volume is not preserved. Its root shows as a stub, also after its removal. */
int cfs_ms_view_inode(struct cfs_tx *t, uint64_t ino, int rc, struct cfs_inode *in)
{
	const struct cfs_snapshot *snap = &t->view->snap;
	const struct cfs_ts time = cfs_ns_ts(snap->time_ns);
	const bool is_stub = rc || in->volume != snap->volume || in->flags & CFS_IF_JUNCTION;

	if (snap->slot == CFS_SLOT_LIVE)
		return cfs_ms_shown_inode(t, ino, rc, in);
	if (rc < 0 || !ino || ino >= snap->frontier)
		return rc < 0 ? rc : ENOENT;
	rc = rc ? cfs_ms_slot_is_exclusive(t, snap->slot) : 0; /* only those have such stubs */
	if (rc)
		return rc;
	if (is_stub)
		*in = (struct cfs_inode){ .ino = ino,
					  .map = ino,
					  .parent = snap->dir,
					  .mode = S_IFDIR | 0555,
					  .nlink = 2,
					  .change = 1,
					  .atime = time,
					  .mtime = time,
					  .ctime = time,
					  .btime = time };
	in->view = (struct cfs_inode_view){ .epoch = t->view->epoch,
					    .slot = (uint32_t)snap->slot,
					    .is_root = ino == snap->dir,
					    .is_stub = is_stub };
	return in->nlink ? 0 : ENOENT;
}

static cfs_le64 in_slot(cfs_le64 ino, uint32_t slot)
{
	return ino ? cfs_cpu_to_le64(cfs_ino_in_slot(cfs_le64_to_cpu(ino), slot)) : 0;
}

void cfs_ms_view_attr(const struct cfs_inode *in, struct cfs_attr *attr)
{
	const uint32_t hidden =
		CFS_IF_VOLUME | CFS_IF_SNAPSHOTS | CFS_IF_PINNED | CFS_IF_AUTO_VOLUMES;

	attr->dotdot = in->view.is_root ? in_slot(attr->ino, CFS_SLOT_SNAPDIR) :
					  in_slot(attr->dotdot, in->view.slot);
	attr->ino = in_slot(attr->ino, in->view.slot);
	attr->parent = in_slot(attr->parent, in->view.slot);
	attr->gen = cfs_cpu_to_le64(in->gen ^ cfs_hash_u64(in->view.epoch));
	attr->flags &= ~cfs_cpu_to_le32(hidden);
}
