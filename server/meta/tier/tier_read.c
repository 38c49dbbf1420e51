// SPDX-License-Identifier: MIT
/* tier_read.c - the queries of tier.h. */
#include "base/limit.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/volume_i.h"

CFS_LIMIT(EXTENT_BATCH, 16u, 1);

const struct cfs_s3_state *cfs_meta_tier(const struct cfs_meta *m)
{
	return &m->st.tier;
}

int cfs_meta_tier_object(struct cfs_meta *m, const struct cfs_oid *oid, struct cfs_tier_object *ret)
{
	struct cfs_object_info info;
	const int rc = cfs_meta_object(m, oid, &info);

	if (rc || !info.referenced)
		return rc ? rc : -ENOENT;
	*ret = info.entry;
	return 0;
}

int cfs_meta_blob(struct cfs_meta *m, uint64_t id, struct cfs_blob *ret)
{
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_blob_get(t, id, ret);
	return rc == ENOENT ? -ENOENT : rc;
}

bool cfs_meta_extent_is_lost(struct cfs_meta *m, const struct cfs_extent *extent)
{
	struct cfs_tier_object o;
	struct cfs_blob blob;

	return m->st.tier.blobs[CFS_BLOBS_DAMAGED] &&
	       !(cfs_le32_to_cpu(extent->flags) & CFS_EXT_UNWRITTEN) &&
	       !cfs_meta_tier_object(m, &extent->oid, &o) && cfs_is_evicted(o.residence) &&
	       !cfs_meta_blob(m, o.blob, &blob) && blob.list == CFS_BLOBS_DAMAGED;
}

/* A scan of keys with a common prefix. decode() fills one element of the result. */
struct scan {
	struct cfs_key from;
	unsigned prefix_len;
	size_t element_bytes;
	int (*decode)(struct cfs_tx *t, const MDB_val *key, const MDB_val *v, void *element);
};

static int run_scan(struct cfs_meta *m, const struct scan *s, void *ret, unsigned max)
{
	struct cfs_tx *t;
	MDB_val key, v;
	unsigned n = 0;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_db_seek(t, &s->from, s->prefix_len, &key, &v);
	for (; !rc && n < max; rc = cfs_ms_db_next(t, &s->from, s->prefix_len, &key, &v)) {
		rc = s->decode(t, &key, &v, (uint8_t *)ret + n++ * s->element_bytes);
		if (rc)
			return rc == ENOENT ? -EUCLEAN : rc;
	}
	return rc < 0 ? rc : (int)n;
}

static int decode_queued(struct cfs_tx *t, const MDB_val *key, const MDB_val *v, void *element)
{
	struct cfs_tier_queued *queued = element;
	struct cfs_queue_rec rec;

	(void)key;
	if (v->mv_size != sizeof(rec))
		return -EUCLEAN;
	memcpy(&rec, v->mv_data, sizeof(rec));
	queued->since_ms = cfs_le64_to_cpu(rec.since_ms);
	return cfs_ms_object_get(t, &rec.oid, &queued->object);
}

int cfs_meta_tier_queue(struct cfs_meta *m, enum cfs_tier_queue queue, uint64_t from_ticket,
			struct cfs_tier_queued *ret, unsigned max)
{
	struct scan s = { .prefix_len = CFS_KEY_LIST_LEN,
			  .element_bytes = sizeof(*ret),
			  .decode = decode_queued };

	cfs_key_listed(&s.from, CFS_KEY_QUEUE, queue, from_ticket);
	return run_scan(m, &s, ret, max);
}

static int decode_blob(struct cfs_tx *t, const MDB_val *key, const MDB_val *v, void *element)
{
	(void)t;
	return cfs_ms_blob_decode(key, v, element);
}

int cfs_meta_blobs(struct cfs_meta *m, uint64_t from_id, struct cfs_blob *ret, unsigned max)
{
	struct scan s = { .prefix_len = 1, .element_bytes = sizeof(*ret), .decode = decode_blob };

	cfs_key_u64(&s.from, CFS_KEY_BLOB, from_id);
	return run_scan(m, &s, ret, max);
}

/* A binary search, because scans only run forwards. */
int cfs_meta_newest_blob(struct cfs_meta *m, struct cfs_blob *ret)
{
	struct cfs_blob newest = { 0 };
	int got = cfs_meta_blobs(m, 0, &newest, 1);

	if (got <= 0)
		return got ? got : -ENOENT;
	for (uint64_t limit = UINT64_MAX; newest.id < limit;) {
		const uint64_t middle = limit - (limit - newest.id) / 2;
		struct cfs_blob blob = { 0 };

		got = cfs_meta_blobs(m, middle, &blob, 1);
		if (got < 0)
			return got;
		if (got)
			newest = blob;
		else
			limit = middle - 1;
	}
	*ret = newest;
	return 0;
}

