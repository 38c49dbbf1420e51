// SPDX-License-Identifier: MIT
/* bucket_check.c - compares the leader's state and recovery points with the bucket. */
#include "bucket.h"

#include "server/s3/blob.h"
#include "server/s3/point/unpacker.h"
#include "server/store/codec.h"

#include <unistd.h>

#define ANY_TAIL_BLOB UINT64_MAX
/* An audit every 30 s and 0.1 s for each blob, and time for slow and failed requests. */
#define HEALTH_STALE_NS (45 * SECOND + world->bucket->n_keys * (100 * MS))

static char fault[160];
#define FAULT(...) (snprintf(fault, sizeof(fault), __VA_ARGS__), fault)

static bool has_bytes(const struct stored *blob, uint32_t offset, const struct object *o)
{
	static uint8_t got[OBJECT_BYTES_MAX], want[OBJECT_BYTES_MAX];
	const struct cfs_blob_span span = { o->oid, o->len, 0, blob->bytes + offset,
					    blob->len - offset };
	uint32_t at = 0;

	if (offset > blob->len || cfs_blob_get_range(&span, 0, o->len, got))
		return false;
	for (uint32_t slot = 0; at < o->len; slot++) {
		const uint32_t len = cfs_min(truth_bytes(o, slot, want), o->len - at);

		if (memcmp(got + at, want, len) != 0)
			return false;
		at += len;
	}
	return true;
}

static bool lists(const struct stored *blob, uint64_t id, const struct object *o)
{
	const int count = cfs_blob_check_index(blob->bytes, blob->len, id, blob->len);

	for (int i = 0; i < count; i++) {
		const struct cfs_blob_entry entry = cfs_blob_get_entry(blob->bytes, (uint32_t)i);

		if (cfs_oid_eq(&entry.oid, &o->oid) && entry.len)
			return true;
	}
	return false;
}

/* ---- recovery points ---- */

static bool tail_has(const struct point_needs *point, const struct object *o)
{
	const struct bucket *b = world->bucket;

	for (const struct stored *s = b->keys; s < b->keys + b->n_keys; s++) {
		const uint64_t id = cfs_s3_key_id(s->key, CFS_S3_BLOB);

		if (id >= point->first_blob && id <= point->last_blob && lists(s, id, o))
			return true;
	}
	return false;
}

struct image {
	struct cfs_meta *meta;
	struct point_needs *needs;
};

static int note_need(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	const struct object *o = truth_find(&extent->oid);
	const struct image *image = arg;
	struct cfs_tier_object where;

	if (!extent->obj_len) /* a reservation */
		return 0;
	if ((!o && !world->shape.compacts) ||
	    cfs_meta_tier_object(image->meta, &extent->oid, &where))
		fail("inode %" PRIu64 " of a recovery point has an unknown object", ino);
	else if (o)
		image->needs->blobs[o - world->objects] = where.blob ? where.blob : ANY_TAIL_BLOB;
	return 0;
}

static void on_finding(void *arg, const char *finding)
{
	(void)arg;
	fail("the state is inconsistent: %s", finding);
}

static bool write_image(const struct cfs_manifest *m, const char *dir)
{
	struct cfs_unpacker unpacker = { 0 };
	bool ok = !cfs_unpacker_open(&unpacker, m, dir);

	for (uint32_t i = 0; ok && i < cfs_manifest_parts(m); i++) {
		const struct stored *part = bucket_find(CFS_S3_STATE, cfs_manifest_image_id(m), i);

		ok = part &&
		     cfs_manifest_hash(part->bytes, part->len) == cfs_manifest_part(m, i).hash &&
		     !cfs_unpacker_add(&unpacker, part->bytes, part->len);
	}
	cfs_unpacker_close(&unpacker);
	return ok;
}

