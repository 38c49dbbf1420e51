/* SPDX-License-Identifier: MIT */
/* fetch.h - obtains keys from a source. Blocking: never call it on a reactor that serves. */
#ifndef CFS_S3_AUTH_FETCH_H
#define CFS_S3_AUTH_FETCH_H

#include "s3/auth/source.h"

#include <stdatomic.h>

#define CFS_AWS_REPLY_MAX (64 * CFS_KIB)
#define CFS_AWS_POLL_MS 50 /* between checks for cancellation */

/* Starts as zeros, apart from the first two fields. It holds secrets: wipe it after use. */
struct cfs_aws_fetch {
	const struct cfs_aws_source *source;
	const atomic_bool *cancelled;

	/* results */
	struct cfs_s3_keys keys;
	const char *quoted; /* see cfs_aws_profile_quoted() */
	bool role_in_file; /* as in the source */
	char why[CFS_AWS_WHY_MAX];

	/* private to this directory */
	char token[CFS_AWS_BEARER_MAX];
	char reply[CFS_AWS_REPLY_MAX + 1];
	size_t reply_len;
};

/* Returns 0 with the keys, or -errno with the reason. */
int cfs_aws_fetch(struct cfs_aws_fetch *f);

#endif
