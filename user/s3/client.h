/* SPDX-License-Identifier: MIT */
/* client.h - a bucket (bucket.h) in an S3 store, reached by libcurl on a thread of its own. */
#ifndef CFS_S3_CLIENT_H
#define CFS_S3_CLIENT_H

#include "s3/bucket.h"
#include "s3/options.h"

#include <sys/types.h>

/*
 * Checks and copies @options, opens the credentials (credentials.h) and starts the thread "cfs-s3".
 * Sends nothing to the store. Returns 0, or -errno with one line in @err.
 */
int cfs_s3_client_open(const struct cfs_s3_options *options, struct cfs_bucket **ret_bucket,
		       char *err, size_t errlen);

/*
 * Shuts the bucket down, posts the replies to all its requests, and frees it. No other call on the
 * bucket may run or follow. Destroy a clock that receives replies only after this. NULL is fine.
 */
void cfs_s3_client_close(struct cfs_bucket *bucket);

pid_t cfs_s3_client_tid(const struct cfs_bucket *bucket);
/* Of its thread. It ends in cfs_s3_client_close(). */
struct cfs_clock *cfs_s3_client_clock(const struct cfs_bucket *bucket);

#endif
