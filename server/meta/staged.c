// SPDX-License-Identifier: MIT
/* staged.c - see staged.h. */
#include "server/meta/staged.h"

#include "base/crc32c.h"
#include "server/meta/level.h"
#include "server/meta/meta_i.h"

#include <stdlib.h>

#define KEY_LEN 17u /* without the checksum of level 5 */
#define CHECKED_KEY_LEN (KEY_LEN + sizeof(cfs_le32))
#define HINTS_MIN 16u

static void staged_key(struct cfs_key *k, const struct cfs_oid *oid)
{
	cfs_key_u64x2(k, CFS_KEY_STAGED, cfs_le64_to_cpu(oid->owner), cfs_le64_to_cpu(oid->seq));
}

static void add_checksum(struct cfs_key *k, const void *data, size_t len)
{
	const cfs_le32 crc = cfs_cpu_to_le32(cfs_crc32c(cfs_crc32c(0, k->b, k->len), data, len));

	memcpy(k->b + k->len, &crc, sizeof(crc));
	k->len += sizeof(crc);
}

/* Finds the record of @oid, and its whole key. */
static int look_up(struct cfs_tx *t, const struct cfs_oid *oid, struct cfs_key *ret_key,
		   MDB_val *ret_value)
{
	MDB_val key;
	int rc;

	staged_key(ret_key, oid);
	rc = cfs_ms_db_seek(t, ret_key, KEY_LEN, &key, ret_value);
	if (rc)
		return rc;
	if (key.mv_size != KEY_LEN && key.mv_size != CHECKED_KEY_LEN)
		return -EUCLEAN;
	memcpy(ret_key->b, key.mv_data, key.mv_size);
	ret_key->len = (uint32_t)key.mv_size;
	return 0;
}

static bool is_large(size_t len)
{
	return len > CFS_STAGE_MAX;
}

static uint32_t quarters_of(size_t len)
{
	if (len <= CFS_STAGE_MAX / 4)
		return 1;
	return is_large(len) ? 8 : 4;
}

static bool fits(const struct cfs_tx *t, size_t len)
{
	if (t->version >= CFS_LOG_VERSION_LEVEL_4)
		return t->m->st.staged_quarters + quarters_of(len) <= CFS_META_STAGED_SMALL_MAX;
	return t->m->st.staged + t->m->st.staged_large + is_large(len) < CFS_META_STAGED_MAX;
}

static void count(struct cfs_tx *t, size_t len, int change)
{
	t->m->st.staged += (uint32_t)change;
	t->m->st.staged_quarters += (uint32_t)change * quarters_of(len);
	t->m->st.staged_large += is_large(len) ? (uint32_t)change : 0;
}

int cfs_ms_staged_load(struct cfs_tx *t)
{
	struct cfs_key k;
	MDB_val key, v;
	int rc;

	t->m->st.staged = t->m->st.staged_large = t->m->st.staged_quarters = 0;
	cfs_key_init(&k, CFS_KEY_STAGED);
	for (rc = cfs_ms_db_seek(t, &k, 1, &key, &v); !rc; rc = cfs_ms_db_next(t, &k, 1, &key, &v))
		count(t, v.mv_size, 1);
	return rc == ENOENT ? 0 : rc;
}

int cfs_ms_staged_check(const struct cfs_tx *t, const uint8_t *exts, uint32_t n_extents,
			uint32_t len)
{
	struct cfs_extent first, e;

	if (!n_extents)
		return EINVAL;
	cfs_copy_elem(&first, exts, 0);
	for (uint32_t i = 0; i < n_extents; i++) {
		cfs_copy_elem(&e, exts, i);
		if (cfs_le32_to_cpu(e.obj_len) != len || e.oid.seq != first.oid.seq)
			return EINVAL;
	}
	return fits(t, len) ? 0 : EMSGSIZE;
}

int cfs_ms_staged_put(struct cfs_tx *t, const struct cfs_oid *oid, const uint8_t *data,
		      uint32_t len)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	rc = look_up(t, oid, &k, &v);
	if (rc != ENOENT) /* Objects are immutable: if a client reuses a name, the first stays. */
		return rc;
	if (t->version >= CFS_LOG_VERSION_LEVEL_5)
		add_checksum(&k, data, len);
	count(t, len, 1);
	return cfs_ms_db_put(t, &k, data, len);
}

