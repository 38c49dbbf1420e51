// SPDX-License-Identifier: MIT
/*
 * preserve.c - keeps the previous values of keys for snapshots, and drops them again.
 *
 * The first change of a key after a snapshot saves it under that snapshot's epoch. The record serves
 * all snapshots back to the key's previous record. A saved extent is one ordinary reference to its
 * object, so garbage collection, repair and the S3 tier need not know about snapshots.
 */
#include "server/meta/volume/volume_i.h"

#define RECORD_BYTES 48u /* what an OLD record and its CHANGED key take besides the key and value */

void cfs_ms_changed_key(struct cfs_key *ret, const struct cfs_key *k, uint64_t epoch)
{
	cfs_key_u64(ret, CFS_KEY_CHANGED, epoch);
	cfs_key_add_bytes(ret, k->b, k->len);
}

int cfs_ms_old_extent(const struct cfs_key *k, const MDB_val *old, struct cfs_ext *ret)
{
	struct cfs_key copy = *k;
	int rc;

	if (k->b[0] != CFS_KEY_EXTENT || old->mv_size <= 1)
		return ENOENT;
	rc = cfs_ms_ext_decode(&(MDB_val){ copy.len, copy.b },
			       &(MDB_val){ old->mv_size - 1, (uint8_t *)old->mv_data + 1 }, ret);
	return !rc && ret->flags & CFS_EXT_UNWRITTEN ? ENOENT : rc;
}

/* Inline bytes count as data. */
static int count_metadata(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch,
			  const MDB_val *old, int delta)
{
	const size_t bytes =
		RECORD_BYTES + 2 * (size_t)k->len + (k->b[0] == CFS_KEY_INLINE ? 0 : old->mv_size);

	return cfs_ms_owned_charge(t, epoch, delta * (int64_t)bytes);
}

/* Accounts for the data of a record that is added or removed. */
static int count_data(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch, const MDB_val *old,
		      int delta)
{
	struct cfs_ext e;
	int rc;

	if (k->b[0] == CFS_KEY_INLINE)
		return cfs_ms_held_add(t, epoch, delta * (int64_t)(old->mv_size - 1));
	rc = cfs_ms_old_extent(k, old, &e);
	if (rc)
		return cfs_ms_optional(rc);
	rc = cfs_ms_ref_note(t, &e.oid, delta, true);
	return rc ? rc : cfs_ms_snap_ref_add(t, &e, epoch, delta);
}

/* @old must not point into LMDB. */
static int add_record(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch, const MDB_val *old)
{
	struct cfs_key key;
	int rc = count_data(t, k, epoch, old, 1);

	if (!rc)
		rc = count_metadata(t, k, epoch, old, 1);
	cfs_ms_old_key(&key, k, epoch);
	if (!rc)
		rc = cfs_ms_db_put(t, &key, old->mv_data, old->mv_size);
	cfs_ms_changed_key(&key, k, epoch);
	return rc ? rc : cfs_ms_db_put(t, &key, "", 0);
}

static int delete_record(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch)
{
	struct cfs_key key;
	int rc;

	cfs_ms_old_key(&key, k, epoch);
	rc = cfs_ms_db_del(t, &key);
	cfs_ms_changed_key(&key, k, epoch);
	return rc ? rc : cfs_ms_db_del(t, &key);
}

/* The key's first record at or after @epoch. */
static int find_record(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch,
		       uint64_t *ret_epoch, MDB_val *ret_old)
{
	struct cfs_key from, found;
	MDB_val key;
	int rc;

	cfs_ms_old_key(&from, k, epoch);
	rc = cfs_ms_db_seek(t, &from, from.len - (unsigned)sizeof(epoch), &key, ret_old);
	if (!rc && (!ret_old->mv_size || ret_old->mv_size > sizeof(t->m->old_buf)))
		return -EUCLEAN;
	return rc ? rc : cfs_ms_old_decode(&key, &found, ret_epoch);
}

static int save(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch)
{
	const size_t flags_at = 1 + offsetof(struct cfs_ext_rec, flags);
	uint8_t *old = t->m->old_buf;
	MDB_val v = { 0, NULL };
	const int rc = cfs_ms_db_get(t, k, &v);

	if (rc < 0 || v.mv_size >= sizeof(t->m->old_buf))
		return rc < 0 ? rc : -EUCLEAN;
	old[0] = !rc;
	if (!rc)
		memcpy(old + 1, v.mv_data, v.mv_size);
	if (!rc && k->b[0] == CFS_KEY_EXTENT) { /* it neither pins nor reserves */
		const cfs_le32 flags =
			cfs_cpu_to_le32(cfs_get_le32(old + flags_at) & CFS_EXT_UNWRITTEN);

		memcpy(old + flags_at, &flags, sizeof(flags));
	}
	return add_record(t, k, epoch, &(MDB_val){ rc ? 1 : 1 + v.mv_size, old });
}

static bool is_of_file(const struct cfs_key *k)
{
	return k->b[0] == CFS_KEY_INODE || k->b[0] == CFS_KEY_INLINE || k->b[0] == CFS_KEY_XATTR ||
	       k->b[0] == CFS_KEY_EXTENT;
}

/* A file that leaves the trash is saved only for the snapshots from before its removal. */
static int skip_later_snapshots(struct cfs_tx *t, uint64_t root, struct cfs_volume *volume)
{
	struct cfs_snapshot last;
	const int rc = cfs_ms_snapshot_before(t, root, t->unnamed_since, &volume->newest, &last);

	volume->frontier = last.frontier;
	return rc;
}

