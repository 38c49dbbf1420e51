// SPDX-License-Identifier: MIT
/*
 * owned.c - what each user has of the shared tables, so that none can exhaust one.
 *
 * Nothing here runs when an item ends. A record counts only while its item exists, and the user's
 * next addition deletes the stale ones. A scan thus costs at most that user's limit.
 */
#include "server/meta/volume/volume_i.h"

static void owned_key(struct cfs_key *k, enum cfs_owned_kind kind, uint32_t uid, uint64_t id)
{
	cfs_key_init(k, CFS_KEY_OWNED);
	cfs_key_add_u8(k, (uint8_t)kind);
	cfs_key_add_u64(k, uid);
	cfs_key_add_u64(k, id);
}

static int item_exists(struct cfs_tx *t, enum cfs_owned_kind kind, uint64_t id)
{
	static const enum cfs_key_type types[] = { [CFS_OWNED_SNAPSHOT] = CFS_KEY_SNAP,
						   [CFS_OWNED_SCHEDULED_DIR] = CFS_KEY_SCHEDULE,
						   [CFS_OWNED_JOB] = CFS_KEY_JOB,
						   [CFS_OWNED_VOLUME] = CFS_KEY_VOLUME };
	struct cfs_key k;
	MDB_val key, v;

	cfs_key_u64(&k, types[kind], id);
	return cfs_ms_db_seek(t, &k, k.len, &key, &v);
}

static int next_record(struct cfs_tx *t, enum cfs_owned_kind kind, uint32_t uid, uint64_t *id,
		       uint64_t *ret_bytes)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	owned_key(&k, kind, uid, *id);
	rc = cfs_ms_db_seek(t, &k, k.len - (unsigned)sizeof(*id), &key, &v);
	if (rc || key.mv_size != k.len)
		return rc ? rc : -EUCLEAN;
	*id = cfs_key_get_u64(key.mv_data, k.len - (unsigned)sizeof(*id));
	return cfs_ms_words_decode(&v, ret_bytes, sizeof(*ret_bytes), NULL);
}

int cfs_ms_owned_next(struct cfs_tx *t, enum cfs_owned_kind kind, uint32_t uid, uint64_t *id,
		      uint64_t *ret_bytes)
{
	int rc;

	for (; !(rc = next_record(t, kind, uid, id, ret_bytes)); ++*id) {
		rc = item_exists(t, kind, *id);
		if (rc != ENOENT)
			break;
	}
	return rc;
}

int cfs_ms_owned_below(struct cfs_tx *t, enum cfs_owned_kind kind, uint32_t uid, uint32_t max)
{
	uint64_t bytes;
	int rc = 0;

	for (uint64_t id = 0; !rc && max; id++, max--)
		rc = cfs_ms_owned_next(t, kind, uid, &id, &bytes);
	return rc ? cfs_ms_optional(rc) : EMLINK;
}

int cfs_ms_owned_add(struct cfs_tx *t, enum cfs_owned_kind kind, uint32_t uid, uint64_t id)
{
	struct cfs_key k;
	uint64_t bytes;
	int rc = 0;

	if (!cfs_ms_level_3(t))
		return 0;
	for (uint64_t old = 0; !rc && !(rc = next_record(t, kind, uid, &old, &bytes)); old++) {
		owned_key(&k, kind, uid, old);
		rc = item_exists(t, kind, old);
		if (rc == ENOENT)
			rc = cfs_ms_db_del(t, &k);
	}
	bytes = 0;
	owned_key(&k, kind, uid, id);
	return rc < 0 ? rc : cfs_ms_words_put(t, &k, &bytes, sizeof(bytes), NULL);
}

int cfs_ms_owned_charge(struct cfs_tx *t, uint64_t epoch, int64_t bytes)
{
	struct cfs_snapshot snap;
	struct cfs_key k;
	uint64_t sum;
	int rc = cfs_ms_level_3(t) ? cfs_ms_snapshot_get(t, epoch, &snap, NULL) : ENOENT;

	if (rc || !(snap.uid & CFS_SNAP_CHARGED))
		return cfs_ms_optional(rc);
	owned_key(&k, CFS_OWNED_SNAPSHOT, (uint32_t)snap.uid, epoch);
	rc = cfs_ms_optional(cfs_ms_words_at(t, &k, &sum, sizeof(sum), NULL));
	sum = (uint64_t)cfs_max((int64_t)sum + bytes, (int64_t)0);
	return rc ? rc : cfs_ms_words_put(t, &k, &sum, sizeof(sum), NULL);
}
