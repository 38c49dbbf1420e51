/* SPDX-License-Identifier: MIT */
/*
 * token.h - fencing tokens: keys that record how far the writer of a prefix has got. The key holds
 * the whole token, so that one listing reads all of them. docs/internals/s3-format.md is the specification.
 */
#ifndef CFS_SERVER_S3_TOKEN_H
#define CFS_SERVER_S3_TOKEN_H

#include "s3/bucket.h"

#define CFS_S3_TOKEN_PREFIX "fence/"

struct cfs_s3_token {
	uint64_t writer; /* the leader's epoch, then the random start of its ids */
	uint64_t index; /* of the last log entry that changed a file */
	uint64_t blob, point; /* ids that the writer's state has; 0: none */
	uint32_t first_epoch; /* tokens have guarded the uploads of this epoch and all later ones */
	uint32_t cluster; /* cfs_s3_token_cluster() */
	bool conflict; /* the writer was still running when another one appeared */
};

uint32_t cfs_s3_token_cluster(const uint8_t uuid[16]);
void cfs_s3_token_key(char key[CFS_BUCKET_KEY_MAX], const struct cfs_s3_token *token);
/* False if cfs_s3_token_key() does not make that key. */
bool cfs_s3_token_parse(const char *key, struct cfs_s3_token *ret_token);

#endif
