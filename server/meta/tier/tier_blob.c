// SPDX-License-Identifier: MIT
/* tier_blob.c - the table of blobs: their live objects, and the list that each is on. */
#include "server/meta/tier/tier_i.h"

int cfs_ms_blob_decode(const MDB_val *key, const MDB_val *v, struct cfs_blob *ret)
{
	struct cfs_blob_rec rec;

	if (key->mv_size != 1 + sizeof(uint64_t) || v->mv_size != sizeof(rec))
		return -EUCLEAN;
	memcpy(&rec, v->mv_data, sizeof(rec));
	if (cfs_le32_to_cpu(rec.list) >= CFS_BLOB_LISTS)
		return -EUCLEAN;
	*ret = (struct cfs_blob){ .id = cfs_key_get_u64(key->mv_data, 1),
				  .size = cfs_le32_to_cpu(rec.size),
				  .payload = cfs_le32_to_cpu(rec.payload),
				  .live = cfs_le32_to_cpu(rec.live),
				  .list = (enum cfs_blob_list)cfs_le32_to_cpu(rec.list),
				  .since_index = cfs_le64_to_cpu(rec.since_index),
				  .since_ms = cfs_le64_to_cpu(rec.since_ms) };
	return 0;
}

int cfs_ms_blob_get(struct cfs_tx *t, uint64_t id, struct cfs_blob *ret)
{
	struct cfs_key k;
	MDB_val v;
	int rc;

	cfs_key_u64(&k, CFS_KEY_BLOB, id);
	rc = cfs_ms_db_get(t, &k, &v);
	return rc ? rc : cfs_ms_blob_decode(&(MDB_val){ k.len, k.b }, &v, ret);
}

static int get_known(struct cfs_tx *t, uint64_t id, struct cfs_blob *ret)
{
	const int rc = cfs_ms_blob_get(t, id, ret);

	return rc == ENOENT ? -EUCLEAN : rc;
}

static int put(struct cfs_tx *t, const struct cfs_blob *b)
{
	const struct cfs_blob_rec rec = { .size = cfs_cpu_to_le32(b->size),
					  .payload = cfs_cpu_to_le32(b->payload),
					  .live = cfs_cpu_to_le32(b->live),
					  .list = cfs_cpu_to_le32(b->list),
					  .since_index = cfs_cpu_to_le64(b->since_index),
					  .since_ms = cfs_cpu_to_le64(b->since_ms) };
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_BLOB, b->id);
	return cfs_ms_db_put(t, &k, &rec, sizeof(rec));
}

static int unlist(struct cfs_tx *t, const struct cfs_blob *b)
{
	struct cfs_key k;

	t->m->st.tier.blobs[b->list]--;
	cfs_key_listed(&k, CFS_KEY_BLOB_LIST, b->list, b->id);
	return b->list == CFS_BLOBS_FULL ? 0 : cfs_ms_db_del(t, &k);
}

/* Writes the blob, on @list. Blobs only move on to later lists. */
static int put_on(struct cfs_tx *t, struct cfs_blob *b, enum cfs_blob_list list)
{
	struct cfs_key k;
	int rc;

	if (list <= b->list)
		return put(t, b);
	rc = unlist(t, b);
	b->list = list;
	b->since_index = t->index;
	b->since_ms = cfs_ms_now_ms(t);
	t->m->st.tier.blobs[list]++;
	cfs_key_listed(&k, CFS_KEY_BLOB_LIST, list, b->id);
	if (!rc)
		rc = cfs_ms_db_put(t, &k, "", 0);
	return rc ? rc : put(t, b);
}

static int put_by_use(struct cfs_tx *t, struct cfs_blob *b)
{
	if (!b->live)
		return put_on(t, b, CFS_BLOBS_DEAD);
	return put_on(t, b, b->live <= b->payload / 2 ? CFS_BLOBS_SPARSE : CFS_BLOBS_FULL);
}

int cfs_ms_blob_create(struct cfs_tx *t, uint64_t id, uint32_t size)
{
	t->m->st.tier.blobs[CFS_BLOBS_FULL]++;
	t->m->st.tier.blob_bytes += size;
	return put(t, &(struct cfs_blob){ .id = id, .size = size });
}

int cfs_ms_blob_filled(struct cfs_tx *t, uint64_t id, uint32_t skipped_bytes)
{
	struct cfs_blob b;
	const int rc = get_known(t, id, &b);

	if (rc)
		return rc;
	b.payload += skipped_bytes;
	return put_by_use(t, &b);
}

int cfs_ms_blob_join(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	struct cfs_blob b;
	struct cfs_key k;
	int rc = get_known(t, o->blob, &b);

	if (rc)
		return rc;
	b.payload += o->len;
	b.live += o->len;
	cfs_key_member(&k, o->blob, o->offset);
	rc = cfs_ms_db_put(t, &k, &o->oid, sizeof(o->oid));
	return rc ? rc : put(t, &b);
}

int cfs_ms_blob_leave(struct cfs_tx *t, const struct cfs_tier_object *o)
{
	struct cfs_blob b;
	struct cfs_key k;
	int rc = get_known(t, o->blob, &b);

	if (rc)
		return rc;
	b.live -= cfs_min(o->len, b.live);
	cfs_key_member(&k, o->blob, o->offset);
	rc = cfs_ms_db_del(t, &k);
	return rc ? rc : put_by_use(t, &b);
}

int cfs_ms_blob_damaged(struct cfs_tx *t, uint64_t id)
{
	struct cfs_blob b;
	const int rc = cfs_ms_blob_get(t, id, &b);

	if (rc)
		return rc == ENOENT ? 0 : rc;
	return put_on(t, &b, CFS_BLOBS_DAMAGED);
}

int cfs_ms_blob_deleted(struct cfs_tx *t, uint64_t id)
{
	struct cfs_blob b;
	struct cfs_key k;
	int rc = cfs_ms_blob_get(t, id, &b);

	if (rc || b.list != CFS_BLOBS_DEAD)
		return rc < 0 ? rc : 0;
	t->m->st.tier.blob_bytes -= b.size;
	cfs_key_u64(&k, CFS_KEY_BLOB, id);
	rc = unlist(t, &b);
	return rc ? rc : cfs_ms_db_del(t, &k);
}
