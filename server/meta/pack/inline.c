// SPDX-License-Identifier: MIT
/*
 * inline.c - replaces a file's inline data by an extent, without saving anything.
 *
 * The snapshots after the file's last saved INLINE record have its present data. They change with
 * the file, so their saved inodes are converted too. The earlier snapshots keep their data, and get
 * a record that hides the new extent.
 */
#include "base/limit.h"
#include "base/hash.h"
#include "server/meta/pack/pack_i.h"
#include "server/meta/repack.h"
#include "server/meta/tier/tier_i.h"

CFS_LIMIT(SAVED_INODES_MAX, 256u, 1); /* that one conversion changes */
#define INODE_BYTES_MAX                                                 \
	(sizeof(struct cfs_inode_rec) + sizeof(struct cfs_inode_home) + \
	 sizeof(struct cfs_inode_extra))

int cfs_ms_pack_read_file(struct cfs_tx *t, uint64_t ino, struct cfs_inode *ret_in,
			  uint8_t ret_data[CFS_INLINE_MAX], uint64_t *ret_digest)
{
	int rc = cfs_ms_inode_get(t, ino, ret_in);

	if (rc)
		return rc;
	/* A mirror relies on the size being the former length of the inline data. */
	if (!S_ISREG(ret_in->mode) || !ret_in->nlink || ret_in->inline_len < CFS_PACK_FILE_MIN ||
	    ret_in->inline_len != ret_in->size)
		return ENOENT;
	rc = cfs_ms_inline_get(t, ret_in, ret_data);
	if (!rc)
		*ret_digest =
			cfs_hash64(ret_data, ret_in->inline_len, cfs_data_version(ret_in->change));
	return rc;
}

/* A file from the trash has the map of its former number, which older snapshots know it by. */
static uint64_t new_map(const struct cfs_inode *in)
{
	return cfs_max(in->map, in->ino);
}

/* ---- saved records ---- */

static unsigned old_prefix_len(const struct cfs_key *old)
{
	return old->len - (unsigned)sizeof(uint64_t);
}

/* The epoch of the key's last saved record, or 0. */
static int last_saved(struct cfs_tx *t, const struct cfs_key *k, uint64_t *ret_epoch)
{
	struct cfs_key old;
	MDB_val key, v;
	int rc;

	*ret_epoch = 0;
	cfs_ms_old_key(&old, k, UINT64_MAX);
	rc = cfs_ms_db_seek_le(t, &old, old_prefix_len(&old), &key, &v);
	return rc ? cfs_ms_optional(rc) : cfs_ms_old_decode(&key, &old, ret_epoch);
}

struct history {
	uint64_t inline_epoch, extent_epoch; /* as from last_saved() */
};

static int history_get(struct cfs_tx *t, const struct cfs_inode *in, struct history *ret)
{
	struct cfs_key k;
	int rc;

	cfs_key_u64(&k, CFS_KEY_INLINE, in->ino);
	rc = last_saved(t, &k, &ret->inline_epoch);
	cfs_key_u64x2(&k, CFS_KEY_EXTENT, new_map(in), 0);
	return rc ? rc : last_saved(t, &k, &ret->extent_epoch);
}

/* Advances *epoch to that of the next saved inode. */
static int next_saved_inode(struct cfs_tx *t, uint64_t ino, uint64_t *epoch,
			    struct cfs_key *ret_old, MDB_val *ret_v)
{
	struct cfs_key k;
	MDB_val key;
	int rc;

	cfs_key_u64(&k, CFS_KEY_INODE, ino);
	cfs_ms_old_key(ret_old, &k, *epoch + 1);
	rc = cfs_ms_db_seek(t, ret_old, old_prefix_len(ret_old), &key, ret_v);
	if (!rc)
		rc = cfs_ms_old_decode(&key, &k, epoch);
	cfs_ms_old_key(ret_old, &k, *epoch);
	return rc;
}

/* The records of a deleted snapshot are handed on one at a time, and may disagree meanwhile. */
static int check_not_deleting(struct cfs_tx *t, uint64_t epoch)
{
	struct cfs_snapshot snap;
	const int rc = cfs_ms_snapshot_get(t, epoch, &snap, NULL);

	return !rc && snap.deleting ? ENOENT : rc;
}

