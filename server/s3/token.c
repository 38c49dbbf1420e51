// SPDX-License-Identifier: MIT
/* token.c - see token.h. */
#include "server/s3/token.h"

#include "base/crc32c.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FIELDS 6u

uint32_t cfs_s3_token_cluster(const uint8_t uuid[16])
{
	return cfs_crc32c(0, uuid, 16);
}

void cfs_s3_token_key(char key[CFS_BUCKET_KEY_MAX], const struct cfs_s3_token *token)
{
	snprintf(key, CFS_BUCKET_KEY_MAX,
		 CFS_S3_TOKEN_PREFIX "%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64 "-%016" PRIx64
				     "-%08" PRIx32 "-%08" PRIx32 "-%c",
		 token->writer, token->index, token->blob, token->point, token->first_epoch,
		 token->cluster, token->conflict ? 'c' : 'w');
}

bool cfs_s3_token_parse(const char *key, struct cfs_s3_token *ret_token)
{
	const char *at = strchr(key, '/');
	char again[CFS_BUCKET_KEY_MAX];
	struct cfs_s3_token token;
	uint64_t fields[FIELDS];

	for (unsigned i = 0; i < FIELDS; i++) {
		char *end;

		if (!at || !*at)
			return false;
		fields[i] = strtoull(at + 1, &end, 16);
		at = end;
	}
	token = (struct cfs_s3_token){ .writer = fields[0],
				       .index = fields[1],
				       .blob = fields[2],
				       .point = fields[3],
				       .first_epoch = (uint32_t)fields[4],
				       .cluster = (uint32_t)fields[5],
				       .conflict = strcmp(at, "-c") == 0 };
	cfs_s3_token_key(again, &token);
	if (strcmp(key, again) != 0)
		return false;
	*ret_token = token;
	return true;
}
