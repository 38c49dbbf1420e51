// SPDX-License-Identifier: MIT
/* file.c - an image that is the state's LMDB file, which stays pinned until it has been read. */
#include "server/s3/point/image.h"

void cfs_file_image_close(struct cfs_image *image)
{
	if (!image->file.pinned)
		return;
	pthread_mutex_lock(&image->file.lock);
	cfs_meta_image_close(image->file.pinned);
	image->file.pinned = NULL;
	pthread_mutex_unlock(&image->file.lock);
}

bool cfs_file_image_cut(struct cfs_image *image)
{
	struct cfs_s3_tier *t = image->tier;
	int rc;

	if (image->file.reading)
		return false;
	rc = cfs_meta_image_open(t->meta, &image->file.pinned);
	if (rc) {
		cfs_image_fail(image, strerror(-rc));
		return false;
	}
	image->id = ++t->term.last_id;
	image->cut_count =
		(uint32_t)((cfs_meta_image_bytes(image->file.pinned) - 1) / CFS_IMAGE_PART_BYTES) +
		1;
	cfs_tier_kick(t);
	return true;
}

static void read_part(void *arg)
{
	struct cfs_image *image = arg;
	const struct cfs_records *buffer = &image->file.reading->records;

	pthread_mutex_lock(&image->file.lock);
	image->file.rc = image->file.pinned ?
				 cfs_meta_image_read(image->file.pinned, image->file.offset,
						     buffer->bytes, buffer->len) :
				 -ECANCELED;
	pthread_mutex_unlock(&image->file.lock);
}

static void part_read(void *arg)
{
	struct cfs_image *image = arg;

	image->file.busy = false;
	cfs_tier_end(image->tier);
}

static void start_reading(struct cfs_image *image, struct cfs_image_part *part)
{
	struct cfs_clock *clock = image->tier->p.clock;
	int rc;

	part->records.len = cfs_min(cfs_meta_image_bytes(image->file.pinned) - image->bytes,
				    (uint64_t)CFS_IMAGE_PART_BYTES);
	part->records.bytes = malloc(part->records.len);
	image->file.reading = part;
	image->file.offset = image->bytes;
	rc = part->records.bytes ? clock->ops->offload(clock, read_part, part_read, image) :
				   -ENOMEM;
	if (rc) {
		image->file.reading = NULL;
		cfs_image_fail(image, strerror(-rc));
		return;
	}
	image->file.busy = true;
	cfs_tier_begin(image->tier);
}

void cfs_file_image_step(struct cfs_image *image)
{
	struct cfs_image_part *part = image->file.reading;

	if (image->file.busy)
		return;
	image->file.reading = NULL;
	if (!image->file.pinned)
		return;
	if (part && image->file.rc)
		cfs_image_fail(image, strerror(-image->file.rc));
	else if (part)
		cfs_image_seal_part(image, part);
	if (image->count == image->cut_count)
		cfs_file_image_close(image);
	part = image->file.pinned ? cfs_image_open_part(image) : NULL;
	if (part)
		start_reading(image, part);
}