static int decode_listed(struct cfs_tx *t, const MDB_val *key, const MDB_val *v, void *element)
{
	(void)v;
	if (key->mv_size != CFS_KEY_LIST_LEN + sizeof(uint64_t))
		return -EUCLEAN;
	return cfs_ms_blob_get(t, cfs_key_get_u64(key->mv_data, CFS_KEY_LIST_LEN), element);
}

int cfs_meta_blobs_in(struct cfs_meta *m, enum cfs_blob_list list, uint64_t from_id,
		      struct cfs_blob *ret, unsigned max)
{
	struct scan s = { .prefix_len = CFS_KEY_LIST_LEN,
			  .element_bytes = sizeof(*ret),
			  .decode = decode_listed };

	cfs_key_listed(&s.from, CFS_KEY_BLOB_LIST, list, from_id);
	return run_scan(m, &s, ret, max);
}

static int decode_member(struct cfs_tx *t, const MDB_val *key, const MDB_val *v, void *element)
{
	struct cfs_oid oid;

	(void)key;
	if (v->mv_size != sizeof(oid))
		return -EUCLEAN;
	memcpy(&oid, v->mv_data, sizeof(oid));
	return cfs_ms_object_get(t, &oid, element);
}

int cfs_meta_blob_objects(struct cfs_meta *m, uint64_t id, uint32_t from_offset,
			  struct cfs_tier_object *ret, unsigned max)
{
	struct scan s = { .prefix_len = 1 + sizeof(id),
			  .element_bytes = sizeof(*ret),
			  .decode = decode_member };

	cfs_key_member(&s.from, id, from_offset);
	return run_scan(m, &s, ret, max);
}

static int describe(struct cfs_tx *t, const struct cfs_ext *e, struct cfs_tier_extent *ret)
{
	int rc = 0;

	*ret = (struct cfs_tier_extent){ .off = e->off, .len = e->len, .pinned = e->pinned };
	if (!(e->flags & CFS_EXT_UNWRITTEN))
		rc = cfs_ms_object_get(t, &e->oid, &ret->object);
	return rc < 0 ? rc : 0;
}

static int list_extents(struct cfs_tx *t, const struct cfs_inode *in, uint64_t off,
			struct cfs_tier_extent *ret, unsigned max)
{
	struct cfs_ext batch[EXTENT_BATCH_FULL];
	unsigned n = 0, got = EXTENT_BATCH;
	int rc = 0;

	while (!rc && in->n_extents && got == EXTENT_BATCH && n < max) {
		rc = cfs_ms_ext_read(t, in, off, UINT64_MAX, batch, cfs_min(EXTENT_BATCH, max - n),
				     &got);
		for (unsigned i = 0; !rc && i < got; i++) {
			rc = describe(t, &batch[i], &ret[n++]);
			off = batch[i].off + batch[i].len;
		}
	}
	return rc == ENOENT ? -ENOENT : rc ? rc : (int)n;
}

int cfs_meta_tier_extents(struct cfs_meta *m, uint64_t ino, uint64_t off,
			  struct cfs_tier_extent *ret, unsigned max)
{
	struct cfs_view view;
	struct cfs_inode in;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (rc)
		return rc;
	rc = cfs_ms_view_enter(t, &ino, &view);
	if (!rc)
		rc = cfs_ms_inode_get(t, ino, &in);
	rc = rc == ENOENT ? -ENOENT : rc ? rc : list_extents(t, &in, off, ret, max);
	cfs_ms_view_leave(t);
	return rc;
}

int cfs_meta_tier_pins(struct cfs_meta *m, uint64_t ino, uint64_t off, struct cfs_tier_extent *ret,
		       unsigned max, bool *ret_pinned)
{
	struct cfs_inode in;
	struct cfs_tx *t;
	int rc = cfs_ms_state_rd(m, &t);

	if (!rc)
		rc = cfs_ms_inode_get(t, ino, &in);
	if (!rc && !S_ISREG(in.mode) && !S_ISDIR(in.mode))
		rc = ENOENT;
	if (rc)
		return rc == ENOENT ? -ENOENT : rc;
	*ret_pinned = in.flags & CFS_IF_PINNED;
	return list_extents(t, &in, off, ret, max);
}
