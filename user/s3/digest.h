/* SPDX-License-Identifier: MIT */
/* digest.h - the hashes of a request's body. */
#ifndef CFS_S3_DIGEST_H
#define CFS_S3_DIGEST_H

#include "s3/bucket.h"

#include <stdatomic.h>

/*
 * The header that a bucket with Object Lock requires, in the order of preference. Some stores refuse
 * x-amz-checksum-sha256 and MD5 costs a second pass, so neither is sent unless it is needed.
 */
enum cfs_s3_checksum { CFS_S3_CHECKSUM_NONE, CFS_S3_CHECKSUM_SHA256, CFS_S3_CHECKSUM_MD5 };

struct cfs_s3_digest {
	enum cfs_s3_checksum kind; /* set by the caller */
	char checksum[45]; /* base64; empty with CFS_S3_CHECKSUM_NONE */
	char sha256[65]; /* hexadecimal; the signature covers it and the store verifies it */
};

/* Blocks. Leaves sha256 empty after a failure, or if @stop becomes true. */
void cfs_s3_digest_compute(struct cfs_s3_digest *digest, const struct iovec *iov, unsigned iovcnt,
			   const atomic_bool *stop);

#endif
