/* SPDX-License-Identifier: MIT */
/*
 * read_failures.h - decides when failing GETs of blobs become an error for the reader.
 *
 * A failure is final once it has lasted 30 s, either for one blob or for all of them.
 */
#ifndef CFS_SERVER_S3_READ_FAILURES_H
#define CFS_SERVER_S3_READ_FAILURES_H

#include "s3/bucket.h"

#include <pthread.h>

#define CFS_FAILING_BLOBS_MAX 64u /* beyond that, the least recent one is forgotten */

struct cfs_failure_period {
	uint64_t first_ns, last_ns; /* last_ns 0: the last GET succeeded */
};

/* Starts zeroed. One thread uses it, except for cfs_read_failures_cause(). */
struct cfs_read_failures {
	pthread_mutex_t lock; /* for changes to `blobs` */
	struct cfs_failure_period all;
	struct cfs_failing_blob {
		uint64_t id, refused_until_ns;
		struct cfs_failure_period period;
		char why[CFS_BUCKET_WHY_MAX];
	} blobs[CFS_FAILING_BLOBS_MAX];
};

void cfs_read_failures_clear(struct cfs_read_failures *f, uint64_t blob);
/* Records a GET that began at @start_ns. Returns whether the failure is final. */
bool cfs_read_failures_add(struct cfs_read_failures *f, uint64_t blob, const char *why,
			   uint64_t start_ns, uint64_t now_ns);
/* Whether a GET of the blob has failed in the 30 s before @at_ns, with no success since. */
bool cfs_read_failures_ongoing(const struct cfs_read_failures *f, uint64_t blob, uint64_t at_ns);
/* True just after a slow final failure, so that the client's and the kernel's retries end soon. */
bool cfs_read_failures_refuse(const struct cfs_read_failures *f, uint64_t blob, uint64_t now_ns);
/* Whether the last GET has failed, within the last 10 s. */
bool cfs_read_failures_recent(const struct cfs_read_failures *f, uint64_t now_ns);
/* Whether a blob has failed for 5 s within the last minute, with no success since. */
bool cfs_read_failures_cause(struct cfs_read_failures *f, uint64_t now_ns,
			     char ret_why[CFS_BUCKET_WHY_MAX]);

#endif
