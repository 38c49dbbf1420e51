/* SPDX-License-Identifier: MIT */
/* db.c - the few LMDB calls the state machine makes, with our keys and our errors. See db.h. */
#include "server/meta/db/db.h"

#include "base/test_assert.h"
#include "server/meta/db/checksum.h"
#include "server/meta/db/digest.h"
#include "server/meta/db/env.h"
#include "server/meta/db/export.h"
#include "server/meta/db/ranges.h"
#include "server/meta/db/view.h"

int cfs_ms_db_err(int rc)
{
	switch (rc) {
	case 0:
		return 0;
	case MDB_NOTFOUND:
		return ENOENT;
	case MDB_MAP_FULL:
		return -CFS_EMAPFULL;
	case MDB_CORRUPTED:
	case MDB_PAGE_NOTFOUND:
	case MDB_INVALID:
	case MDB_VERSION_MISMATCH:
		return -EUCLEAN;
	case MDB_TXN_FULL:
	case MDB_CURSOR_FULL:
	case MDB_PAGE_FULL:
		return -E2BIG;
	default:
		return rc > 0 ? -rc : -EIO;
	}
}

/* ---- verified reads ---- */

/* A caller may take any failure for an absent record, so the damage must not depend on its result. */
static int note_damage(struct cfs_tx *t, int rc)
{
	if (rc == -EUCLEAN)
		cfs_db_distrust(t->db);
	return rc;
}

static int verified_move(struct cfs_tx *t, MDB_cursor *cur, MDB_val *key, MDB_val *ret_v,
			 MDB_cursor_op op)
{
	const int rc = cfs_ms_db_err(mdb_cursor_get(cur, key, ret_v, op));

	return rc || cfs_checksum_strip(&t->checksums_end, key, ret_v) ? rc : -EUCLEAN;
}

/*
 * MDB_SET_RANGE. A damaged key hides its own record, and misleads the searches that pass it. Such a
 * search ends next to that key, or between two records that do not enclose the wanted one.
 */
static int verified_seek(struct cfs_tx *t, MDB_cursor *cur, MDB_val *key, MDB_val *ret_v)
{
	const MDB_val wanted = *key;
	const int found = verified_move(t, cur, key, ret_v, MDB_SET_RANGE);
	MDB_val before, value;
	int rc, order;

	if (found < 0 || !t->checksums_end.len)
		return found;
	order = found ? 1 : cfs_digest_compare(key, &wanted);
	if (order <= 0)
		return order ? -EUCLEAN : 0;
	rc = verified_move(t, cur, &before, &value, found ? MDB_LAST : MDB_PREV);
	if (rc < 0)
		return rc;
	if (!rc && cfs_digest_compare(&before, &wanted) >= 0)
		return -EUCLEAN;
	if (found)
		return found;
	return cfs_ms_db_err(mdb_cursor_get(cur, &before, &value, rc ? MDB_FIRST : MDB_NEXT));
}

/* Returns ENOENT, or -errno. */
static int verify_absence(struct cfs_tx *t, const MDB_val *absent)
{
	MDB_val key = *absent, value;
	MDB_cursor *cursor;
	int rc = cfs_ms_db_err(mdb_cursor_open(t->txn, t->dbi, &cursor));

	if (rc)
		return rc;
	rc = verified_seek(t, cursor, &key, &value);
	mdb_cursor_close(cursor);
	/* Unlike a lookup, a cursor that a branch has misled continues in the next leaf. */
	return rc ?: cfs_digest_compare(&key, absent) ? ENOENT : -EUCLEAN;
}

int cfs_ms_live_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v)
{
	MDB_val key = { k->len, (void *)k->b };
	int rc = cfs_ranges_check(t, &key, &key);

	if (rc)
		return rc;
	rc = cfs_ms_db_err(mdb_get(t->txn, t->dbi, &key, ret_v));
	if (!rc && !cfs_checksum_strip(&t->checksums_end, &key, ret_v))
		rc = -EUCLEAN;
	else if (rc == ENOENT && t->checksums_end.len)
		rc = verify_absence(t, &key);
	return note_damage(t, rc);
}

static bool in_view(const struct cfs_tx *t, const struct cfs_key *k)
{
	return t->view && cfs_key_is_preserved(k->b[0]);
}

int cfs_ms_db_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v)
{
	return in_view(t, k) ? cfs_ms_view_get(t, k, ret_v) : cfs_ms_live_get(t, k, ret_v);
}

int cfs_ms_db_get_fixed(struct cfs_tx *t, const struct cfs_key *k, void *rec, size_t len)
{
	MDB_val v;
	int rc = cfs_ms_db_get(t, k, &v);

	if (rc)
		return rc;
	if (v.mv_size != len)
		return -EUCLEAN;
	memcpy(rec, v.mv_data, len);
	return 0;
}

static void note_write(struct cfs_tx *t, const struct cfs_key *k)
{
	t->writes++;
	cfs_export_note_write(t, k);
}

static void add_to_digest(struct cfs_tx *t, const MDB_val *key, uint64_t change)
{
	t->digest_change += change;
	cfs_ranges_add(t->ranges, key, change);
	if (cfs_digest_has_scanned(t->scan, key))
		t->scanned_change += change;
}

