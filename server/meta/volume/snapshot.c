// SPDX-License-Identifier: MIT
/* snapshot.c - takes and deletes snapshots. Both write a constant number of records. */
#include "server/meta/volume/volume_i.h"

enum { DELETED = 0 }; /* the volume under which deleted snapshots are listed */

/* Adds to the volume's count, and notes its newest snapshot. A removed volume needs neither. */
static int update_volume(struct cfs_tx *t, uint64_t root, int more)
{
	struct cfs_snapshot newest;
	struct cfs_volume volume;
	int rc = cfs_ms_volume_get(t, root, &volume);

	if (!rc)
		rc = cfs_ms_snapshot_before(t, root, UINT64_MAX, &volume.newest, &newest);
	if (rc)
		return cfs_ms_optional(rc);
	volume.frontier = newest.frontier;
	volume.snapshots += (uint64_t)more;
	return cfs_ms_volume_put(t, root, &volume);
}

int cfs_ms_may_snapshot(struct cfs_tx *t, uint64_t volume)
{
	struct cfs_view shown;
	int rc = cfs_ms_volumes_ready(t);

	if (!rc)
		rc = cfs_ms_slots_free(t, &(struct cfs_inode){ .volume = volume }, 1);
	if (rc)
		return rc;
	/* The scan that builds the object table would miss saved extents. */
	if (t->m->st.objects.phase != CFS_OBJECTS_READY)
		return EINPROGRESS;
	rc = cfs_ms_shown_open(t, volume, &shown); /* a replica is incomplete during a round */
	return rc == ENOENT ? cfs_ms_outside_conversion(t, volume) : rc ? rc : EAGAIN;
}

int cfs_ms_snapshot_take(struct cfs_tx *t, const struct cfs_inode *top, const char *name,
			 uint32_t len, uint64_t seconds, uint64_t *ret_epoch)
{
	struct cfs_snapshot snap = {
		.volume = top->volume,
		.dir = top->ino,
		.frontier = (uint64_t)t->m->shard << CFS_INO_SHARD_SHIFT | t->m->st.next_ino,
		.time_ns = cfs_ts_ns(t->now),
		.seconds = seconds,
		.uid = len ? top->uid : 0,
	};
	const uint64_t epoch = cfs_ms_new_id(t);
	struct cfs_dirsum sum;
	struct cfs_tail tail;
	int rc = cfs_ms_totals_flush(t);

	if (!rc)
		rc = cfs_ms_optional(cfs_ms_dirsum_get(t, top->ino, &sum, NULL));
	if (!rc)
		rc = cfs_ms_slot_take(t, epoch, &snap);
	if (rc)
		return rc;
	if (t->n_holders && t->version >= CFS_LOG_VERSION_LEVEL_3)
		snap.uid |= CFS_SNAP_INCOMPLETE;
	snap.inodes = sum.total.v[CFS_TOTAL_FILES] + sum.total.v[CFS_TOTAL_DIRS];
	cfs_ms_tail_set(&tail, name, len);
	cfs_ms_volumes(t)->snapshots++;
	*ret_epoch = epoch;
	rc = cfs_ms_snapshot_put(t, epoch, &snap, &tail);
	if (!rc)
		rc = cfs_ms_put_pair(t, CFS_KEY_VOLUME_SNAP, snap.volume, epoch, NULL, 0, NULL);
	if (!rc && len)
		rc = cfs_ms_put_pair(t, CFS_KEY_DIR_SNAP, top->ino, epoch, &snap.slot,
				     sizeof(snap.slot), &tail);
	return rc ? rc : update_volume(t, snap.volume, 1);
}

int cfs_ms_snapshot_delete(struct cfs_tx *t, uint64_t epoch)
{
	struct cfs_snapshot snap;
	struct cfs_tail name;
	int rc = cfs_ms_required(cfs_ms_snapshot_get(t, epoch, &snap, &name));

	if (rc)
		return rc;
	snap.deleting = true;
	cfs_ms_volumes(t)->deleting++;
	rc = cfs_ms_snapshot_put(t, epoch, &snap, &name);
	if (!rc && name.len)
		rc = cfs_ms_del_pair(t, CFS_KEY_DIR_SNAP, snap.dir, epoch);
	if (!rc)
		rc = cfs_ms_del_pair(t, CFS_KEY_VOLUME_SNAP, snap.volume, epoch);
	if (!rc)
		rc = cfs_ms_put_pair(t, CFS_KEY_VOLUME_SNAP, DELETED, epoch, NULL, 0, NULL);
	if (!rc && snap.uid & CFS_SNAP_COVERS)
		rc = cfs_ms_cover_drop(t, epoch, &snap);
	return rc ? rc : update_volume(t, snap.volume, 0);
}

/* 0 if the snapshot has no record left, else EAGAIN. */
static int is_reaped(struct cfs_tx *t, uint64_t epoch)
{
	uint64_t first = epoch;
	MDB_val v;
	const int rc = cfs_ms_next_id(t, CFS_KEY_CHANGED, &first, &v);

	return !rc && first == epoch ? EAGAIN : cfs_ms_optional(rc);
}

int cfs_ms_snapshot_forget(struct cfs_tx *t, uint64_t epoch)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	struct cfs_snapshot snap;
	int rc = cfs_ms_snapshot_get(t, epoch, &snap, NULL);

	if (!rc)
		rc = snap.deleting ? is_reaped(t, epoch) : EINVAL;
	if (rc)
		return rc;
	s->snapshots--;
	s->deleting--;
	rc = cfs_ms_del_id(t, CFS_KEY_SNAP, epoch);
	if (!rc)
		rc = cfs_ms_slot_free(t, &snap);
	if (!rc)
		rc = cfs_ms_del_pair(t, CFS_KEY_VOLUME_SNAP, DELETED, epoch);
	return rc ? rc : update_volume(t, snap.volume, -1);
}

bool cfs_meta_next_deleted(struct cfs_meta *m, uint64_t *id, uint32_t *ret_slot, bool *ret_reaped)
{
	struct cfs_snapshot snap;
	struct cfs_tx *t;
	MDB_val v;

	if (cfs_ms_state_rd(m, &t) || cfs_ms_next_pair(t, CFS_KEY_VOLUME_SNAP, DELETED, id, &v) ||
	    cfs_ms_snapshot_get(t, *id, &snap, NULL))
		return false;
	*ret_slot = (uint32_t)snap.slot;
	*ret_reaped = !is_reaped(t, *id);
	return true;
}

bool cfs_meta_saves_more(struct cfs_meta *m, uint64_t epoch, unsigned records)
{
	struct cfs_tx *t;
	struct cfs_key k;
	MDB_val key, v;
	int rc = cfs_ms_state_rd(m, &t);

	cfs_key_u64(&k, CFS_KEY_CHANGED, epoch);
	if (!rc)
		rc = cfs_ms_db_seek(t, &k, k.len, &key, &v);
	for (; !rc && records; records--)
		rc = cfs_ms_db_next(t, &k, k.len, &key, &v);
	return rc != ENOENT;
}
