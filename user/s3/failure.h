/* SPDX-License-Identifier: MIT */
/* failure.h - what a store's error reply means for a request, and for the administrator. */
#ifndef CFS_S3_FAILURE_H
#define CFS_S3_FAILURE_H

#include "s3/digest.h"
#include "s3/reply.h"

struct cfs_s3_failure {
	long status; /* HTTP; 200 with an error document is a failure too */
	struct cfs_s3_error error; /* empty if the body was something else */
	int64_t clock_ahead_s; /* of the store's Date header; 0 without one */
};

/* Sets req->rc and req->why. Returns true if another attempt may succeed. */
bool cfs_s3_explain_failure(const struct cfs_s3_failure *failure,
			    const struct cfs_s3_options *options, struct cfs_bucket_req *req);

/* The HTTP status that goes with an error for one key of DeleteObjects, which has none. */
long cfs_s3_status_of(const struct cfs_s3_error *error);

/* Whether a refused PUT is worth repeating with the kind of checksum that follows @sent. */
bool cfs_s3_may_need_checksum(const struct cfs_s3_failure *failure, enum cfs_s3_checksum sent);

/* Sets req->rc and req->why. */
__attribute__((format(printf, 3, 4))) void cfs_s3_fail(struct cfs_bucket_req *req, int rc,
						       const char *format, ...);

#endif
