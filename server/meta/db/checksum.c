// SPDX-License-Identifier: MIT
/* checksum.c - see checksum.h. */
#include "server/meta/db/checksum.h"

#include "base/crc32c.h"
#include "server/meta/db/env.h"

#include <stdlib.h>

#define ALL_KEYS 0xffu
#define STEP_RECORDS 1024u
#define STEP_BYTES (256u << 10)

cfs_le32 cfs_checksum_of(const MDB_val *key, const MDB_val *value)
{
	const uint32_t crc = cfs_crc32c(0, key->mv_data, key->mv_size);

	return cfs_cpu_to_le32(value->mv_size ? cfs_crc32c(crc, value->mv_data, value->mv_size) :
						crc);
}

bool cfs_checksums_are_complete(const struct cfs_key *end)
{
	return end->len && end->b[0] == ALL_KEYS;
}

static bool is_singleton(const MDB_val *key)
{
	return key->mv_size == 1 && *(const uint8_t *)key->mv_data < CFS_KEY_INODE;
}

bool cfs_checksum_covers(const struct cfs_key *end, const MDB_val *key)
{
	return !is_singleton(key) &&
	       (cfs_checksums_are_complete(end) ||
		cfs_digest_compare(key, &(MDB_val){ end->len, (void *)end->b }) < 0);
}

bool cfs_checksum_strip(const struct cfs_key *end, const MDB_val *key, MDB_val *value)
{
	cfs_le32 stored;

	if (!cfs_checksum_covers(end, key))
		return true;
	if (key->mv_size > CFS_KEY_MAX || value->mv_size < sizeof(stored) ||
	    value->mv_size > CFS_CHECKED_VALUE_MAX + sizeof(stored))
		return false;
	value->mv_size -= sizeof(stored);
	memcpy(&stored, (const uint8_t *)value->mv_data + value->mv_size, sizeof(stored));
	return stored == cfs_checksum_of(key, value);
}

int cfs_checksums_load(struct cfs_tx *t)
{
	struct cfs_key k;
	MDB_val end;
	int rc;

	cfs_key_init(&k, CFS_KEY_CHECKSUMS);
	rc = cfs_ms_db_get(t, &k, &end);
	if (rc)
		return rc == ENOENT ? 0 : rc;
	if (end.mv_size > CFS_KEY_MAX)
		return -EUCLEAN;
	t->checksums_end.len = 0;
	cfs_key_add_bytes(&t->checksums_end, end.mv_data, end.mv_size);
	t->db->checksums_end = t->checksums_end;
	return 0;
}

/* Rewrites the first record from t->checksums_end on, and advances that. ENOENT: there is none. */
static int convert_next(struct cfs_tx *t, size_t *bytes)
{
	struct cfs_key *end = &t->checksums_end, k = { .len = 0 };
	MDB_val key, value;
	void *copy;
	int rc = cfs_ms_db_move(t, t->cur, end, 0, &key, &value, MDB_SET_RANGE);

	if (rc)
		return rc;
	if (key.mv_size >= CFS_KEY_MAX ||
	    (!is_singleton(&key) && value.mv_size > CFS_CHECKED_VALUE_MAX))
		return -EUCLEAN;
	cfs_key_add_bytes(&k, key.mv_data, key.mv_size);
	*end = k;
	cfs_key_add_u8(end, 0);
	if (is_singleton(&key))
		return 0;
	copy = malloc(value.mv_size + 1);
	if (!copy)
		return -ENOMEM;
	*bytes += value.mv_size;
	rc = cfs_ms_db_put(t, &k, memcpy(copy, value.mv_data, value.mv_size), value.mv_size);
	free(copy);
	return rc;
}

/* A wrong record gets a matching checksum, but it keeps the digest wrong for the next pass. */
int cfs_checksums_extend(struct cfs_tx *t)
{
	struct cfs_key *end = &t->checksums_end, first, k;
	size_t bytes = 0;
	int rc = 0;

	if (cfs_checksums_are_complete(end))
		return 0;
	if (!end->len)
		cfs_key_init(end, CFS_KEY_STATE);
	first = *end;
	for (unsigned i = 0; !rc && i < STEP_RECORDS && bytes < STEP_BYTES; i++)
		rc = convert_next(t, &bytes);
	if (rc == ENOENT)
		*end = (struct cfs_key){ .len = 1, .b = { ALL_KEYS } };
	else if (rc)
		return rc;
	/* The longer records split each full page in two, which could double the file. */
	rc = cfs_ms_db_tighten(t, &first, end);
	cfs_key_init(&k, CFS_KEY_CHECKSUMS);
	return rc ?: cfs_ms_db_put(t, &k, end->b, end->len);
}
