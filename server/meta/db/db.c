/* SPDX-License-Identifier: MIT */
/* db.c - the few LMDB calls the state machine makes, with our keys and our errors. See db.h. */
#include "server/meta/db/db.h"

#include "server/meta/db/digest.h"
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

int cfs_ms_live_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v)
{
	MDB_val key = { k->len, (void *)k->b };

	return cfs_ranges_check(t, &key, &key) ?: cfs_ms_db_err(mdb_get(t->txn, t->dbi, &key, ret_v));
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
	if (t->written)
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
	MDB_val key = { k->len, (void *)k->b }, val = { len, (void *)v }, old = val;
	uint64_t change = cfs_digest_of(&key, &val);
	MDB_cursor *cursor;
	int rc = mdb_cursor_open(t->txn, t->dbi, &cursor);

	if (rc)
		return cfs_ms_db_err(rc);
	CFS_ASSERT(!t->view);
	note_write(t, k);
	rc = mdb_cursor_put(cursor, &key, &old, MDB_NOOVERWRITE);
	if (rc == MDB_KEYEXIST) {
		change -= cfs_digest_of(&key, &old);
		rc = mdb_cursor_put(cursor, &key, &val, 0);
	}
	mdb_cursor_close(cursor);
	if (!rc)
		add_to_digest(t, &key, change);
	return cfs_ms_db_err(rc);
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
		rc = cfs_ms_db_err(mdb_cursor_get(cur, key, ret_v, op));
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
