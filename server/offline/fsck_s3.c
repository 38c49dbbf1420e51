// SPDX-License-Identifier: MIT
/* fsck_s3.c - see fsck_i.h. Memory grows with the number of blobs and of unreadable objects. */
#include "server/offline/fsck_i.h"

#include "server/offline/s3_bucket.h"

#include "base/base.h"
#include "server/meta/shards.h"
#include "server/meta/tier/tier.h"

#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct check {
	struct cfs_fsck_shard *shard;
	struct cfs_fsck *fsck;
	struct cfs_s3_bucket bucket;
	bool request_failed;
	struct cfs_s3_listing listing;
	struct cfs_s3_blob_index index;
	struct cfs_tier_object members[CFS_BLOB_OBJECTS_MAX];
	void *unreadable; /* a tsearch(3) tree of cfs_tier_object */
	uint64_t last_ino;
	uint8_t data[2 * CFS_OBJECT_MAX];
};

static int compare_objects(const void *a, const void *b)
{
	return memcmp(&((const struct cfs_tier_object *)a)->oid,
		      &((const struct cfs_tier_object *)b)->oid, sizeof(struct cfs_oid));
}

static int note_unreadable(struct check *c, const struct cfs_tier_object *object)
{
	struct cfs_tier_object *copy = malloc(sizeof(*copy));
	struct cfs_tier_object *const *node;

	if (!copy)
		return -ENOMEM;
	*copy = *object;
	node = tsearch(copy, &c->unreadable, compare_objects);
	if (!node || *node != copy)
		free(copy);
	return node ? 0 : -ENOMEM;
}

static int take_result(struct check *c, int rc)
{
	c->request_failed = rc && !cfs_s3_is_damage(rc);
	return rc;
}

/* Members come by offset, and *next follows them. A restore may have changed an object's group. */
static bool is_indexed(const struct check *c, const struct cfs_tier_object *o, uint32_t *next)
{
	const uint64_t name_mask = (1ULL << CFS_OID_PG_SHIFT) - 1;

	for (; *next < c->index.count; ++*next) {
		const struct cfs_blob_entry entry = cfs_blob_get_entry(c->index.bytes, *next);

		if (entry.len && cfs_le32_to_cpu(entry.offset) >= o->offset)
			return cfs_le32_to_cpu(entry.offset) == o->offset &&
			       cfs_le32_to_cpu(entry.len) == o->len &&
			       entry.oid.owner == o->oid.owner &&
			       !(cfs_le64_to_cpu(entry.oid.seq ^ o->oid.seq) & name_mask);
	}
	return false;
}

/* One request reads the first of @count objects, and the following ones that fit the buffer. */
static int read_window(struct check *c, const struct cfs_tier_object *objects, size_t count,
		       struct cfs_s3_key_range *ret_window)
{
	struct cfs_s3_key_range window = { .kind = CFS_S3_BLOB,
					   .id = objects->blob,
					   .offset = objects->offset };
	int rc;

	for (const struct cfs_tier_object *o = objects; o < objects + count; o++) {
		const size_t len = o->offset - window.offset + cfs_blob_stored_bytes(o->len);

		if (len > sizeof(c->data))
			break;
		window.len = len;
	}
	rc = take_result(c, cfs_s3_bucket_read(&c->bucket, &window, c->data));
	*ret_window = rc ? (struct cfs_s3_key_range){ .len = 0 } : window;
	return rc;
}

static int verify_data(struct check *c, const struct cfs_tier_object *o, size_t count,
		       struct cfs_s3_key_range *window)
{
	struct cfs_blob_span span = { .oid = o->oid,
				      .obj_len = o->len,
				      .n_bytes = cfs_blob_stored_bytes(o->len) };
	const int rc = o->offset + span.n_bytes > window->offset + window->len ?
			       read_window(c, o, count, window) :
			       0;

	if (rc)
		return rc;
	span.bytes = c->data + (o->offset - window->offset);
	return cfs_blob_get_range(&span, 0, o->len, NULL);
}

/* @fault: NULL, or why none of the objects can be trusted. */
static int check_members(struct check *c, uint64_t id, const char *fault)
{
	const int count =
		cfs_meta_blob_objects(c->shard->meta, id, 0, c->members, CFS_BLOB_OBJECTS_MAX);
	const bool all = fault;
	struct cfs_s3_key_range window = { .len = 0 };
	uint32_t next_entry = 0;

	for (int i = 0; i < count; i++) {
		const struct cfs_tier_object *o = &c->members[i];
		int rc = all || !is_indexed(c, o, &next_entry) ? -EBADMSG : 0;

		if (rc && !fault)
			fault = "has an index that contradicts the metadata";
		if (!rc && c->fsck->params->read_s3)
			rc = verify_data(c, o, (size_t)(count - i), &window);
		if (rc && !fault)
			fault = "has corrupt data";
		if (cfs_s3_is_damage(rc))
			rc = note_unreadable(c, o);
		if (rc)
			return rc;
	}
	if (count < 0 || !fault)
		return cfs_min(count, 0);
	cfs_fsck_report(c->fsck, CFS_FSCK_ERROR, "blob %016" PRIx64 " %s", id, fault);
	return 0;
}

