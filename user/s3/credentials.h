/* SPDX-License-Identifier: MIT */
/* credentials.h - access keys from the AWS_* variables or a shared credentials file. */
#ifndef CFS_S3_CREDENTIALS_H
#define CFS_S3_CREDENTIALS_H

#include "s3/options.h"

#include <stdbool.h>

struct cfs_s3_keys {
	char access_key[256];
	char secret[256];
	char token[8192]; /* may be empty */
};

struct cfs_s3_credentials {
	struct cfs_s3_keys keys;
	uint32_t generation; /* changes with the keys */
	char path[PATH_MAX]; /* empty: the keys are from the environment */
	char profile[CFS_S3_PROFILE_MAX];
};

/*
 * Takes the keys from the environment, unless it has none or the options name a file or profile.
 * Returns 0 or -errno with one line in @err, which never quotes a key or the file's content.
 */
int cfs_s3_credentials_load(struct cfs_s3_credentials *creds, const struct cfs_s3_options *options,
			    char *err, size_t errlen);

/* Reads the file again. The keys stay if it is missing or incomplete, as during its replacement. */
void cfs_s3_credentials_refresh(struct cfs_s3_credentials *creds);

#endif
