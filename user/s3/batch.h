/* SPDX-License-Identifier: MIT */
/* batch.h - the documents of DeleteObjects, and which keys of a DELETE with a count are gone. */
#ifndef CFS_S3_BATCH_H
#define CFS_S3_BATCH_H

#include "s3/reply.h"

struct cfs_s3_batch {
	struct cfs_bucket_req *req;
	const char *prefix; /* the configured one; borrowed */
	struct iovec body; /* the last document; a NUL follows it */
	unsigned left; /* keys that are not gone */
	bool gone[CFS_BUCKET_DELETE_MAX];
};

static inline bool cfs_s3_is_batch(const struct cfs_bucket_req *req)
{
	return req->verb == CFS_BUCKET_DELETE && req->del.count;
}

bool cfs_s3_batch_valid(const struct cfs_bucket_req *req);
/* False if the key is too long. */
bool cfs_s3_batch_key(const struct cfs_bucket_req *req, unsigned index,
		      char ret_key[CFS_BUCKET_KEY_MAX]);

/* NULL if out of memory. */
struct cfs_s3_batch *cfs_s3_batch_new(struct cfs_bucket_req *req, const char *prefix);
void cfs_s3_batch_free(struct cfs_s3_batch *batch);

/* Sets `body` to a request for the keys that are left. False if out of memory. */
bool cfs_s3_batch_encode(struct cfs_s3_batch *batch);

/**
 * cfs_s3_batch_decode() - mark the keys that a DeleteResult reports as deleted or missing.
 * @ret_error: the first error for a key, or empty
 *
 * Return: NULL, or what is wrong with the document.
 */
[[nodiscard]] const char *cfs_s3_batch_decode(struct cfs_s3_batch *batch, const char *xml,
					      size_t len, struct cfs_s3_error *ret_error);

#endif
