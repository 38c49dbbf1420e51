/* SPDX-License-Identifier: MIT */
/*
 * bucket.h - a bucket that encrypts what it stores in another; see docs/internals/encryption.md.
 *
 * Callers see plain bytes and sizes. A PUT must have one buffer. A frame that is not authentic
 * reads as random bytes, so the caller's checksums confine the damage as in a plain bucket.
 *
 * Programs without a key file use it too. While the key file does not fit the prefix, every request
 * fails with -EACCES, so no caller can delete anything, or take ciphertext for corruption.
 */
#ifndef CFS_SERVER_S3_CRYPT_BUCKET_H
#define CFS_SERVER_S3_CRYPT_BUCKET_H

#include "s3/bucket.h"
#include "s3/options.h"

/* The pointers are borrowed. */
struct cfs_crypt_params {
	struct cfs_bucket *store;
	struct cfs_clock *clock; /* whose thread and helper threads do the work */
	const char *key_file; /* NULL: the prefix must not be encrypted */
	bool is_server; /* it checks the data key periodically, and repairs its copies */
};

/* NULL if out of memory. */
struct cfs_bucket *cfs_crypt_bucket_new(const struct cfs_crypt_params *params);
/* Call it after the clock has ended. */
void cfs_crypt_bucket_free(struct cfs_bucket *bucket);

/* The same on top of an S3 client of its own. Results are those of cfs_s3_client_open(). */
int cfs_crypt_bucket_open(const struct cfs_s3_options *options, const char *key_file,
			  bool is_server, char *err, size_t errlen, struct cfs_bucket **ret_bucket);
/* No request of the caller may be in flight. Accepts NULL. */
void cfs_crypt_bucket_close(struct cfs_bucket *bucket);

#endif