int cfs_ms_op_destaged(struct cfs_tx *t, const uint8_t *body, uint32_t len)
{
	if (len % sizeof(struct cfs_oid))
		return CFS_E_PROTO;
	for (uint32_t i = 0; i < len / sizeof(struct cfs_oid); i++) {
		struct cfs_oid oid;
		struct cfs_key k;
		MDB_val v;
		int rc;

		cfs_copy_elem(&oid, body, i);
		rc = look_up(t, &oid, &k, &v);
		if (rc == ENOENT) /* An earlier leader logged it too. */
			continue;
		if (!rc)
			rc = cfs_ms_db_del(t, &k);
		if (rc)
			return rc;
		count(t, v.mv_size, -1);
	}
	return 0;
}

void cfs_ms_staged_hint(struct cfs_tx *t, uint64_t ino, const struct cfs_ext *e)
{
	struct cfs_meta *m = t->m;

	if (m->n_hints == m->hints_max) {
		const uint32_t max = cfs_max(2 * m->hints_max, HINTS_MIN);
		struct cfs_staged_hint *hints = NULL;

		if (max <= CFS_META_STAGED_SMALL_MAX)
			hints = reallocarray(m->hints, max, sizeof(*hints));
		if (!hints)
			return;
		m->hints = hints;
		m->hints_max = max;
	}
	m->hints[m->n_hints++] =
		(struct cfs_staged_hint){ .oid = e->oid, .ino = ino, .off = e->off, .len = e->len };
}

uint32_t cfs_meta_staged_take_hints(struct cfs_meta *m, struct cfs_staged_hint **ret_hints)
{
	const uint32_t n = m->n_hints;

	*ret_hints = m->hints;
	m->hints = NULL;
	m->n_hints = m->hints_max = 0;
	return n;
}

bool cfs_meta_staged_is_filling(const struct cfs_meta *m)
{
	if (cfs_meta_level(m) >= CFS_LEVEL_4)
		return m->st.staged_quarters >= CFS_META_STAGED_SMALL_MAX / 4;
	return m->st.staged + m->st.staged_large >= CFS_META_STAGED_MAX / 4;
}

uint32_t cfs_meta_staged_count(const struct cfs_meta *m)
{
	return m->st.staged;
}

static int decode(const MDB_val *key, const MDB_val *v, struct cfs_staged *ret)
{
	struct cfs_key k;

	if (key->mv_size < KEY_LEN || !v->mv_size || v->mv_size > CFS_STAGE_LARGE_MAX)
		return -EUCLEAN;
	*ret = (struct cfs_staged){
		.oid = { .owner = cfs_cpu_to_le64(cfs_key_get_u64(key->mv_data, 1)),
			 .seq = cfs_cpu_to_le64(cfs_key_get_u64(key->mv_data, 9)) },
		.data = v->mv_data,
		.len = (uint32_t)v->mv_size,
	};
	staged_key(&k, &ret->oid);
	if (key->mv_size != KEY_LEN)
		add_checksum(&k, ret->data, ret->len);
	return key->mv_size != k.len || memcmp(key->mv_data, k.b, k.len) ? -EUCLEAN : 0;
}

/* The first record whose key is not below @from, and shares @prefix_len bytes with that. */
static int find(struct cfs_meta *m, const struct cfs_key *from, uint32_t prefix_len,
		MDB_val *ret_key, MDB_val *ret_value)
{
	struct cfs_tx *t;
	int rc;

	if (!m->st.staged)
		return -ENOENT;
	rc = cfs_ms_state_rd(m, &t);
	if (!rc)
		rc = cfs_ms_db_seek(t, from, prefix_len, ret_key, ret_value);
	return rc > 0 ? -rc : rc;
}

bool cfs_meta_is_staged(struct cfs_meta *m, const struct cfs_oid *oid)
{
	struct cfs_key k;
	MDB_val key, v;

	staged_key(&k, oid);
	return !find(m, &k, KEY_LEN, &key, &v);
}

int cfs_meta_staged_get(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_staged *ret)
{
	struct cfs_key k;
	MDB_val key = { 0 }, v = { 0 };

	staged_key(&k, oid);
	return find(m, &k, KEY_LEN, &key, &v) ?: decode(&key, &v, ret);
}

int cfs_meta_staged_after(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_staged *ret)
{
	struct cfs_key k;
	MDB_val key = { 0 }, v = { 0 };

	staged_key(&k, oid);
	while (k.len <= CHECKED_KEY_LEN)
		cfs_key_add_u8(&k, UINT8_MAX);
	return find(m, &k, 1, &key, &v) ?: decode(&key, &v, ret);
}
