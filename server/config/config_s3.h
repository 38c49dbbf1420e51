/* SPDX-License-Identifier: MIT */
/* config_s3.h - the [s3] section of claudefsd.conf(5). */
#ifndef CFS_SERVER_CONFIG_CONFIG_S3_H
#define CFS_SERVER_CONFIG_CONFIG_S3_H

#include "s3/options.h"
#include "server/s3/policy.h"

#include <stdbool.h>

struct cfs_config_s3 {
	bool enabled; /* the section has a key */
	struct cfs_s3_options store;
	struct cfs_s3_policy policy;
	char why[200];
};

/* Returns NULL, or what is wrong. @s3 starts zeroed. */
const char *cfs_config_s3_set(struct cfs_config_s3 *s3, const char *key, const char *value);
/* Returns 0, or -EINVAL with one line in @errbuf. */
int cfs_config_s3_check(struct cfs_config_s3 *s3, char *errbuf, size_t errlen);

#endif
