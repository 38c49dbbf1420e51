// SPDX-License-Identifier: MIT
/* digest.c - see digest.h. */
#include "server/meta/db/digest.h"

#include "base/hash.h"
#include "base/limit.h"
#include "server/meta/db/db.h"

CFS_LIMIT(STEP_BYTES, 256u << 10, 1024);
#define RECORD_OVERHEAD_BYTES 10u
#define PAGE_BYTES_MIN 4096u

struct walk {
	MDB_txn *txn;
	MDB_dbi dbi;
	MDB_val previous; /* key; empty before the first */
	size_t value_bytes_max;
	const MDB_val *last; /* key; or NULL */
	size_t bytes;
};

uint64_t cfs_digest_of(const MDB_val *key, const MDB_val *value)
{
	if (key->mv_size == 1 && *(const uint8_t *)key->mv_data == CFS_KEY_DIGEST)
		return 0;
	return cfs_hash64(value->mv_data, value->mv_size,
			  cfs_hash64(key->mv_data, key->mv_size, 0));
}

int cfs_digest_compare(const MDB_val *a, const MDB_val *b)
{
	const int order = memcmp(a->mv_data, b->mv_data, cfs_min(a->mv_size, b->mv_size));

	return order ?: (a->mv_size > b->mv_size) - (a->mv_size < b->mv_size);
}

static MDB_val last_key(const struct cfs_digest_scan *scan)
{
	return (MDB_val){ scan->last.len, (void *)scan->last.b };
}

bool cfs_digest_has_scanned(const struct cfs_digest_scan *scan, const MDB_val *key)
{
	const MDB_val last = last_key(scan);

	return cfs_digest_compare(key, &last) <= 0;
}

static bool is_found(const struct walk *w, MDB_val key)
{
	MDB_val value;

	return !key.mv_size || !mdb_get(w->txn, w->dbi, &key, &value);
}

static bool share_page(const MDB_val *a, const MDB_val *b)
{
	return (uintptr_t)a->mv_data / PAGE_BYTES_MIN == (uintptr_t)b->mv_data / PAGE_BYTES_MIN;
}

/* A scan reads no key of a branch page. Lookups of each leaf's first and last key test those. */
static bool is_in_place(const struct walk *w, const MDB_val *key, const MDB_val *value)
{
	if (!key->mv_size || key->mv_size > CFS_KEY_MAX || value->mv_size > w->value_bytes_max ||
	    cfs_digest_compare(&w->previous, key) >= 0)
		return false;
	return share_page(&w->previous, key) || (is_found(w, w->previous) && is_found(w, *key));
}

/* Returns LMDB's code. */
static int resume(const struct cfs_digest_scan *scan, MDB_cursor *cursor, MDB_val *ret_key,
		  MDB_val *ret_value)
{
	const MDB_val last = last_key(scan);
	int rc;

	*ret_key = last;
	rc = mdb_cursor_get(cursor, ret_key, ret_value, last.mv_size ? MDB_SET_RANGE : MDB_FIRST);
	return rc || cfs_digest_compare(ret_key, &last) ?
		       rc :
		       mdb_cursor_get(cursor, ret_key, ret_value, MDB_NEXT);
}

static int read_records(struct cfs_digest_scan *scan, struct walk *w, MDB_cursor *cursor)
{
	MDB_val key, value;
	size_t bytes = 0;
	int rc = resume(scan, cursor, &key, &value);

	for (; !rc; rc = mdb_cursor_get(cursor, &key, &value, MDB_NEXT)) {
		if (!is_in_place(w, &key, &value) || (!bytes && cfs_digest_has_scanned(scan, &key)))
			return -EUCLEAN;
		if (w->last && cfs_digest_compare(&key, w->last) > 0)
			rc = MDB_NOTFOUND;
		if (rc || bytes >= w->bytes)
			break;
		scan->sum += cfs_digest_of(&key, &value);
		bytes += key.mv_size + value.mv_size + RECORD_OVERHEAD_BYTES;
		w->previous = key;
	}
	if (bytes) {
		scan->last.len = (uint32_t)w->previous.mv_size;
		memcpy(scan->last.b, w->previous.mv_data, w->previous.mv_size);
	}
	if (!is_found(w, w->previous))
		return -EUCLEAN;
	if (rc == MDB_NOTFOUND)
		return 0;
	return rc ? cfs_ms_db_err(rc) : -EAGAIN;
}

int cfs_digest_scan_range(struct cfs_digest_scan *scan, MDB_txn *txn, MDB_dbi dbi,
			  const MDB_val *last, size_t bytes)
{
	struct walk w = {
		.txn = txn, .dbi = dbi, .previous = { 0, "" }, .last = last, .bytes = bytes
	};
	MDB_cursor *cursor;
	MDB_stat stat;
	int rc = mdb_stat(txn, dbi, &stat) ?: mdb_cursor_open(txn, dbi, &cursor);

	if (rc)
		return rc == MDB_NOTFOUND ? -EUCLEAN : cfs_ms_db_err(rc);
	w.value_bytes_max = stat.ms_psize * (1 + stat.ms_overflow_pages);
	rc = read_records(scan, &w, cursor);
	mdb_cursor_close(cursor);
	return rc;
}

int cfs_digest_scan_step(struct cfs_digest_scan *scan, MDB_txn *txn, MDB_dbi dbi)
{
	return cfs_digest_scan_range(scan, txn, dbi, NULL, STEP_BYTES);
}