static int preserve(struct cfs_tx *t, uint64_t root, const struct cfs_key *k, bool deletes)
{
	struct cfs_volume volume;
	uint64_t epoch;
	MDB_val old;
	int rc;

	if (!cfs_ms_volumes(t)->snapshots)
		return 0;
	rc = cfs_ms_volume_get(t, root, &volume);
	if (!rc && t->unnamed_since && volume.newest > t->unnamed_since && is_of_file(k))
		rc = skip_later_snapshots(t, root, &volume);
	if (rc || cfs_key_get_u64(k->b, 1) >= volume.frontier)
		return cfs_ms_optional(rc);
	rc = find_record(t, k, volume.newest, &epoch, &old);
	if (rc == ENOENT)
		return save(t, k, volume.newest);
	if (rc || !deletes || epoch != volume.newest || *(const uint8_t *)old.mv_data)
		return rc;
	/* It was absent and is absent again, so temporary files leave nothing behind. */
	rc = find_record(t, k, volume.newest + 1, &epoch, &old);
	if (rc != ENOENT)
		return rc;
	rc = count_metadata(t, k, volume.newest, &(MDB_val){ 1, NULL }, -1);
	return rc ? rc : delete_record(t, k, volume.newest);
}

int cfs_ms_preserve(struct cfs_tx *t, uint64_t volume, const struct cfs_key *k)
{
	return preserve(t, volume, k, false);
}

int cfs_ms_preserve_absence(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch)
{
	uint8_t existed = false;

	return add_record(t, k, epoch, &(MDB_val){ sizeof(existed), &existed });
}

int cfs_ms_preserve_access(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_ACCESS, in->ino);
	return t->version >= CFS_LOG_VERSION_LEVEL_3 ? preserve(t, in->volume, &k, false) : 0;
}

int cfs_ms_vol_put(struct cfs_tx *t, uint64_t volume, const struct cfs_key *k, const void *v,
		   size_t len)
{
	const int rc = preserve(t, volume, k, false);

	return rc ? rc : cfs_ms_db_put(t, k, v, len);
}

int cfs_ms_vol_del(struct cfs_tx *t, uint64_t volume, const struct cfs_key *k)
{
	const int rc = preserve(t, volume, k, true);

	return rc ? rc : cfs_ms_db_del(t, k);
}

int cfs_ms_is_newer(struct cfs_tx *t, const struct cfs_volume *volume, uint64_t ino)
{
	struct cfs_key k;
	uint64_t epoch;
	MDB_val old;
	int rc;

	if (ino >= volume->frontier)
		return 0;
	cfs_key_u64(&k, CFS_KEY_INODE, ino); /* a nowsync client reserves its numbers in advance */
	rc = find_record(t, &k, volume->newest, &epoch, &old);
	return !rc && *(const uint8_t *)old.mv_data ? ENOENT : rc;
}

int cfs_ms_preserving(struct cfs_tx *t, uint64_t ino, uint64_t *ret_volume)
{
	struct cfs_inode in;
	const int rc = cfs_ms_volumes(t)->snapshots ? cfs_ms_inode_get_any(t, ino, &in) : ENOENT;

	*ret_volume = rc ? 0 : in.volume;
	return cfs_ms_optional(rc);
}

/* ---- deleted snapshots ---- */

/* Hands the record to the snapshot @before, unless that has its own or cannot reach the key. */
static int reap_record(struct cfs_tx *t, const struct cfs_key *k, uint64_t epoch, uint64_t before,
		       uint64_t frontier)
{
	const bool reachable = before && cfs_key_get_u64(k->b, 1) < frontier;
	uint64_t first = 0, own = 0;
	MDB_val old;
	int rc = reachable ? find_record(t, k, before, &first, &old) : 0;

	if (!rc)
		rc = find_record(t, k, epoch, &own, &old);
	if (rc || own != epoch)
		return rc < 0 ? rc : -EUCLEAN;
	old.mv_data = memcpy(t->m->old_buf, old.mv_data, old.mv_size);
	if (first == epoch)
		rc = add_record(t, k, before, &old);
	else
		rc = cfs_ms_sparse_dropped(t, k, &old);
	if (!rc)
		rc = count_data(t, k, epoch, &old, -1);
	return rc ? rc : delete_record(t, k, epoch);
}

int cfs_ms_reap_step(struct cfs_tx *t, uint64_t epoch)
{
	struct cfs_snapshot snap, previous;
	struct cfs_key from, k;
	uint64_t before;
	MDB_val key, v;
	int rc = cfs_ms_snapshot_get(t, epoch, &snap, NULL);

	if (rc || !snap.deleting)
		return rc ? rc : EINVAL;
	rc = cfs_ms_snapshot_before(t, snap.volume, epoch, &before, &previous);
	cfs_key_u64(&from, CFS_KEY_CHANGED, epoch);
	for (uint32_t left = cfs_ms_step_items(t); !rc && left; left--) {
		rc = cfs_ms_db_seek(t, &from, from.len, &key, &v);
		if (rc)
			break;
		if (key.mv_size < 2 * CFS_KEY_ID_LEN || key.mv_size >= CFS_KEY_MAX - 2)
			return -EUCLEAN;
		k.len = 0;
		cfs_key_add_bytes(&k, (const uint8_t *)key.mv_data + from.len,
				  key.mv_size - from.len);
		rc = reap_record(t, &k, epoch, before, previous.frontier);
	}
	return cfs_ms_optional(rc);
}
