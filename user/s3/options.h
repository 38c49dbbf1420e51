/* SPDX-License-Identifier: MIT */
/* options.h - where a bucket is and how to reach it. The options hold no secret and no pointer. */
#ifndef CFS_S3_OPTIONS_H
#define CFS_S3_OPTIONS_H

#include <limits.h>
#include <stddef.h>
#include <stdint.h>

/* Sizes include the NUL. */
#define CFS_S3_ENDPOINT_MAX 272u
#define CFS_S3_BUCKET_MAX 64u
#define CFS_S3_PREFIX_MAX 256u
#define CFS_S3_REGION_MAX 64u
#define CFS_S3_PROFILE_MAX 49u /* inih truncates longer section names */
#define CFS_S3_KMS_KEY_MAX 384u
#define CFS_S3_STORAGE_CLASS_MAX 33u

enum cfs_s3_addressing {
	CFS_S3_ADDRESSING_AUTO,
	CFS_S3_ADDRESSING_PATH, /* https://host/bucket/key */
	CFS_S3_ADDRESSING_VIRTUAL, /* https://bucket.host/key */
};

enum cfs_s3_encryption {
	CFS_S3_ENCRYPTION_DEFAULT, /* the bucket's */
	CFS_S3_ENCRYPTION_AES256,
	CFS_S3_ENCRYPTION_KMS,
	CFS_S3_ENCRYPTION_KMS_DSSE,
	CFS_S3_ENCRYPTIONS,
};

/* As in x-amz-server-side-encryption; empty for the default. */
const char *cfs_s3_encryption_name(enum cfs_s3_encryption encryption);

/* What a program needs from the source of credentials. */
enum cfs_s3_keys_policy {
	CFS_S3_KEYS_DEFAULT,
	CFS_S3_KEYS_MAY_BE_LATE, /* opening succeeds while instance metadata is down */
	CFS_S3_KEYS_UNEXPIRED, /* expired keys are not tried */
};

/* Starts as zeros. Each field is set by the key of its name, without the unit. */
struct cfs_s3_options {
	char endpoint[CFS_S3_ENDPOINT_MAX]; /* http[s]://host[:port] */
	char bucket[CFS_S3_BUCKET_MAX];
	char prefix[CFS_S3_PREFIX_MAX]; /* empty, or ends with a slash */
	char region[CFS_S3_REGION_MAX];
	enum cfs_s3_addressing addressing;
	char ca_file[PATH_MAX];
	char credentials_file[PATH_MAX];
	char profile[CFS_S3_PROFILE_MAX];
	enum cfs_s3_encryption encryption;
	char kms_key_id[CFS_S3_KMS_KEY_MAX];
	char storage_class[CFS_S3_STORAGE_CLASS_MAX];
	uint32_t connections;
	uint32_t timeout_s; /* of a connection attempt or a stalled transfer */
	enum cfs_s3_keys_policy keys_policy; /* has no key: the program sets it */
};

/*
 * Returns 0, -ENOENT for an unknown key, or -EINVAL. A failure leaves the options unchanged, and
 * one line in @err that does not repeat the value.
 */
int cfs_s3_options_set(struct cfs_s3_options *options, const char *key, const char *value,
		       char *err, size_t errlen);

/* The value of an environment variable; NULL if it is empty or unset, or if @name is NULL. */
const char *cfs_s3_variable(const char *name);

/*
 * Fills in defaults, which for the region and the CA file come from AWS's variables, and resolves
 * automatic addressing. Does no I/O. 0, or -EINVAL with @err.
 */
int cfs_s3_options_check(struct cfs_s3_options *options, char *err, size_t errlen);

#endif
