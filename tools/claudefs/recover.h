/* SPDX-License-Identifier: MIT */
/* recover.h - disaster recovery (docs/guide/recovery.md). The verbs return exit codes, after a message. */
#ifndef CFS_TOOLS_RECOVER_H
#define CFS_TOOLS_RECOVER_H

#include <stdbool.h>
#include <stdint.h>

struct recover_options {
	const char *config; /* NULL: the default */
	uint32_t shard; /* of cluster recover */
	bool yes, force, no_s3;
};

#define RECOVER_HELP                                     \
	"  --yes          do not ask for confirmation\n" \
	"  --no-s3        do not compare the metadata with the blobs in the S3 bucket\n"

int cmd_cluster_recover(const struct recover_options *options);
int cmd_cluster_rejoin(const struct recover_options *options);
int cmd_cluster_accept(const char *server, const struct recover_options *options);
int cmd_meta_restore(const struct recover_options *options, const char *path);

#endif
