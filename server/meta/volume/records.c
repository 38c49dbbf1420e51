// SPDX-License-Identifier: MIT
/* records.c - reads and writes the records of records.h. */
#include "server/meta/volume/volume_i.h"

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

uint64_t cfs_ms_new_id(struct cfs_tx *t)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);

	s->last_id = cfs_max(s->last_id + 1, t->index);
	return s->last_id;
}

int cfs_ms_volumes_load(struct cfs_tx *t)
{
	struct cfs_volumes_state *s = cfs_ms_volumes(t);
	struct cfs_key k;
	int rc;

	cfs_key_init(&k, CFS_KEY_VOLUMES);
	rc = cfs_ms_optional(cfs_ms_words_at(t, &k, s, sizeof(*s), NULL));
	return !rc && s->phase > CFS_COUNT_READY ? -EUCLEAN : rc;
}

int cfs_ms_volumes_store(struct cfs_tx *t)
{
	const struct cfs_volumes_state *s = cfs_ms_volumes(t);
	const int rc = cfs_ms_totals_flush(t);
	struct cfs_key k;

	cfs_key_init(&k, CFS_KEY_VOLUMES);
	return rc || s->phase == CFS_COUNT_ABSENT ? rc :
						    cfs_ms_words_put(t, &k, s, sizeof(*s), NULL);
}

int cfs_ms_volumes_ready(const struct cfs_tx *t)
{
	const uint64_t phase = cfs_ms_volumes(t)->phase;

	return phase == CFS_COUNT_READY ? 0 : phase == CFS_COUNT_ABSENT ? EOPNOTSUPP : EINPROGRESS;
}

const struct cfs_volumes_state *cfs_meta_volumes(const struct cfs_meta *m)
{
	return &m->st.volumes;
}

int cfs_ms_volume_get(struct cfs_tx *t, uint64_t root, struct cfs_volume *ret)
{
	return cfs_ms_words_get(t, CFS_KEY_VOLUME, root, ret, sizeof(*ret), NULL);
}

int cfs_ms_volume_put(struct cfs_tx *t, uint64_t root, const struct cfs_volume *volume)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_VOLUME, root);
	return cfs_ms_words_put(t, &k, volume, sizeof(*volume), NULL);
}

int cfs_ms_dirsum_get(struct cfs_tx *t, uint64_t dir, struct cfs_dirsum *ret,
		      struct cfs_tail *ret_name)
{
	return cfs_ms_words_get(t, CFS_KEY_DIRSUM, dir, ret, sizeof(*ret), ret_name);
}

int cfs_ms_dirsum_put(struct cfs_tx *t, uint64_t dir, const struct cfs_dirsum *sum,
		      const struct cfs_tail *name)
{
	static const struct cfs_totals nothing;
	struct cfs_key k;
	int rc;

	cfs_key_u64(&k, CFS_KEY_DIRSUM, dir);
	if (sum->flags & CFS_DIRSUM_GONE && !memcmp(&sum->total, &nothing, sizeof(nothing)))
		return cfs_ms_vol_del(t, sum->volume, &k);
	rc = cfs_ms_preserve(t, sum->volume, &k);
	return rc ? rc : cfs_ms_words_put(t, &k, sum, sizeof(*sum), name);
}

void cfs_ms_usage_key(struct cfs_key *k, uint64_t volume, enum cfs_limit_kind kind, uint64_t id)
{
	cfs_key_u64x2(k, CFS_KEY_USAGE, volume, kind);
	cfs_key_add_u64(k, id);
}

int cfs_ms_usage_get(struct cfs_tx *t, const struct cfs_key *k, struct cfs_usage *ret)
{
	return cfs_ms_optional(cfs_ms_words_at(t, k, ret, sizeof(*ret), NULL));
}

int cfs_ms_usage_put(struct cfs_tx *t, const struct cfs_key *k, const struct cfs_usage *usage)
{
	MDB_val v;
	int rc;

	if (usage->bytes || usage->inodes || usage->limit_bytes || usage->limit_inodes)
		return cfs_ms_words_put(t, k, usage, sizeof(*usage), NULL);
	rc = cfs_ms_db_get(t, k, &v);
	return rc ? cfs_ms_optional(rc) : cfs_ms_db_del(t, k);
}