/* A mirror would take the extent of a longer version for one that its replica has too. */
static bool has_same_data(const MDB_val *saved, const struct cfs_inode *in)
{
	struct cfs_inode_rec rec;

	if (saved->mv_size <= sizeof(rec))
		return false;
	memcpy(&rec, (const uint8_t *)saved->mv_data + 1, sizeof(rec));
	return cfs_le32_to_cpu(rec.inline_len) == in->inline_len &&
	       cfs_le64_to_cpu(rec.size) == in->size && cfs_le64_to_cpu(rec.map) == in->map;
}

int cfs_ms_pack_may_convert(struct cfs_tx *t, const struct cfs_inode *in)
{
	struct history history;
	struct cfs_key old;
	uint64_t epoch;
	MDB_val v;
	int rc = history_get(t, in, &history);

	if (rc || history.extent_epoch > history.inline_epoch)
		return rc ? rc : ENOENT;
	epoch = history.inline_epoch;
	rc = epoch ? check_not_deleting(t, epoch) : 0;
	for (unsigned count = 0; !rc; count++) {
		rc = next_saved_inode(t, in->ino, &epoch, &old, &v);
		if (rc)
			return cfs_ms_optional(rc);
		if (count == SAVED_INODES_MAX || !has_same_data(&v, in))
			return ENOENT;
		rc = check_not_deleting(t, epoch);
	}
	return rc;
}

/* ---- the conversion ---- */

/* The value @v of the key @k has an inode's record at @offset. */
static int convert_inode(struct cfs_tx *t, const struct cfs_key *k, const MDB_val *v, size_t offset,
			 uint64_t map)
{
	uint8_t bytes[1 + INODE_BYTES_MAX];
	struct cfs_inode_rec rec;

	if (v->mv_size < offset + sizeof(rec) || v->mv_size > sizeof(bytes))
		return -EUCLEAN;
	memcpy(bytes, v->mv_data, v->mv_size);
	memcpy(&rec, bytes + offset, sizeof(rec));
	rec.map = cfs_cpu_to_le64(map);
	rec.n_extents = cfs_cpu_to_le64(1);
	rec.inline_len = 0;
	rec.flags &= ~cfs_cpu_to_le32(CFS_IF_INLINE);
	memcpy(bytes + offset, &rec, sizeof(rec));
	return cfs_ms_db_put(t, k, bytes, v->mv_size);
}

static int convert_inodes(struct cfs_tx *t, const struct cfs_inode *in, uint64_t epoch)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_INODE, in->ino);
	rc = cfs_ms_required(cfs_ms_db_get(t, &k, &v));
	if (!rc)
		rc = convert_inode(t, &k, &v, 0, new_map(in));
	while (!rc && !(rc = next_saved_inode(t, in->ino, &epoch, &k, &v)))
		rc = convert_inode(t, &k, &v, 1, new_map(in));
	return cfs_ms_optional(rc);
}

static int add_extent(struct cfs_tx *t, const struct cfs_inode *in, const struct cfs_key *k,
		      const struct cfs_ext *e)
{
	const bool pinned = in->flags & CFS_IF_PINNED;
	const struct cfs_ext_rec rec = { .len = cfs_cpu_to_le32(e->len),
					 .obj_off = cfs_cpu_to_le32(e->obj_off),
					 .oid = e->oid,
					 .obj_len = cfs_cpu_to_le32(e->obj_len),
					 .flags =
						 cfs_cpu_to_le32(pinned ? CFS_EXT_REC_PINNED : 0) };
	int rc = cfs_ms_object_set_live(t, &e->oid, e->obj_len);

	if (!rc && pinned)
		rc = cfs_ms_tier_pin(t, &e->oid, 1);
	if (!rc)
		rc = cfs_ms_ref_note(t, &e->oid, 1, false);
	if (!rc)
		rc = cfs_ms_recode_note(t, in, &e->oid);
	t->m->st.extents++;
	return rc ? rc : cfs_ms_db_put(t, k, &rec, sizeof(rec));
}

int cfs_ms_pack_convert(struct cfs_tx *t, struct cfs_inode *in, const struct cfs_ext *e)
{
	struct history history;
	struct cfs_key k;
	int rc = history_get(t, in, &history);

	cfs_key_u64x2(&k, CFS_KEY_EXTENT, new_map(in), 0);
	if (!rc && history.extent_epoch < history.inline_epoch)
		rc = cfs_ms_preserve_absence(t, &k, history.inline_epoch);
	if (!rc)
		rc = add_extent(t, in, &k, e);
	if (!rc)
		rc = convert_inodes(t, in, history.inline_epoch);
	in->map = new_map(in);
	return cfs_ms_required(rc ? rc : cfs_ms_del_id(t, CFS_KEY_INLINE, in->ino));
}
