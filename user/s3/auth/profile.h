/* SPDX-License-Identifier: MIT */
/* profile.h - one profile of an AWS credentials file or config file. */
#ifndef CFS_S3_AUTH_PROFILE_H
#define CFS_S3_AUTH_PROFILE_H

#include "s3/auth/keys.h"

#include <limits.h>

/* Continues enum cfs_aws_key. */
enum cfs_aws_setting {
	CFS_AWS_CREDENTIAL_PROCESS = CFS_AWS_KEYS,
	CFS_AWS_ROLE_ARN,
	CFS_AWS_ROLE_SESSION_NAME,
	CFS_AWS_WEB_IDENTITY_TOKEN_FILE,
	CFS_AWS_SSO_SESSION,
	CFS_AWS_SSO_START_URL,
	CFS_AWS_LOGIN_SESSION,
	CFS_AWS_REGION,
	CFS_AWS_ENDPOINT_URL,
	CFS_AWS_CA_BUNDLE,
	CFS_AWS_IMDS_ENDPOINT,
	CFS_AWS_IMDS_ENDPOINT_MODE,
	CFS_AWS_IMDS_TIMEOUT,
	CFS_AWS_IMDS_ATTEMPTS,
	CFS_AWS_SETTINGS,
};

struct cfs_aws_name {
	const char *key; /* in a file */
	const char *variable; /* or NULL */
};

extern const struct cfs_aws_name cfs_aws_names[CFS_AWS_SETTINGS];

struct cfs_aws_file {
	char path[PATH_MAX];
	bool is_config; /* its sections are [default] and [profile NAME] */
};

/* Starts as zeros, apart from the file and the name. */
struct cfs_aws_profile {
	struct cfs_aws_file file;
	const char *name;
	bool exists;
	const char *values[CFS_AWS_SETTINGS]; /* within the text; NULL: missing or empty */
	char *text;
	size_t len;
};

/* Reads up to 1 MiB. Returns 0, or -errno with @why. Call cfs_aws_profile_fini() in both cases. */
int cfs_aws_profile_read(struct cfs_aws_profile *profile, char *why);
void cfs_aws_profile_fini(struct cfs_aws_profile *profile);

/* Returns 0, or -EINVAL with @why if the profile's static keys are incomplete or unusable. */
int cfs_aws_profile_keys(const struct cfs_aws_profile *profile, struct cfs_s3_keys *keys,
			 char *why);

/* The first key whose value is in quotes, or NULL. As in the SDKs, quotes are not removed. */
const char *cfs_aws_profile_quoted(const struct cfs_aws_profile *profile);

#endif
