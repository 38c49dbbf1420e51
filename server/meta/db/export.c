// SPDX-License-Identifier: MIT
/* export.c - see export.h. */
#include "server/meta/db/export.h"

#include "server/meta/db/env.h"
#include "server/meta/db/key_queue.h"

#include <stdlib.h>

#define SPARE_BYTES (128u << 10) /* for the record that crosses the limit */

struct cfs_export {
	struct cfs_db *db;
	struct cfs_export *sibling; /* in db->exports */
	struct cfs_key_queue written;
	struct cfs_key next; /* the scan continues at or after it */
	bool scanning;
	/* Of the exported records whose keys the scan has passed, and that are not pending. */
	uint64_t digest;
};

static bool has_scanned(const struct cfs_export *e, const struct cfs_key *key)
{
	const int order = memcmp(key->b, e->next.b, cfs_min(key->len, e->next.len));

	return !e->scanning || order < 0 || (!order && key->len < e->next.len);
}

/* With its checksum, and unverified: the export's digest covers it. */
static int get_stored(struct cfs_tx *t, const struct cfs_key *key, MDB_val *ret_value)
{
	return cfs_ms_db_err(
		mdb_get(t->txn, t->dbi, &(MDB_val){ key->len, (void *)key->b }, ret_value));
}

/* A key that is not pending has its exported value, also if this transaction is aborted later. */
static void note_write(struct cfs_export *e, struct cfs_tx *t, const struct cfs_key *key)
{
	MDB_val value;

	if (e->written.overflowed || cfs_key_queue_has(&e->written, key))
		return;
	if (has_scanned(e, key) && !get_stored(t, key, &value))
		e->digest -= cfs_digest_of(&(MDB_val){ key->len, (void *)key->b }, &value);
	cfs_key_queue_add(&e->written, key);
}

void cfs_export_note_write(struct cfs_tx *t, const struct cfs_key *key)
{
	for (struct cfs_export *e = t->db->exports; e; e = e->sibling)
		note_write(e, t, key);
}

int cfs_export_open(struct cfs_db *db, struct cfs_export **ret_export)
{
	struct cfs_export *e = calloc(1, sizeof(*e));

	if (!e)
		return -ENOMEM;
	e->db = db;
	e->scanning = true;
	cfs_key_init(&e->next, CFS_KEY_STATE);
	e->sibling = db->exports;
	db->exports = e;
	*ret_export = e;
	return 0;
}

void cfs_export_skip_scan(struct cfs_export *e)
{
	e->scanning = false;
	e->digest = e->db->digest;
}

void cfs_export_close(struct cfs_export *e)
{
	struct cfs_export **link;

	if (!e)
		return;
	for (link = &e->db->exports; *link != e; link = &(*link)->sibling)
		;
	*link = e->sibling;
	cfs_key_queue_free(&e->written);
	free(e);
}

struct cfs_export_status cfs_export_status(const struct cfs_export *e)
{
	return (struct cfs_export_status){ .scanning = e->scanning,
					   .overflowed = e->written.overflowed,
					   .pending_bytes = cfs_key_queue_bytes(&e->written) };
}

/* A NULL @value deletes the key. */
static int append(struct cfs_records *r, const MDB_val *key, const MDB_val *value)
{
	const size_t value_len = value ? value->mv_size : 0;
	const size_t end = r->len + CFS_RECORD_HEAD_BYTES + key->mv_size + value_len;
	const cfs_le16 key_field = cfs_cpu_to_le16((uint16_t)key->mv_size);
	const cfs_le32 value_field =
		cfs_cpu_to_le32(value ? (uint32_t)value_len : CFS_RECORD_DELETED);
	uint8_t *at;

	if (end > r->capacity) {
		at = realloc(r->bytes, end + SPARE_BYTES);
		if (!at)
			return -ENOMEM;
		r->bytes = at;
		r->capacity = end + SPARE_BYTES;
	}
	at = mempcpy(r->bytes + r->len, &key_field, sizeof(key_field));
	at = mempcpy(at, &value_field, sizeof(value_field));
	at = mempcpy(at, key->mv_data, key->mv_size);
	if (value_len)
		memcpy(at, value->mv_data, value_len);
	r->len = end;
	return 0;
}

/* It reads the last commit. What an open transaction has written is among the pending keys. */
int cfs_export_scan(struct cfs_export *e, struct cfs_records *records, size_t until_bytes)
{
	MDB_val key = { e->next.len, e->next.b }, value;
	int rc = cfs_db_read(e->db);

	for (MDB_cursor_op op = MDB_SET_RANGE; !rc; op = MDB_NEXT) {
		rc = cfs_ms_db_err(mdb_cursor_get(e->db->rd.cur, &key, &value, op));
		if (rc)
			break;
		if (key.mv_size > CFS_KEY_MAX)
			return -EUCLEAN;
		e->next.len = (uint32_t)key.mv_size;
		memcpy(e->next.b, key.mv_data, key.mv_size);
		if (records->len >= until_bytes)
			return 0;
		if (!cfs_key_queue_has(&e->written, &e->next))
			e->digest += cfs_digest_of(&key, &value);
		rc = append(records, &key, &value);
	}
	e->scanning = rc != ENOENT;
	return rc == ENOENT ? 0 : rc;
}

static bool is_whole(const struct cfs_export *e)
{
	return !e->scanning && !e->written.overflowed && !cfs_key_queue_bytes(&e->written);
}

int cfs_export_changes(struct cfs_export *e, struct cfs_records *records, size_t until_bytes)
{
	int rc = cfs_db_read(e->db);
	struct cfs_key key;

	while (!rc && records->len < until_bytes && cfs_key_queue_take(&e->written, &key)) {
		MDB_val value;

		rc = get_stored(&e->db->rd, &key, &value);
		if (!rc && has_scanned(e, &key))
			e->digest += cfs_digest_of(&(MDB_val){ key.len, key.b }, &value);
		if (rc >= 0)
			rc = append(records, &(MDB_val){ key.len, key.b }, rc ? NULL : &value);
	}
	return !rc && is_whole(e) && e->db->has_digest && e->digest != e->db->digest ? -EUCLEAN :
										       rc;
}
