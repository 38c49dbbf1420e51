// SPDX-License-Identifier: MIT
/*
 * stream.c - an image that is an export of the state. A scan begins it, and each recovery point
 * adds the keys that have changed. Nothing is pinned, so a slow bucket does not make LMDB grow.
 */
#include "server/s3/point/image.h"

#include "base/limit.h"
#include "server/meta/scrub.h"

CFS_LIMIT(SCAN_STEP_BYTES, 64u << 10, 1024); /* its pages may have to be read from disk */
/* more than a busy shard changes between two steps */
CFS_LIMIT(CHANGES_STEP_BYTES, 1u << 20, 1024);
CFS_LIMIT(PENDING_BYTES, 1u << 20, 256); /* of keys, beyond which they do not wait for a point */
CFS_LIMIT(SHORT_PARTS_MAX, 1024u, 1); /* each point ends with one */
#define AGE_MAX_NS (86400 * TIER_SECOND)

/* A restore reads at most twice the metadata, and an undetected fault in a part lasts a day. */
static bool is_worn(const struct cfs_image *image)
{
	const uint64_t state_bytes = cfs_meta_size(image->tier->meta).used_bytes;

	return image->has_point &&
	       (image->bytes > 2 * state_bytes ||
		image->count > image->bytes / CFS_IMAGE_PART_BYTES + SHORT_PARTS_MAX ||
		!tier_within(image->tier, image->stream.begun_ns, AGE_MAX_NS));
}

void cfs_stream_prepare(struct cfs_image *image)
{
	struct cfs_s3_tier *t = image->tier;
	int rc;

	/* A full bucket may have space for the changes, but hardly for everything. */
	if (image->stream.export && (!is_worn(image) || tier_full_for(t, 0)))
		return;
	cfs_image_drop(image);
	rc = cfs_meta_export_open(t->meta, &image->stream.export);
	if (rc) {
		cfs_image_fail(image, strerror(-rc));
		return;
	}
	image->id = ++t->term.last_id;
	image->stream.begun_ns = tier_now(t);
}

enum source { FROM_SCAN, FROM_CHANGES };

/* One step's worth. Returns the part if that can take more, or else NULL. */
static struct cfs_image_part *fill(struct cfs_image *image, enum source source)
{
	struct cfs_image_part *part = cfs_image_open_part(image);
	struct cfs_export *export = image->stream.export;
	size_t until_bytes;
	int rc;

	if (!part)
		return NULL;
	until_bytes = cfs_min(part->records.len +
				      (source == FROM_SCAN ? SCAN_STEP_BYTES : CHANGES_STEP_BYTES),
			      (size_t)CFS_IMAGE_PART_BYTES);
	rc = source == FROM_SCAN ? cfs_export_scan(export, &part->records, until_bytes) :
				   cfs_meta_export_changes(image->tier->meta, export,
							   &part->records, until_bytes);
	cfs_tier_kick(image->tier);
	if (rc == -EUCLEAN)
		cfs_meta_suspect(image->tier->meta);
	if (rc) {
		cfs_image_fail(image, rc == -EUCLEAN ? "the metadata is damaged" : strerror(-rc));
		return NULL;
	}
	if (part->records.len < CFS_IMAGE_PART_BYTES)
		return part;
	cfs_image_seal_part(image, part);
	return NULL;
}

/* False while some are pending. No part stays open, because other shards need its memory. */
static bool send_changes(struct cfs_image *image)
{
	struct cfs_image_part *part = fill(image, FROM_CHANGES);

	return part && !cfs_export_status(image->stream.export).pending_bytes &&
	       cfs_image_seal_part(image, part);
}

void cfs_stream_step(struct cfs_image *image)
{
	const struct cfs_export_status status = cfs_export_status(image->stream.export);

	if (status.overflowed)
		cfs_image_fail(image, "the metadata changes faster than the bucket takes it");
	else if (status.scanning)
		fill(image, status.pending_bytes > PENDING_BYTES ? FROM_CHANGES : FROM_SCAN);
	else if (status.pending_bytes > PENDING_BYTES || cfs_image_filling(image))
		send_changes(image);
}

bool cfs_stream_cut(struct cfs_image *image)
{
	if (!send_changes(image) || cfs_export_status(image->stream.export).overflowed)
		return false;
	image->cut_count = image->count;
	return true;
}