static void read_point(struct point_needs *needs, uint64_t id)
{
	const struct stored *stored = bucket_find(CFS_S3_MANIFEST, id, 0);
	const struct cfs_manifest *m = stored ? (const void *)stored->bytes : NULL;
	char dir[] = "/dev/shm/claudefs-fleet.XXXXXX", why[256] = "a part is missing or corrupt";
	struct cfs_meta_params params = { .path = dir };
	struct image image = { .needs = needs };

	if (!m || cfs_manifest_check(m, stored->len, id)) {
		fail("recovery point %" PRIx64 " has a corrupt manifest", id);
		return;
	}
	memset(needs, 0, sizeof(*needs));
	needs->id = id;
	needs->first_blob = cfs_le64_to_cpu(m->first_blob);
	needs->last_blob = cfs_le64_to_cpu(m->last_blob);
	memcpy(params.cluster, m->cluster, sizeof(params.cluster));
	CFS_ASSERT(mkdtemp(dir));
	if (write_image(m, dir) && !cfs_meta_open(&params, &image.meta, why, sizeof(why))) {
		if (cfs_meta_applied(image.meta) != cfs_le64_to_cpu(m->index))
			fail("recovery point %" PRIx64 " contradicts its manifest", id);
		cfs_meta_check(image.meta, false, on_finding, NULL);
		cfs_meta_walk_extents(image.meta, note_need, &image);
	} else {
		fail("recovery point %" PRIx64 ": %s", id, why);
	}
	cfs_meta_close(image.meta);
	(void)cfs_meta_discard(dir);
	rmdir(dir);
	world->bucket->points_checked++;
}

/* NULL if the bucket lacks it. */
static const struct cfs_manifest *manifest_of(uint64_t id)
{
	const struct stored *stored = bucket_find(CFS_S3_MANIFEST, id, 0);

	return stored ? (const void *)stored->bytes : NULL;
}

static bool has_all_keys(uint64_t id)
{
	const struct cfs_manifest *m = manifest_of(id);

	for (uint32_t i = 0; m && i < cfs_manifest_parts(m); i++)
		if (!bucket_find(CFS_S3_STATE, cfs_manifest_image_id(m), i))
			return false;
	return m;
}

/* An image stays whole, so it may have parts that no point needs. */
static bool is_of_point(const char *key, const struct cfs_s3_state *state)
{
	for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++) {
		const uint64_t id = state->points[i].id;
		const struct cfs_manifest *m = id ? manifest_of(id) : NULL;

		if (m && (cfs_s3_key_id(key, CFS_S3_MANIFEST) == id ||
			  cfs_s3_key_id(key, CFS_S3_STATE) == id ||
			  cfs_s3_key_id(key, CFS_S3_STATE) == cfs_manifest_image_id(m)))
			return true;
	}
	return false;
}

static const char *point_fault(struct point_needs *needs, uint64_t id)
{
	if (!has_all_keys(id))
		return FAULT("recovery point %" PRIx64 " has been deleted", id);
	if (needs->id != id)
		read_point(needs, id);
	for_each_object(o)
	{
		const uint64_t blob = needs->blobs[o - world->objects];

		if (blob == ANY_TAIL_BLOB && (o->misread || o->doomed))
			continue; /* the point has been made without it */
		if (blob == ANY_TAIL_BLOB ? !tail_has(needs, o) :
					    blob && !bucket_find(CFS_S3_BLOB, blob, 0))
			return FAULT("recovery point %" PRIx64 " lacks " OID_FORMAT, id,
				     OID_ARGS(o->oid));
	}
	return NULL;
}

/* ---- the state ---- */

/* NULL if no running server has applied as much as one has been seen to. */
static struct cfs_meta *newest_state(void)
{
	struct cfs_meta *newest = NULL;

	for_each_server(s)
	{
		struct cfs_meta *meta =
			s->serving && !s->node->root->restoring ? s->node->root->meta : NULL;

		if (meta && cfs_meta_applied(meta) >= world->bucket->applied) {
			world->bucket->applied = cfs_meta_applied(meta);
			newest = meta;
		}
	}
	return newest;
}

static void check_object(struct cfs_meta *meta, struct object *o)
{
	struct cfs_tier_object where;
	const struct stored *blob;

	if (cfs_meta_tier_object(meta, &o->oid, &where))
		return;
	o->evicted = cfs_is_evicted(where.residence);
	blob = where.blob ? bucket_find(CFS_S3_BLOB, where.blob, 0) : NULL;
	if (!blob && bucket_was_removed(where.blob)) {
		if (o->evicted && !world->bucket->doomed[o - world->objects])
			fail(OID_FORMAT " is evicted, but blob %" PRIx64 " is gone",
			     OID_ARGS(o->oid), where.blob);
	} else if ((where.blob || o->blob || o->evicted) &&
		   (!blob || (o->blob != where.blob && !has_bytes(blob, where.offset, o))))
		fail("blob %" PRIx64 " lacks " OID_FORMAT, where.blob, OID_ARGS(o->oid));
	o->blob = where.blob;
}

