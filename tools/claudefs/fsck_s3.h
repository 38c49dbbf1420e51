/* SPDX-License-Identifier: MIT */
/* fsck_s3.h - compares the blob table with the bucket. It changes neither. */
#ifndef CFS_TOOLS_FSCK_S3_H
#define CFS_TOOLS_FSCK_S3_H

#include "s3/options.h"
#include "server/meta/tier/tier.h"

struct fsck_s3_params {
	const struct cfs_s3_options *options;
	struct cfs_meta *meta;
	uint32_t shard; /* of `meta` */
	bool read_data; /* verify the checksums of all live objects, and not only the indexes */
	/* Once for each faulty blob, with @ino 0; then once for each file that is affected. */
	void (*fault)(void *arg, uint64_t ino, const char *text);
	void *arg;
};

/* Return: 0 if the check was completed, or -errno with one line in @err. */
int fsck_s3(const struct fsck_s3_params *params, char *err, size_t errlen);

#endif
