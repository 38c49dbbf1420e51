// SPDX-License-Identifier: MIT
/*
 * words.c - reads and writes records that consist of little-endian 64-bit words and an optional
 * tail of bytes, under keys of one or two numbers.
 */
#include "server/meta/meta_i.h"

#define WORDS_BYTES_MAX sizeof(struct cfs_mirror)

int cfs_ms_words_decode(const MDB_val *v, void *words, size_t size, struct cfs_tail *ret_tail)
{
	const uint8_t *bytes = v->mv_data;

	if (v->mv_size < size || v->mv_size - size > sizeof(ret_tail->bytes))
		return -EUCLEAN;
	for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
		const uint64_t word = cfs_get_le64(bytes + at);

		memcpy((uint8_t *)words + at, &word, sizeof(word));
	}
	if (ret_tail)
		cfs_ms_tail_set(ret_tail, bytes + size, (uint32_t)(v->mv_size - size));
	return 0;
}

int cfs_ms_words_at(struct cfs_tx *t, const struct cfs_key *k, void *words, size_t size,
		    struct cfs_tail *ret_tail)
{
	MDB_val v;
	const int rc = cfs_ms_db_get(t, k, &v);

	memset(words, 0, size);
	if (ret_tail)
		ret_tail->len = 0;
	return rc ? rc : cfs_ms_words_decode(&v, words, size, ret_tail);
}

int cfs_ms_words_get(struct cfs_tx *t, enum cfs_key_type type, uint64_t id, void *words,
		     size_t size, struct cfs_tail *ret_tail)
{
	struct cfs_key k;

	cfs_key_u64(&k, type, id);
	return cfs_ms_words_at(t, &k, words, size, ret_tail);
}

int cfs_ms_words_put(struct cfs_tx *t, const struct cfs_key *k, const void *words, size_t size,
		     const struct cfs_tail *tail)
{
	uint8_t bytes[WORDS_BYTES_MAX + sizeof(tail->bytes)];

	CFS_ASSERT(size <= WORDS_BYTES_MAX);
	for (size_t at = 0; at < size; at += sizeof(uint64_t)) {
		uint64_t word;

		memcpy(&word, (const uint8_t *)words + at, sizeof(word));
		word = cfs_cpu_to_le64(word);
		memcpy(bytes + at, &word, sizeof(word));
	}
	if (tail)
		memcpy(bytes + size, tail->bytes, tail->len);
	return cfs_ms_db_put(t, k, bytes, size + (tail ? tail->len : 0));
}

void cfs_ms_tail_set(struct cfs_tail *tail, const void *bytes, uint32_t len)
{
	CFS_ASSERT(len <= sizeof(tail->bytes));
	tail->len = len;
	if (len)
		memcpy(tail->bytes, bytes, len);
}

static int next_last(struct cfs_tx *t, const struct cfs_key *k, uint64_t *id, MDB_val *ret_v)
{
	const unsigned prefix_len = k->len - (unsigned)sizeof(*id);
	MDB_val key;
	const int rc = cfs_ms_db_seek(t, k, prefix_len, &key, ret_v);

	if (rc)
		return rc;
	if (key.mv_size < k->len)
		return -EUCLEAN;
	*id = cfs_key_get_u64(key.mv_data, prefix_len);
	return 0;
}

int cfs_ms_next_id(struct cfs_tx *t, enum cfs_key_type type, uint64_t *id, MDB_val *ret_v)
{
	struct cfs_key k;

	cfs_key_u64(&k, type, *id);
	return next_last(t, &k, id, ret_v);
}

int cfs_ms_next_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t *id,
		     MDB_val *ret_v)
{
	struct cfs_key k;

	cfs_key_u64x2(&k, type, first, *id);
	return next_last(t, &k, id, ret_v);
}

int cfs_ms_clear_key(struct cfs_tx *t, const struct cfs_key *k)
{
	MDB_val v;
	const int rc = cfs_ms_db_get(t, k, &v);

	if (rc)
		return rc == ENOENT ? 0 : rc;
	return cfs_ms_db_del(t, k);
}

int cfs_ms_clear_id(struct cfs_tx *t, enum cfs_key_type type, uint64_t id)
{
	struct cfs_key k;

	cfs_key_u64(&k, type, id);
	return cfs_ms_clear_key(t, &k);
}

int cfs_ms_del_id(struct cfs_tx *t, enum cfs_key_type type, uint64_t id)
{
	struct cfs_key k;

	cfs_key_u64(&k, type, id);
	return cfs_ms_db_del(t, &k);
}

int cfs_ms_del_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t id)
{
	struct cfs_key k;

	cfs_key_u64x2(&k, type, first, id);
	return cfs_ms_db_del(t, &k);
}

int cfs_ms_get_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t id,
		    void *words, size_t size)
{
	struct cfs_key k;

	cfs_key_u64x2(&k, type, first, id);
	return cfs_ms_words_at(t, &k, words, size, NULL);
}

int cfs_ms_put_pair(struct cfs_tx *t, enum cfs_key_type type, uint64_t first, uint64_t id,
		    const void *words, size_t size, const struct cfs_tail *tail)
{
	struct cfs_key k;

	cfs_key_u64x2(&k, type, first, id);
	return cfs_ms_words_put(t, &k, words, size, tail);
}
