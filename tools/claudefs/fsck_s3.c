// SPDX-License-Identifier: MIT
/* fsck_s3.c - see fsck_s3.h. Memory grows with the number of blobs and of unreadable objects. */
#include "fsck_s3.h"

#include "s3_bucket.h"
#include "tools/claudefs/s3/s3_verbs.h"

#include "base/base.h"
#include "server/meta/shards.h"

#include <inttypes.h>
#include <search.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct check {
	const struct fsck_s3_params *p;
	struct s3_bucket bucket;
	bool request_failed;
	struct s3_listing listing;
	struct s3_blob_index index;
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
	c->request_failed = rc && !s3_is_damage(rc);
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
		       struct s3_range *ret_window)
{
	struct s3_range window = { .kind = CFS_S3_BLOB,
				   .id = objects->blob,
				   .offset = objects->offset };
	int rc;

	for (const struct cfs_tier_object *o = objects; o < objects + count; o++) {
		const size_t len = o->offset - window.offset + cfs_blob_stored_bytes(o->len);

		if (len > sizeof(c->data))
			break;
		window.len = len;
	}
	rc = take_result(c, s3_bucket_read(&c->bucket, &window, c->data));
	*ret_window = rc ? (struct s3_range){ .len = 0 } : window;
	return rc;
}

static int verify_data(struct check *c, const struct cfs_tier_object *o, size_t count,
		       struct s3_range *window)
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
		cfs_meta_blob_objects(c->p->meta, id, 0, c->members, CFS_BLOB_OBJECTS_MAX);
	const bool all = fault;
	struct s3_range window = { .len = 0 };
	uint32_t next_entry = 0;
	char text[128];

	for (int i = 0; i < count; i++) {
		const struct cfs_tier_object *o = &c->members[i];
		int rc = all || !is_indexed(c, o, &next_entry) ? -EBADMSG : 0;

		if (rc && !fault)
			fault = "has an index that contradicts the metadata";
		if (!rc && c->p->read_data)
			rc = verify_data(c, o, (size_t)(count - i), &window);
		if (rc && !fault)
			fault = "has corrupt data";
		if (s3_is_damage(rc))
			rc = note_unreadable(c, o);
		if (rc)
			return rc;
	}
	if (count < 0 || !fault)
		return cfs_min(count, 0);
	snprintf(text, sizeof(text), "blob %016" PRIx64 " %s", id, fault);
	c->p->fault(c->p->arg, 0, text);
	return 0;
}

static int check_blob(struct check *c, const struct cfs_blob *blob)
{
	const struct s3_listed *listed = s3_listing_find(&c->listing, blob->id);
	char text[64];
	int rc;

	if (listed && listed->size != blob->size) {
		snprintf(text, sizeof(text), "has %" PRIu64 " bytes instead of %" PRIu32,
			 listed->size, blob->size);
		return check_members(c, blob->id, text);
	}
	rc = listed ? take_result(c, s3_bucket_read_index(&c->bucket, listed, &c->index)) : -ENOENT;
	if (!rc)
		return check_members(c, blob->id, NULL);
	if (!s3_is_damage(rc))
		return rc;
	return check_members(c, blob->id, rc == -ENOENT ? "is missing" : "has a corrupt index");
}

/* A dead blob may have been deleted already. */
static int check_blobs(struct check *c)
{
	uint64_t left = cfs_meta_tier(c->p->meta)->blob_bytes;
	struct s3_progress progress = { 0 };
	struct cfs_blob blob = { .id = 0 };
	int rc = 0;

	while (!rc && (rc = cfs_meta_blobs(c->p->meta, blob.id + 1, &blob, 1)) == 1) {
		s3_progress(&progress, left);
		rc = blob.list == CFS_BLOBS_DEAD ? 0 : check_blob(c, &blob);
		left -= cfs_min(left, (uint64_t)blob.size);
	}
	s3_progress_end(&progress);
	return rc;
}

static int name_file(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	struct check *c = arg;
	const struct cfs_tier_object key = { .oid = extent->oid };
	struct cfs_tier_object *const *node = tfind(&key, &c->unreadable, compare_objects);
	char text[128];

	if (!node || !ino || ino == c->last_ino)
		return 0;
	/* A later extent may have no other copy. */
	if (cfs_is_evicted((*node)->residence))
		c->last_ino = ino;
	snprintf(text, sizeof(text), "offset %" PRIu64 ": its data in blob %016" PRIx64 " is %s",
		 cfs_le64_to_cpu(extent->file_off), (*node)->blob,
		 c->last_ino == ino ? "damaged" : "damaged; flash has a copy");
	c->p->fault(c->p->arg, ino, text);
	return 0;
}

int fsck_s3(const struct fsck_s3_params *params, char *err, size_t errlen)
{
	struct check *c = calloc(1, sizeof(*c));
	struct cfs_scoped_bucket scoped;
	int rc;

	if (!c) {
		snprintf(err, errlen, "out of memory");
		return -ENOMEM;
	}
	c->p = params;
	rc = s3_bucket_open(&c->bucket, params->options);
	scoped = cfs_s3_shard_bucket(c->bucket.client,
				     (struct cfs_shard_ref){ params->shard,
							     cfs_meta_shard_life(params->meta) });
	if (params->shard)
		c->bucket.client = &scoped.bucket;
	if (!rc)
		rc = s3_bucket_list(&c->bucket, CFS_S3_BLOB, &c->listing);
	c->request_failed = rc;
	if (!rc)
		rc = check_blobs(c);
	if (!rc && c->unreadable)
		rc = cfs_meta_walk_extents(params->meta, name_file, c);
	if (rc)
		snprintf(err, errlen, "%s", c->request_failed ? c->bucket.why : strerror(-rc));
	c->bucket.client = scoped.parent;
	s3_bucket_close(&c->bucket);
	tdestroy(c->unreadable, free);
	free(c->listing.keys);
	free(c);
	return rc;
}
