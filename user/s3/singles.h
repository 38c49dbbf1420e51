/* SPDX-License-Identifier: MIT */
/* singles.h - deletes the keys of a batch one by one, for a store without DeleteObjects. */
#ifndef CFS_S3_SINGLES_H
#define CFS_S3_SINGLES_H

#include "s3/batch.h"

/*
 * Submits up to 16 DELETEs at a time for the keys that are left, until one fails or the retry period
 * ends. Then it sets the result of the batch's request and calls @done.
 * All of this runs on the thread of @clock.
 */
void cfs_s3_delete_singly(struct cfs_bucket *bucket, struct cfs_clock *clock,
			  const struct cfs_s3_batch *batch, void (*done)(void *arg), void *arg);

#endif
