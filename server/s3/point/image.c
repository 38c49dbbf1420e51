// SPDX-License-Identifier: MIT
/* image.c - see image.h. */
#include "server/s3/point/image.h"

#include <stdio.h>

#define RETRY_NS (2 * TIER_SECOND)

/* ---- parts ---- */

static void free_part(struct cfs_image *image, struct cfs_image_part *part)
{
	if (part->phase != CFS_PART_FREE)
		cfs_s3_budget_give(&image->memory, CFS_IMAGE_PART_BYTES);
	free(part->records.bytes);
	*part = (struct cfs_image_part){ .phase = CFS_PART_FREE };
}

struct cfs_image_part *cfs_image_filling(struct cfs_image *image)
{
	for (unsigned i = 0; i < CFS_IMAGE_UPLOADS; i++)
		if (image->uploads[i].phase == CFS_PART_FILLING &&
		    image->uploads[i].image_id == image->id)
			return &image->uploads[i];
	return NULL;
}

struct cfs_image_part *cfs_image_open_part(struct cfs_image *image)
{
	struct cfs_image_part *part = cfs_image_filling(image);

	if (part)
		return part;
	for (part = image->uploads; part->phase != CFS_PART_FREE;)
		if (++part == image->uploads + CFS_IMAGE_UPLOADS)
			return NULL;
	if (!cfs_s3_budget_take(image->tier, &image->memory, CFS_S3_BUDGET_POINT,
				CFS_IMAGE_PART_BYTES))
		return NULL;
	*part = (struct cfs_image_part){ .phase = CFS_PART_FILLING, .image_id = image->id };
	return part;
}

static bool reserve_entry(struct cfs_image *image)
{
	const uint32_t capacity = cfs_max(2 * image->capacity, 16u);
	struct cfs_manifest_part *parts;

	if (image->count < image->capacity)
		return true;
	parts = capacity <= CFS_MANIFEST_PARTS_MAX ?
			reallocarray(image->parts, capacity, sizeof(*parts)) :
			NULL;
	if (parts) {
		image->parts = parts;
		image->capacity = capacity;
	}
	return parts;
}

static void put(struct cfs_image *image, struct cfs_image_part *part)
{
	part->phase = CFS_PART_STORING;
	part->calls++;
	cfs_tier_call(image->tier, &part->call);
}

static void put_spare(struct cfs_image *image, struct cfs_image_part *part)
{
	cfs_s3_key(part->call.req.key, CFS_S3_STATE, image->id, CFS_S3_SPARE_PARTS + part->number);
	part->needs_spare = false;
	part->calls = 0;
	put(image, part);
}

bool cfs_image_seal_part(struct cfs_image *image, struct cfs_image_part *part)
{
	const struct cfs_records *records = &part->records;

	if (!records->len) {
		free_part(image, part);
		return true;
	}
	if (!reserve_entry(image)) {
		cfs_image_fail(image, strerror(ENOMEM));
		return false;
	}
	part->number = image->count++;
	image->parts[part->number] =
		(struct cfs_manifest_part){ cfs_manifest_hash(records->bytes, records->len),
					    (uint32_t)records->len };
	image->bytes += records->len;
	cfs_tier_prepare_put(&part->call, records->bytes, records->len);
	part->call.req.purpose = CFS_BUCKET_FOR_POINT;
	cfs_s3_key(part->call.req.key, CFS_S3_STATE, image->id, part->number);
	part->needs_spare = true;
	put(image, part);
	return true;
}

/* A stream outlasts failures, unless it is all garbage and takes space from a full bucket. */
static void put_failed(struct cfs_image *image, struct cfs_image_part *part)
{
	if (!image->stream.export || (part->call.full && !image->has_point)) {
		cfs_image_fail(image, part->call.req.why);
		return;
	}
	snprintf(image->error, sizeof(image->error), "%s", part->call.req.why);
	part->phase = CFS_PART_PAUSED;
	part->retry_ns = tier_now(image->tier) + RETRY_NS;
}

static void step_part(struct cfs_image *image, struct cfs_image_part *part)
{
	const bool stored = part->phase == CFS_PART_STORING && !part->call.req.rc;

	if (part->phase == CFS_PART_FREE || part->call.busy)
		return;
	if (stored && part->needs_spare && part->image_id == image->id)
		put_spare(image, part);
	else if (stored || part->image_id != image->id)
		free_part(image, part);
	else if (part->phase == CFS_PART_FILLING)
		return;
	else if (part->phase == CFS_PART_PAUSED ?
			 tier_now(image->tier) >= part->retry_ns :
			 cfs_put_is_worth_repeating(&part->call, part->calls))
		put(image, part);
	else if (part->phase == CFS_PART_STORING)
		put_failed(image, part);
}

/* ---- the image ---- */

void cfs_image_drop(struct cfs_image *image)
{
	if (image->stream.export)
		cfs_export_close(image->stream.export);
	image->stream.export = NULL;
	image->id = image->bytes = image->count = image->cut_count = 0;
	image->has_point = false;
}

void cfs_image_fail(struct cfs_image *image, const char *why)
{
	snprintf(image->error, sizeof(image->error), "%s", why);
	cfs_image_drop(image);
}

void cfs_image_free(struct cfs_image *image)
{
	for (unsigned i = 0; i < CFS_IMAGE_UPLOADS; i++)
		free_part(image, &image->uploads[i]);
	cfs_s3_budget_release(&image->memory);
	free(image->parts);
}

void cfs_image_step(struct cfs_image *image)
{
	const struct tier_term *term = &image->tier->term;

	if (image->id && image->id == term->damaged_image)
		cfs_image_fail(image, "the bucket has lost a part of the metadata");
	else if (image->id && !term->owner)
		cfs_image_fail(image, "another writer has appeared");
	for (unsigned i = 0; i < CFS_IMAGE_UPLOADS; i++)
		step_part(image, &image->uploads[i]);
	if (image->stream.export)
		cfs_stream_step(image);
}

void cfs_image_prepare(struct cfs_image *image)
{
	image->error[0] = 0;
	cfs_stream_prepare(image);
}

bool cfs_image_is_prepared(const struct cfs_image *image)
{
	for (unsigned i = 0; i < CFS_IMAGE_UPLOADS; i++)
		if (image->uploads[i].phase == CFS_PART_PAUSED)
			return false;
	return !image->stream.export || !cfs_export_status(image->stream.export).scanning;
}

bool cfs_image_cut(struct cfs_image *image, uint64_t *ret_point)
{
	if (!image->stream.export || !cfs_stream_cut(image))
		return false;
	*ret_point = ++image->tier->term.last_id;
	return true;
}

bool cfs_image_is_stored(const struct cfs_image *image)
{
	for (unsigned i = 0; i < CFS_IMAGE_UPLOADS; i++) {
		const struct cfs_image_part *part = &image->uploads[i];

		if (part->phase >= CFS_PART_STORING && part->image_id == image->id &&
		    part->number < image->cut_count)
			return false;
	}
	return image->count >= image->cut_count;
}

struct cfs_manifest *cfs_image_manifest(const struct cfs_image *image)
{
	return cfs_manifest_new(CFS_MANIFEST_OF_RECORDS, image->id, image->parts, image->cut_count);
}
