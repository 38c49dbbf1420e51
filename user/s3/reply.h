/* SPDX-License-Identifier: MIT */
/* reply.h - decoders for what a store sends: error documents, listings and Content-Range. */
#ifndef CFS_S3_REPLY_H
#define CFS_S3_REPLY_H

#include "s3/bucket.h"
#include "s3/options.h"

#define CFS_S3_TOKEN_MAX 2048u /* of a continuation token, with the NUL */

/* The message is not decoded: stores quote keys and tokens in it. */
struct cfs_s3_error {
	char code[64]; /* letters, digits and dots */
	char region[CFS_S3_REGION_MAX]; /* the bucket's, or empty */
};

/* False, with empty fields, unless @xml is a complete <Error> document with a code. */
[[nodiscard]] bool cfs_s3_decode_error(const char *xml, size_t len, struct cfs_s3_error *ret_error);

/**
 * cfs_s3_decode_listing() - set the results of a LIST request from one ListObjectsV2 page.
 * @prefix: the configured one, which is removed from the keys
 * @ret_token: the continuation token, or empty. Needed if there is `more` but no entry.
 *
 * Return: NULL, or what is wrong with the page.
 */
[[nodiscard]] const char *cfs_s3_decode_listing(const char *xml, size_t len, const char *prefix,
						struct cfs_bucket_req *req,
						char ret_token[CFS_S3_TOKEN_MAX]);

struct cfs_s3_range {
	uint64_t offset, len, object_size;
};

/* Accepts "bytes FIRST-LAST/SIZE" for a range inside the object. */
[[nodiscard]] bool cfs_s3_decode_range(const char *text, struct cfs_s3_range *ret_range);

#endif
