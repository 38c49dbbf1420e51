/* SPDX-License-Identifier: MIT */
/* blocking.h - requests for callers without a reactor. Any number of threads may call at once. */
#ifndef CFS_S3_BLOCKING_H
#define CFS_S3_BLOCKING_H

#include "s3/bucket.h"

/* Sets reply_to and done, submits the request and waits for it. Returns req->rc. */
int cfs_bucket_call(struct cfs_bucket *bucket, struct cfs_bucket_req *req);

/*
 * Lists, writes, reads and deletes a random key under "probe/". Returns 0, or the result of the
 * first request that failed, with one line in @why.
 */
int cfs_s3_probe(struct cfs_bucket *bucket, char *why, size_t len);

#endif
