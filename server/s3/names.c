// SPDX-License-Identifier: MIT
/* names.c - see names.h. */
#include "server/s3/names.h"

#include <claudefs/wire_shard.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void cfs_s3_owner_text(char text[CFS_S3_OWNER_BYTES + 1], const uint8_t cluster[16])
{
	for (unsigned i = 0; i < 16; i++)
		text += sprintf(text, "%s%02x", i >= 4 && i <= 10 && i % 2 == 0 ? "-" : "",
				cluster[i]);
	memcpy(text, "\n", 2);
}

bool cfs_s3_owner_is(const uint8_t *content, uint64_t size, const uint8_t cluster[16],
		     char why[CFS_BUCKET_WHY_MAX])
{
	char ours[CFS_S3_OWNER_BYTES + 1], theirs[CFS_S3_OWNER_BYTES + 1] = "";

	cfs_s3_owner_text(ours, cluster);
	if (size == CFS_S3_OWNER_BYTES)
		memcpy(theirs, content, CFS_S3_OWNER_BYTES);
	if (strcmp(ours, theirs) == 0)
		return true;
	if (strspn(theirs, "0123456789abcdef-") == CFS_S3_OWNER_BYTES - 1)
		snprintf(why, CFS_BUCKET_WHY_MAX, "the prefix belongs to another cluster, %.36s",
			 theirs);
	else
		snprintf(why, CFS_BUCKET_WHY_MAX,
			 "the prefix has an '%s' key that names no cluster", CFS_S3_OWNER_KEY);
	return false;
}

const char *cfs_s3_prefix(enum cfs_s3_kind kind)
{
	return kind == CFS_S3_BLOB ? "blobs/" : kind == CFS_S3_STATE ? "state/" : "points/";
}

void cfs_s3_key(char key[CFS_BUCKET_KEY_MAX], enum cfs_s3_kind kind, uint64_t id, uint32_t part)
{
	if (kind == CFS_S3_STATE)
		snprintf(key, CFS_BUCKET_KEY_MAX, "%s%016" PRIx64 "-%08" PRIx32,
			 cfs_s3_prefix(kind), id, part);
	else
		snprintf(key, CFS_BUCKET_KEY_MAX, "%s%016" PRIx64, cfs_s3_prefix(kind), id);
}

uint64_t cfs_s3_key_id(const char *key, enum cfs_s3_kind kind)
{
	const size_t skip = strlen(cfs_s3_prefix(kind));
	char again[CFS_BUCKET_KEY_MAX], *end;
	uint64_t id;

	if (strlen(key) <= skip)
		return 0;
	id = strtoull(key + skip, &end, 16);
	cfs_s3_key(again, kind, id, *end ? (uint32_t)strtoul(end + 1, NULL, 16) : 0);
	return strcmp(key, again) == 0 ? id : 0;
}

uint32_t cfs_s3_key_part(const char *key)
{
	return (uint32_t)strtoul(strchr(key, '-') + 1, NULL, 16);
}

void cfs_s3_scope(char scope[CFS_BUCKET_SCOPE_MAX], struct cfs_shard_ref shard)
{
	scope[0] = 0;
	if (shard.id)
		snprintf(scope, CFS_BUCKET_SCOPE_MAX,
			 CFS_S3_SHARDS_PREFIX "%02" PRIu32 "-%016" PRIx64 "/",
			 shard.id % CFS_SHARDS_MAX, shard.life);
}

struct cfs_shard_ref cfs_s3_scope_of(const char *key)
{
	struct cfs_shard_ref shard = { 0 };
	char again[CFS_BUCKET_SCOPE_MAX], *end;

	if (strlen(key) <= strlen(CFS_S3_SHARDS_PREFIX))
		return shard;
	shard.id =
		(uint32_t)(strtoul(key + strlen(CFS_S3_SHARDS_PREFIX), &end, 10) % CFS_SHARDS_MAX);
	shard.life = *end ? strtoull(end + 1, NULL, 16) : 0;
	cfs_s3_scope(again, shard);
	return shard.id && !strncmp(key, again, strlen(again)) ? shard :
								 (struct cfs_shard_ref){ 0 };
}

struct cfs_scoped_bucket cfs_s3_shard_bucket(struct cfs_bucket *bucket, struct cfs_shard_ref shard)
{
	struct cfs_scoped_bucket scoped = { .bucket.ops = &cfs_scoped_bucket_ops,
					    .parent = bucket,
					    .shared_key = CFS_S3_OWNER_KEY };

	cfs_s3_scope(scoped.scope, shard);
	return scoped;
}
