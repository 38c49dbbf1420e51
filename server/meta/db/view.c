// SPDX-License-Identifier: MIT
/* view.c - see view.h. */
#include "server/meta/db/view.h"

#include "server/meta/db/ranges.h"

void cfs_ms_old_key(struct cfs_key *ret, const struct cfs_key *k, uint64_t epoch)
{
	cfs_key_init(ret, CFS_KEY_OLD);
	cfs_key_add_bytes(ret, k->b, k->len);
	cfs_key_add_u8(ret, 0); /* ends the name of an xattr */
	cfs_key_add_u64(ret, epoch);
}

int cfs_ms_old_decode(const MDB_val *key, struct cfs_key *ret_k, uint64_t *ret_epoch)
{
	if (key->mv_size < 1 + CFS_KEY_ID_LEN + CFS_OLD_SUFFIX_LEN || key->mv_size >= CFS_KEY_MAX)
		return -EUCLEAN;
	ret_k->len = 0;
	cfs_key_add_bytes(ret_k, (const uint8_t *)key->mv_data + 1,
			  key->mv_size - 1 - CFS_OLD_SUFFIX_LEN);
	*ret_epoch = cfs_key_get_u64(key->mv_data, (unsigned)(key->mv_size - sizeof(*ret_epoch)));
	return 0;
}

/* With a cursor of its own, because the transaction's may be in the middle of a listing. */
static int seek_old(struct cfs_tx *t, const struct cfs_key *from, unsigned prefix_len,
		    MDB_val *ret_k, MDB_val *ret_v)
{
	MDB_cursor *cursor;
	int rc = cfs_ms_db_err(mdb_cursor_open(t->txn, t->dbi, &cursor));

	if (rc)
		return rc;
	rc = cfs_ms_db_move(t, cursor, from, prefix_len, ret_k, ret_v, MDB_SET_RANGE);
	mdb_cursor_close(cursor);
	return rc;
}

int cfs_ms_first_saved(struct cfs_tx *t, const struct cfs_key *k, uint64_t *ret_epoch)
{
	for (*ret_epoch = 0;; ++*ret_epoch) {
		struct cfs_key from, found;
		MDB_val key, old;
		int rc;

		cfs_ms_old_key(&from, k, *ret_epoch);
		rc = seek_old(t, &from, from.len - (unsigned)sizeof(uint64_t), &key, &old);
		if (!rc)
			rc = cfs_ms_old_decode(&key, &found, ret_epoch);
		if (rc || old.mv_size > 1)
			return rc;
	}
}

/* 0 with the saved value; ENOENT: saved as absent; EAGAIN: not saved. */
static int get_saved(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v)
{
	struct cfs_key from;
	MDB_val key, old;
	int rc;

	cfs_ms_old_key(&from, k, t->view->epoch);
	rc = seek_old(t, &from, from.len - (unsigned)sizeof(uint64_t), &key, &old);
	if (rc || !old.mv_size)
		return rc == ENOENT ? EAGAIN : rc ? rc : -EUCLEAN;
	*ret_v = (MDB_val){ old.mv_size - 1, (uint8_t *)old.mv_data + 1 };
	return *(const uint8_t *)old.mv_data ? 0 : ENOENT;
}

int cfs_ms_view_get(struct cfs_tx *t, const struct cfs_key *k, MDB_val *ret_v)
{
	const MDB_val key = { k->len, (void *)k->b };
	const int rc = get_saved(t, k, ret_v);

	/* If a damaged record has been saved, only the range that it came from shows that. */
	return rc == EAGAIN ? cfs_ms_live_get(t, k, ret_v) : cfs_ranges_check(t, &key, &key) ?: rc;
}

static int compare(const struct cfs_key *a, const MDB_val *b)
{
	const int order = memcmp(a->b, b->mv_data, cfs_min((size_t)a->len, b->mv_size));

	return order ? order : (a->len > b->mv_size) - (a->len < b->mv_size);
}

/* The first key in the range that has any OLD record, from view->at on or after it. */
static int next_saved_key(struct cfs_tx *t, unsigned prefix_len, bool after, struct cfs_key *ret)
{
	struct cfs_key from;
	uint64_t epoch;
	MDB_val key, v;
	int rc;

	cfs_ms_old_key(&from, &t->view->at, after ? UINT64_MAX : 0);
	rc = seek_old(t, &from, 1 + prefix_len, &key, &v);
	return rc ? rc : cfs_ms_old_decode(&key, ret, &epoch);
}

static int take_live(struct cfs_view *view, const MDB_val *key)
{
	if (key->mv_size >= CFS_KEY_MAX - CFS_OLD_SUFFIX_LEN - 1)
		return -EUCLEAN;
	view->at.len = 0;
	cfs_key_add_bytes(&view->at, key->mv_data, key->mv_size);
	return 0;
}

/* Moves view->at to the next key that is live or saved. EAGAIN: the snapshot lacks that one. */
static int merge_step(struct cfs_tx *t, unsigned prefix_len, bool after, MDB_val *ret_v)
{
	struct cfs_view *view = t->view;
	struct cfs_key saved = { .len = 0 }, from = view->at;
	const int saved_rc = next_saved_key(t, prefix_len, after, &saved);
	int rc, order;
	MDB_val key;

	if (after)
		cfs_key_add_u8(&from, 0);
	rc = saved_rc < 0 ?
		     saved_rc :
		     cfs_ms_db_move(t, t->cur, &from, prefix_len, &key, ret_v, MDB_SET_RANGE);
	view->plain = saved_rc == ENOENT;
	if (rc < 0 || (rc && view->plain))
		return rc;
	order = view->plain ? 1 : rc ? -1 : compare(&saved, &key);
	if (order > 0)
		return take_live(view, &key);
	view->at = saved;
	rc = get_saved(t, &saved, ret_v);
	if (rc == EAGAIN)
		return order ? EAGAIN : 0;
	return rc == ENOENT ? EAGAIN : rc;
}

static int merge(struct cfs_tx *t, unsigned prefix_len, bool after, MDB_val *ret_k, MDB_val *ret_v)
{
	struct cfs_view *view = t->view;
	int rc;

	while ((rc = merge_step(t, prefix_len, after, ret_v)) == EAGAIN) {
		if (!view->skips_left)
			return CFS_VIEW_MORE;
		view->skips_left--;
		after = true;
	}
	*ret_k = (MDB_val){ view->at.len, view->at.b };
	return rc;
}

int cfs_ms_view_seek(struct cfs_tx *t, const struct cfs_key *k, unsigned prefix_len, MDB_val *ret_k,
		     MDB_val *ret_v)
{
	t->view->at = *k;
	return merge(t, prefix_len, false, ret_k, ret_v);
}

int cfs_ms_view_next(struct cfs_tx *t, unsigned prefix_len, MDB_val *ret_k, MDB_val *ret_v)
{
	if (t->view->plain)
		return cfs_ms_db_move(t, t->cur, &t->view->at, prefix_len, ret_k, ret_v, MDB_NEXT);
	return merge(t, prefix_len, true, ret_k, ret_v);
}
