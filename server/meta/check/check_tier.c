// SPDX-License-Identifier: MIT
/* check_tier.c - compares the S3 tier's queues, blobs and counters with the object table. */
#include "server/meta/check/check_i.h"
#include "server/meta/tier/tier_i.h"

#include <inttypes.h>

static bool has_key(struct cfs_ck *c, const struct cfs_key *k, const struct cfs_oid *oid)
{
	MDB_val v;

	return !cfs_ms_db_get(c->t, k, &v) &&
	       (!oid || (v.mv_size >= sizeof(*oid) && !memcmp(v.mv_data, oid, sizeof(*oid))));
}

static const char *object_fault(struct cfs_ck *c, const struct cfs_tier_object *o)
{
	const struct cfs_ck_obj *used = cfs_ck_object(c, &o->oid);
	struct cfs_key k;

	if (o->residence == CFS_UNTRACKED)
		return cfs_ms_tier_on(c->t) && !c->t->m->st.tier.adopting ? "unknown to the tier" :
									    NULL;
	if (!o->blob != (o->residence == CFS_LOCAL))
		return "its blob contradicts its residence";
	if (o->residence == CFS_LOCAL && o->queue == CFS_QUEUE_NONE)
		return "not queued for upload";
	if (o->pins != (used ? used->pins : 0))
		return "wrong number of pins";
	cfs_key_listed(&k, CFS_KEY_QUEUE, o->queue, o->ticket);
	if (o->queue != CFS_QUEUE_NONE && !has_key(c, &k, &o->oid))
		return "missing from its queue";
	cfs_key_member(&k, o->blob, o->offset);
	return o->blob && !has_key(c, &k, &o->oid) ? "missing from its blob" : NULL;
}

static int walk_objects(struct cfs_ck *c, struct cfs_s3_state *seen)
{
	struct cfs_tier_object o;
	struct cfs_ck_iter it;
	int rc;

	cfs_ck_iter_init(&it, CFS_KEY_OBJECT);
	while (!(rc = cfs_ck_iter_next(c, &it))) {
		const char *fault;

		if (cfs_ms_object_decode(&it.key, &it.v, &o) || !o.len)
			continue;
		cfs_ms_tier_count(seen, &o, 1);
		fault = object_fault(c, &o);
		if (fault)
			cfs_ck_say(c, "object %" PRIx64 ".%" PRIx64 ": %s",
				   cfs_le64_to_cpu(o.oid.owner), cfs_le64_to_cpu(o.oid.seq), fault);
	}
	return rc == ENOENT ? 0 : rc;
}

/* UINT64_MAX if a member is not an object of this blob. */
static uint64_t member_bytes(struct cfs_ck *c, uint64_t blob)
{
	const unsigned prefix_len = 1 + sizeof(blob);
	uint64_t bytes = 0;
	struct cfs_key k;
	MDB_val key, v;

	cfs_key_member(&k, blob, 0);
	for (int rc = cfs_ms_db_seek(c->t, &k, prefix_len, &key, &v); !rc;
	     rc = cfs_ms_db_next(c->t, &k, prefix_len, &key, &v)) {
		struct cfs_tier_object o;
		struct cfs_oid oid;

		if (v.mv_size != sizeof(oid))
			return UINT64_MAX;
		memcpy(&oid, v.mv_data, sizeof(oid));
		if (cfs_ms_object_get(c->t, &oid, &o) || o.blob != blob)
			return UINT64_MAX;
		bytes += o.len;
	}
	return bytes;
}

static int walk_blobs(struct cfs_ck *c, struct cfs_s3_state *seen)
{
	struct cfs_ck_iter it;
	struct cfs_blob b;
	struct cfs_key k;
	int rc;

	cfs_ck_iter_init(&it, CFS_KEY_BLOB);
	while (!(rc = cfs_ck_iter_next(c, &it))) {
		if (cfs_ms_blob_decode(&it.key, &it.v, &b)) {
			cfs_ck_say(c, "an entry of the blob table is damaged");
			continue;
		}
		seen->blobs[b.list]++;
		seen->blob_bytes += b.size;
		cfs_key_listed(&k, CFS_KEY_BLOB_LIST, b.list, b.id);
		if (member_bytes(c, b.id) != b.live || !b.live != (b.list == CFS_BLOBS_DEAD))
			cfs_ck_say(c, "blob %016" PRIx64 ": wrong live objects", b.id);
		if (b.list != CFS_BLOBS_FULL && !has_key(c, &k, NULL))
			cfs_ck_say(c, "blob %016" PRIx64 ": missing from its list", b.id);
	}
	return rc == ENOENT ? 0 : rc;
}

static uint64_t count_keys(struct cfs_ck *c, enum cfs_key_type type)
{
	struct cfs_ck_iter it;
	uint64_t n = 0;

	cfs_ck_iter_init(&it, type);
	while (!cfs_ck_iter_next(c, &it))
		n++;
	return n;
}

/* Repair corrects only the counters. */
int cfs_ck_tier(struct cfs_ck *c)
{
	struct cfs_s3_state *state = &c->t->m->st.tier, seen = *state;
	uint64_t queued = 0;
	int rc;

	memset(seen.residences, 0, sizeof(seen.residences));
	memset(seen.queues, 0, sizeof(seen.queues));
	memset(seen.blobs, 0, sizeof(seen.blobs));
	seen.pinned = (struct cfs_tier_usage){ 0 };
	seen.blob_bytes = 0;
	rc = walk_objects(c, &seen);
	if (!rc)
		rc = walk_blobs(c, &seen);
	if (rc)
		return rc;
	for (enum cfs_tier_queue queue = 0; queue < CFS_QUEUES; queue++)
		queued += seen.queues[queue].objects;
	if (count_keys(c, CFS_KEY_QUEUE) != queued)
		cfs_ck_say(c, "the queues of the S3 tier have stale entries");
	if (memcmp(state, &seen, sizeof(seen)) != 0)
		cfs_ck_say(c, "the counters of the S3 tier are wrong");
	if (c->repair)
		*state = seen;
	return 0;
}
