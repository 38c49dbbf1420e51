/* SPDX-License-Identifier: MIT */
/*
 * image.h - the metadata of recovery points, on its way into the bucket.
 *
 *   image.c    stores the parts
 *   stream.c   fills them with a stream of records, which many points share
 */
#ifndef CFS_SERVER_S3_POINT_IMAGE_H
#define CFS_SERVER_S3_POINT_IMAGE_H

#include "server/meta/file.h"
#include "server/s3/budget.h"
#include "server/s3/manifest.h"
#include "server/s3/tier_i.h"

#define CFS_IMAGE_PART_BYTES (4u << 20)
#define CFS_IMAGE_UPLOADS 4u

enum cfs_part_phase { CFS_PART_FREE, CFS_PART_FILLING, CFS_PART_STORING, CFS_PART_PAUSED };

struct cfs_image_part {
	enum cfs_part_phase phase;
	struct cfs_records records;
	uint64_t image_id, retry_ns;
	uint32_t number;
	unsigned calls;
	struct tier_call call;
	bool needs_spare;
};

/* Starts zeroed, but for `tier`. */
struct cfs_image {
	struct cfs_s3_tier *tier;
	uint64_t id; /* in the keys of its parts; 0: there is no image */
	char error[CFS_BUCKET_WHY_MAX]; /* why the current attempt must end, or empty */
	bool has_point;
	struct cfs_image_part uploads[CFS_IMAGE_UPLOADS];
	struct cfs_s3_account memory; /* of those */
	struct cfs_manifest_part *parts; /* all that have been sealed */
	uint32_t count, capacity;
	uint32_t cut_count; /* of those that the open point needs */
	uint64_t bytes;
	struct {
		struct cfs_export *export; /* NULL: there is no image */
		uint64_t begun_ns;
	} stream;
};

/* Call it in each step. */
void cfs_image_step(struct cfs_image *image);
/* Begins an attempt, with a new image if the present one cannot go on. */
void cfs_image_prepare(struct cfs_image *image);
/* Whether a cut would take little time. */
bool cfs_image_is_prepared(const struct cfs_image *image);
/* True with a new id for the point, once the image has the state as it is now. */
bool cfs_image_cut(struct cfs_image *image, uint64_t *ret_point);
/* Whether the bucket has all parts up to the cut. */
bool cfs_image_is_stored(const struct cfs_image *image);
/* Of the parts up to the cut. NULL if out of memory. */
struct cfs_manifest *cfs_image_manifest(const struct cfs_image *image);
/* Lets go of the state at once. Requests that are in flight still end. */
void cfs_image_drop(struct cfs_image *image);
/* After cfs_image_drop(), when nothing is in flight. */
void cfs_image_free(struct cfs_image *image);

/* A slow call has time for only one attempt, so a few are made before a failure counts. */
static inline bool cfs_put_is_worth_repeating(const struct tier_call *call, unsigned calls)
{
	const unsigned calls_max = 3;

	return call->req.rc == -EIO && !call->full && calls < calls_max;
}

/* ---- for stream.c ---- */

/* Drops the image, and ends the attempt. */
void cfs_image_fail(struct cfs_image *image, const char *why);
/* The part that is being filled, or NULL. */
struct cfs_image_part *cfs_image_filling(struct cfs_image *image);
/* That one, or else a free one. NULL while there is none. */
struct cfs_image_part *cfs_image_open_part(struct cfs_image *image);
/* Stores it, unless it is empty. False after cfs_image_fail(). */
bool cfs_image_seal_part(struct cfs_image *image, struct cfs_image_part *part);

void cfs_stream_prepare(struct cfs_image *image);
void cfs_stream_step(struct cfs_image *image);
bool cfs_stream_cut(struct cfs_image *image);

#endif
