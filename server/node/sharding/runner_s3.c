// SPDX-License-Identifier: MIT
/* runner_s3.c - an added shard's S3 tier, which has its own keys below the cluster's prefix. */
#include "server/node/sharding/runner_i.h"

#include "server/meta/shards.h"
#include "server/member/load.h"
#include "server/s3/names.h"

static bool all_share_mode(void *runner)
{
	return cfs_directory_view(((struct cfs_runner *)runner)->host.directory)->head.s3_tiered;
}

static uint64_t cluster_key_tag(void *runner)
{
	return cfs_directory_view(((struct cfs_runner *)runner)->host.directory)->key_tag;
}

static double flash_share(void *runner)
{
	return cfs_replica_flash_share(&((struct cfs_runner *)runner)->member.replica);
}

static struct cfs_s3_tier *make_tier(struct cfs_runner *r)
{
	struct cfs_tier_params p = { .clock = r->host.p.clock,
				     .service = r->host.service,
				     .reactor = r->host.reactor,
				     .peers = r->data_peers,
				     .bucket = &r->bucket.bucket,
				     .policy = r->host.p.s3,
				     .address = r->host.advertise,
				     .all_share_mode = all_share_mode,
				     .flash_share = flash_share,
				     .cluster_key_tag = cluster_key_tag,
				     .arg = r };

	r->bucket = cfs_s3_shard_bucket(
		r->host.p.bucket,
		(struct cfs_shard_ref){ r->member.replica.id,
					cfs_meta_shard_life(r->member.replica.meta) });
	return cfs_tier_new(&p);
}

bool cfs_runner_prepare_tier(void *runner)
{
	struct cfs_runner *r = runner;

	if (!cfs_directory_view(r->host.directory)->head.s3 || !r->host.p.bucket)
		return false;
	if (!r->member.tier)
		r->member.tier = make_tier(r);
	return r->member.tier;
}

void cfs_runner_s3_notes(const struct cfs_runner *r, struct cfs_notes *notes)
{
	const struct cfs_view_head *cluster = &cfs_directory_view(r->host.directory)->head;

	if (!cluster->s3)
		return;
	if (!r->host.p.bucket)
		cfs_notes_add(notes, CFS_NOTE_DEGRADED,
			      "the cluster uses S3, but this node has no usable [s3] section");
	else if (r->host.p.s3.mode == CFS_S3_TIERED && !cluster->s3_tiered)
		cfs_notes_add(notes, CFS_NOTE_WARNING,
			      "its [s3] mode is tiered, but that of a metadata server is not");
}