static const char *missing_key(const struct cfs_s3_state *state)
{
	for_each_object(o)
	{
		if (o->state == OBJECT_LIVE && o->blob && !bucket_find(CFS_S3_BLOB, o->blob, 0))
			return FAULT("blob %" PRIx64 " is missing", o->blob);
	}
	return state->points[0].id ? point_fault(world->bucket->points, state->points[0].id) : NULL;
}

static const char *unfitness(const struct cfs_s3_state *state)
{
	const struct bucket *b = world->bucket;

	for (unsigned i = 0; i < world->shape.metadata; i++)
		if (b->access[i].denied || b->access[i].key != KEY_RIGHT)
			return FAULT("node %u cannot use the bucket", i);
	if (b->full && now() < b->refused_ns + 10 * SECOND)
		return "the bucket refuses uploads";
	return b->tampered ? missing_key(state) : NULL;
}

static void check_health(const struct cfs_s3_state *state)
{
	const char *why = unfitness(state);
	struct bucket *b = world->bucket;

	if (!why || !b->unfit_ns)
		b->unfit_ns = why ? now() : 0;
	for_each_server(s)
	{
		if (why && now() > b->unfit_ns + HEALTH_STALE_NS && says_healthy(s))
			fail("node %u reports healthy, but %s", s->index, why);
	}
}

void bucket_watch(void)
{
	struct cfs_meta *meta = world->bucket ? newest_state() : NULL;
	const struct cfs_s3_state *state = meta ? cfs_meta_tier(meta) : NULL;
	struct bucket *b = world->bucket;

	if (!meta)
		return;
	for_each_object(o)
	{
		if (o->state != OBJECT_DEAD)
			check_object(meta, o);
	}
	if (state->blobs[CFS_BLOBS_DAMAGED] > b->corruptions && !b->removed.count)
		fail("a blob is taken for damaged");
	for (unsigned i = 0; i < CFS_RECOVERY_POINTS && !b->tampered; i++)
		if (state->points[i].id && state->points[i].id >= b->excused_point &&
		    point_fault(&b->points[i], state->points[i].id))
			fail("%s", fault);
	check_health(state);
}

const char *bucket_missing_key(void)
{
	struct cfs_meta *meta = newest_state();

	bucket_watch();
	return meta ? missing_key(cfs_meta_tier(meta)) : NULL;
}

const char *bucket_obstacle(void)
{
	struct cfs_meta *meta = newest_state();
	const struct cfs_s3_state *s = meta ? cfs_meta_tier(meta) : NULL;
	uint64_t keys;

	if (!s)
		return "nobody leads";
	bucket_watch();
	cfs_meta_check(meta, false, on_finding, NULL);
	if (s->residences[CFS_LOCAL].objects || s->hold)
		return "objects wait for upload";
	if (s->residences[CFS_EVICTING].objects)
		return "objects wait for deletion from flash";
	if (s->queues[CFS_QUEUE_PROMOTE].objects)
		return "objects wait for promotion";
	if (s->blobs[CFS_BLOBS_DEAD] || s->blobs[CFS_BLOBS_SPARSE])
		return "blobs are dead or sparse";
	if (world->bucket->policy.mode == CFS_S3_CACHE && s->points[0].index < s->changed_index)
		return "the recovery point is old";
	keys = 2 + s->blobs[CFS_BLOBS_FULL]; /* with the owner and one token */
	for (unsigned i = 0; i < CFS_RECOVERY_POINTS; i++)
		if (s->points[i].id && !has_all_keys(s->points[i].id))
			return "a recovery point lacks keys";
	/* A follower that is elected during its probe leaves that key until its next one. */
	for (unsigned i = 0; i < world->bucket->n_keys; i++)
		keys += strncmp(world->bucket->keys[i].key, "probe/", 6) == 0 ||
			bucket_is_data_key(world->bucket->keys[i].key) ||
			is_of_point(world->bucket->keys[i].key, s);
	return world->bucket->n_keys == keys ? NULL : "the bucket has orphans";
}
