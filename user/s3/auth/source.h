/* SPDX-License-Identifier: MIT */
/* source.h - chooses the source of credentials (docs/guide/s3.md). */
#ifndef CFS_S3_AUTH_SOURCE_H
#define CFS_S3_AUTH_SOURCE_H

#include "s3/auth/endpoint.h"
#include "s3/auth/profile.h"
#include "s3/options.h"

#define CFS_AWS_BEARER_MAX 32768u /* of a web identity or authorization token, with the NUL */

enum cfs_aws_source_kind {
	CFS_AWS_ENVIRONMENT,
	CFS_AWS_FILE,
	CFS_AWS_WEB_IDENTITY,
	CFS_AWS_PROCESS,
	CFS_AWS_CONTAINER,
	CFS_AWS_IMDS,
};

/* Everything that a refresh needs. Paths are absolute, because a daemon changes its directory. */
struct cfs_aws_source {
	enum cfs_aws_source_kind kind;
	char name[CFS_AWS_WHY_MAX]; /* for messages */
	const char *quoted; /* the first key or variable whose value is in quotes, or NULL */
	bool role_in_file, role_in_config; /* FILE: the keys take precedence over a role_arn */
	struct cfs_s3_keys keys; /* ENVIRONMENT and FILE */

	struct cfs_aws_file file;
	char profile[CFS_S3_PROFILE_MAX];
	char command[4096];

	struct cfs_aws_endpoint endpoint;
	char ca_file[PATH_MAX];
	unsigned timeout_s; /* of a request or the command */
	unsigned attempts; /* of a refresh */
	char role_arn[2049], session_name[65];
	char token_file[PATH_MAX];
	char token[CFS_AWS_BEARER_MAX]; /* without a token file */
};

/* Reads variables and files; runs and contacts nothing. Returns 0, or -errno with @why. */
int cfs_aws_source_choose(const struct cfs_s3_options *options, struct cfs_aws_source *source,
			  char *why);

#endif