/* The digest needs the old value. A cursor finds it and changes it in one descent of the tree. */
int cfs_ms_db_put(struct cfs_tx *t, const struct cfs_key *k, const void *v, size_t len)
{
	MDB_val key = { k->len, (void *)k->b };
	const size_t extra = cfs_checksum_covers(&t->checksums_end, &key) ? CFS_CHECKSUM_BYTES : 0;
	const cfs_le32 checksum = extra ? cfs_checksum_of(&key, &(MDB_val){ len, (void *)v }) : 0;
	MDB_val stored = { len + extra, NULL };
	uint64_t old_hash = 0;
	MDB_cursor *cursor;
	int rc = mdb_cursor_open(t->txn, t->dbi, &cursor);

	if (rc)
		return cfs_ms_db_err(rc);
	CFS_ASSERT(!t->view);
	CFS_TEST_ASSERT(!extra || len <= CFS_CHECKED_VALUE_MAX);
	note_write(t, k);
	rc = mdb_cursor_put(cursor, &key, &stored, MDB_NOOVERWRITE | MDB_RESERVE);
	if (rc == MDB_KEYEXIST) {
		old_hash = cfs_digest_of(&key, &stored);
		stored.mv_size = len + extra;
		rc = mdb_cursor_put(cursor, &key, &stored, MDB_RESERVE);
	}
	mdb_cursor_close(cursor);
	if (rc)
		return cfs_ms_db_err(rc);
	if (len)
		memmove(stored.mv_data, v, len);
	memcpy((uint8_t *)stored.mv_data + len, &checksum, extra);
	add_to_digest(t, &key, cfs_digest_of(&key, &stored) - old_hash);
	return 0;
}

int cfs_ms_db_del(struct cfs_tx *t, const struct cfs_key *k)
{
	MDB_val key = { k->len, (void *)k->b }, old;
	MDB_cursor *cursor;
	int rc = mdb_cursor_open(t->txn, t->dbi, &cursor);
	uint64_t hash;

	if (rc)
		return cfs_ms_db_err(rc);
	note_write(t, k);
	rc = mdb_cursor_get(cursor, &key, &old, MDB_SET);
	hash = rc ? 0 : cfs_digest_of(&key, &old);
	if (!rc)
		rc = mdb_cursor_del(cursor, 0);
	mdb_cursor_close(cursor);
	if (!rc)
		add_to_digest(t, &key, -hash);
	return rc == MDB_NOTFOUND ? -EUCLEAN : cfs_ms_db_err(rc);
}

/* As mdb_cursor_get(). The result also rests on the absence of the keys that the cursor passes. */
static int move_cursor(struct cfs_tx *t, MDB_cursor *cur, MDB_val *key, MDB_val *ret_v,
		       MDB_cursor_op op)
{
	MDB_val from = *key;
	int rc = 0;

	if (t->checked && (op == MDB_NEXT || op == MDB_PREV))
		rc = cfs_ms_db_err(mdb_cursor_get(cur, &from, ret_v, MDB_GET_CURRENT));
	if (!rc)
		rc = note_damage(t, op == MDB_SET_RANGE ? verified_seek(t, cur, key, ret_v) :
							  verified_move(t, cur, key, ret_v, op));
	if (!t->checked || rc < 0)
		return rc;
	if (op == MDB_PREV || op == MDB_LAST)
		return cfs_ranges_check(t, rc ? NULL : key, op == MDB_PREV ? &from : NULL) ?: rc;
	return cfs_ranges_check(t, &from, rc ? NULL : key) ?: rc;
}

int cfs_ms_db_move(struct cfs_tx *t, MDB_cursor *cur, const struct cfs_key *k, unsigned prefix_len, MDB_val *ret_k,
		   MDB_val *ret_v, MDB_cursor_op op)
{
	MDB_val key = { k->len, (void *)k->b }, v;
	int rc = move_cursor(t, cur, &key, &v, op);

	if (rc)
		return rc;
	if (key.mv_size < prefix_len || memcmp(key.mv_data, k->b, prefix_len))
		return ENOENT;
	*ret_k = key;
	*ret_v = v;
	return 0;
}

int cfs_ms_db_seek(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len, MDB_val *ret_k,
		   MDB_val *ret_v)
{
	if (in_view(t, k))
		return cfs_ms_view_seek(t, k, prefix_len, ret_k, ret_v);
	return cfs_ms_db_move(t, t->cur, k, prefix_len, ret_k, ret_v, MDB_SET_RANGE);
}

int cfs_ms_db_next(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len, MDB_val *ret_k,
		   MDB_val *ret_v)
{
	if (in_view(t, k))
		return cfs_ms_view_next(t, prefix_len, ret_k, ret_v);
	return cfs_ms_db_move(t, t->cur, k, prefix_len, ret_k, ret_v, MDB_NEXT);
}

int cfs_ms_db_seek_le(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len,
		      MDB_val *ret_k, MDB_val *ret_v)
{
	MDB_val key = { k->len, (void *)k->b };
	int rc = move_cursor(t, t->cur, &key, ret_v, MDB_SET_RANGE);

	if (rc == ENOENT)	/* all keys are smaller */
		return cfs_ms_db_move(t, t->cur, k, prefix_len, ret_k, ret_v, MDB_LAST);
	if (rc)
		return rc;
	if (key.mv_size == k->len && !memcmp(key.mv_data, k->b, k->len)) {
		*ret_k = key;
		return 0;
	}
	return cfs_ms_db_move(t, t->cur, k, prefix_len, ret_k, ret_v, MDB_PREV);
}