static int check_blob(struct check *c, const struct cfs_blob *blob)
{
	const struct cfs_s3_listed *listed = cfs_s3_listing_find(&c->listing, blob->id);
	char text[64];
	int rc;

	if (listed && listed->size != blob->size) {
		snprintf(text, sizeof(text), "has %" PRIu64 " bytes instead of %" PRIu32,
			 listed->size, blob->size);
		return check_members(c, blob->id, text);
	}
	rc = listed ? take_result(c, cfs_s3_bucket_read_index(&c->bucket, listed, &c->index)) :
		      -ENOENT;
	if (!rc)
		return check_members(c, blob->id, NULL);
	if (!cfs_s3_is_damage(rc))
		return rc;
	return check_members(c, blob->id, rc == -ENOENT ? "is missing" : "has a corrupt index");
}

/* A dead blob may have been deleted already. */
static int check_blobs(struct check *c)
{
	uint64_t left = cfs_meta_tier(c->shard->meta)->blob_bytes;
	struct cfs_blob blob = { .id = 0 };
	int rc = 0;

	while (!rc && (rc = cfs_meta_blobs(c->shard->meta, blob.id + 1, &blob, 1)) == 1) {
		c->fsck->params->console->progress(left);
		rc = blob.list == CFS_BLOBS_DEAD ? 0 : check_blob(c, &blob);
		left -= cfs_min(left, (uint64_t)blob.size);
	}
	c->fsck->params->console->progress_end();
	return rc;
}

static int name_file(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	struct check *c = arg;
	const struct cfs_tier_object key = { .oid = extent->oid };
	struct cfs_tier_object *const *node = tfind(&key, &c->unreadable, compare_objects);

	if (!node || !ino || ino == c->last_ino)
		return 0;
	/* A later extent may have no other copy. */
	if (cfs_is_evicted((*node)->residence))
		c->last_ino = ino;
	cfs_fsck_report(c->fsck, CFS_FSCK_ERROR,
			"%s, offset %" PRIu64 ": its data in blob %016" PRIx64 " is %s",
			cfs_fsck_file_name(c->shard, ino), cfs_le64_to_cpu(extent->file_off),
			(*node)->blob,
			c->last_ino == ino ? "damaged" : "damaged; flash has a copy");
	return 0;
}

static int check_bucket(struct cfs_fsck_shard *s, char *err, size_t errlen)
{
	struct check *c = calloc(1, sizeof(*c));
	struct cfs_scoped_bucket scoped;
	int rc;

	if (!c) {
		snprintf(err, errlen, "out of memory");
		return -ENOMEM;
	}
	c->shard = s;
	c->fsck = s->fsck;
	rc = cfs_s3_bucket_open(&c->bucket, s->fsck->config);
	scoped = cfs_s3_shard_bucket(c->bucket.client,
				     (struct cfs_shard_ref){ s->id, cfs_meta_shard_life(s->meta) });
	if (s->id)
		c->bucket.client = &scoped.bucket;
	if (!rc)
		rc = cfs_s3_bucket_list(&c->bucket, CFS_S3_BLOB, &c->listing);
	c->request_failed = rc;
	if (!rc)
		rc = check_blobs(c);
	if (!rc && c->unreadable)
		rc = cfs_meta_walk_extents(s->meta, name_file, c);
	if (rc)
		snprintf(err, errlen, "%s", c->request_failed ? c->bucket.why : strerror(-rc));
	c->bucket.client = scoped.parent;
	cfs_s3_bucket_close(&c->bucket);
	tdestroy(c->unreadable, free);
	free(c->listing.keys);
	free(c);
	return rc;
}

int cfs_fsck_check_s3(struct cfs_fsck_shard *s)
{
	struct cfs_fsck *f = s->fsck;
	const uint64_t errors = f->totals->findings[CFS_FSCK_ERROR];
	char err[512] = "the configuration has no [s3] section";

	if (!cfs_meta_tier(s->meta)->blob_bytes || f->params->no_s3)
		return 0;
	if (!f->config->s3.enabled || check_bucket(s, err, sizeof(err)))
		return fsck_fail(f, "cannot check the blobs in S3: %s; --no-s3 skips them", err);
	if ((f->map || f->config->storage) && f->totals->findings[CFS_FSCK_ERROR] > errors)
		cfs_fsck_report(f, CFS_FSCK_NOTE,
				"if other servers have run since this one stopped, they may have "
				"deleted blobs that it still lists");
	return 0;
}
