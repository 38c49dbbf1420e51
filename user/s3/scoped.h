/* SPDX-License-Identifier: MIT */
/* scoped.h - the keys of a bucket below a further prefix. */
#ifndef CFS_S3_SCOPED_H
#define CFS_S3_SCOPED_H

#include "s3/bucket.h"

#define CFS_BUCKET_SCOPE_MAX 32u /* with the NUL */

/* While the request is in flight, its keys begin with @scope, which may be empty. */
void cfs_bucket_submit_in(struct cfs_bucket *bucket, const char *scope, struct cfs_bucket_req *req);

/* The same as a bucket of its own. Shutting it down leaves the parent alone. */
struct cfs_scoped_bucket {
	struct cfs_bucket bucket;
	struct cfs_bucket *parent;
	const char *shared_key; /* stays outside the scope */
	char scope[CFS_BUCKET_SCOPE_MAX];
};
/* The caller sets the other members. */
extern const struct cfs_bucket_ops cfs_scoped_bucket_ops;

#endif
