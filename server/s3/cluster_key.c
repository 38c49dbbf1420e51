// SPDX-License-Identifier: MIT
/*
 * cluster_key.c - keeps all blobs of a cluster under one data key, whichever prefix it is given.
 *
 * Shard 0 records the prefix's envelope before its first upload, and a new
 * prefix gets that key. Without a record, the administrator has to copy it there.
 */
#include "server/s3/cluster_key.h"

#include "base/hash.h"
#include "server/meta/ops/encryption.h"
#include "server/s3/tier_i.h"

#define TEXT_OR_ABANDON ", or give up what is only in S3 with claudefs s3 take-over --abandon-key"
#define TEXT_SET_KEY "this cluster's blobs are encrypted: set key_file" TEXT_OR_ABANDON

static uint64_t tag_of(const struct cfs_envelope *envelope)
{
	if (!envelope->magic[0])
		return CFS_KEY_TAG_PLAIN;
	return cfs_hash64(envelope->data_key_id, CFS_KEY_ID_CHARS, 0) | (CFS_KEY_TAG_PLAIN + 1);
}

uint64_t cfs_cluster_key_tag(struct cfs_meta *meta)
{
	struct cfs_envelope envelope;

	return cfs_meta_data_key(meta, &envelope) ? CFS_KEY_TAG_NONE : tag_of(&envelope);
}

static uint64_t recorded_tag(const struct cfs_s3_tier *t)
{
	return t->p.shards ? cfs_cluster_key_tag(t->meta) : t->p.cluster_key_tag(t->p.arg);
}

uint64_t cfs_prefix_key_tag(const struct cfs_bucket *bucket, struct cfs_envelope *ret_envelope)
{
	struct cfs_bucket_stat stat;

	bucket->ops->stat(bucket, &stat);
	*ret_envelope = stat.data_key;
	return stat.encrypted && !stat.data_key.magic[0] ? CFS_KEY_TAG_NONE : tag_of(ret_envelope);
}

const struct cfs_envelope *cfs_cluster_key_offer(const struct cfs_s3_tier *t,
						 struct cfs_envelope *buffer)
{
	if (!t->p.shards || t->abandons_key || cfs_meta_data_key(t->meta, buffer))
		return NULL;
	return cfs_envelope_is_intact(buffer) ? buffer : NULL;
}

/* An added shard always waits for shard 0, which knows whether any other may have blobs. */
const char *cfs_cluster_key_conflict(const struct cfs_s3_tier *t)
{
	struct cfs_envelope envelope;
	const uint64_t found = cfs_prefix_key_tag(t->p.bucket, &envelope);
	const uint64_t recorded = recorded_tag(t);

	if (t->abandons_key || (found && found == recorded) ||
	    (t->p.shards && !t->p.shards->may_have_blobs(t->p.arg)))
		return NULL;
	if (recorded == CFS_KEY_TAG_PLAIN)
		return "this cluster's blobs are not encrypted: remove key_file" TEXT_OR_ABANDON;
	if (!found && !cfs_cluster_key_offer(t, &envelope))
		return "the prefix lacks the data key of this cluster's blobs: copy data-key/0 "
		       "from the old prefix" TEXT_OR_ABANDON;
	if (!found || !recorded)
		return NULL;
	if (found == CFS_KEY_TAG_PLAIN)
		return TEXT_SET_KEY;
	return "the prefix has another data key than this cluster's blobs: "
	       "check the prefix" TEXT_OR_ABANDON;
}

/* Without a record, only this server's memory can tell a forgotten key_file from a plain cluster. */
static bool has_forgotten_key(const struct cfs_s3_tier *t)
{
	struct cfs_envelope envelope;

	return !t->abandons_key && !recorded_tag(t) && t->p.had_data_key &&
	       t->p.had_data_key(t->p.arg) && t->p.shards->may_have_blobs(t->p.arg) &&
	       cfs_prefix_key_tag(t->p.bucket, &envelope) == CFS_KEY_TAG_PLAIN;
}

const char *cfs_cluster_key_new_conflict(const struct cfs_s3_tier *t)
{
	return has_forgotten_key(t) ? TEXT_SET_KEY : cfs_cluster_key_conflict(t);
}

/* The envelope also changes with `claudefs key change`. */
bool cfs_cluster_key_is_new(struct cfs_s3_tier *t, struct cfs_envelope *ret_envelope)
{
	const uint64_t found = cfs_prefix_key_tag(t->p.bucket, ret_envelope);
	struct cfs_envelope recorded;

	if (found && found == recorded_tag(t))
		t->abandons_key = false;
	if (!found || !t->p.shards)
		return false;
	return cfs_meta_data_key(t->meta, &recorded) ||
	       memcmp(&recorded, ret_envelope, sizeof(recorded)) != 0;
}
