// SPDX-License-Identifier: MIT
/* reap.c - the leader of shard 0 deletes the keys of shards that have been removed. */
#include "server/s3/tier_i.h"

#include "server/meta/generation.h"

#include <stdio.h>

#define PAGE 64u
#define PASS_EVERY_NS (3600 * TIER_SECOND) /* unless a shard comes or goes */
#define RETRY_NS (5 * TIER_SECOND)

struct reaper {
	struct tier_job job;
	struct tier_call call;
	bool called, passing, more;
	uint64_t digest, next_ns;
	unsigned count, at;
	struct cfs_bucket_entry page[PAGE];
	char after[CFS_BUCKET_KEY_MAX];
};

static void submit(struct reaper *r, const char *key)
{
	snprintf(r->call.req.key, sizeof(r->call.req.key), "%s", key);
	r->called = true;
	cfs_tier_call(r->job.tier, &r->call);
}

static void take_result(struct reaper *r)
{
	const struct cfs_bucket_req *req = &r->call.req;

	r->called = false;
	if (req->rc) {
		r->passing = false;
		r->next_ns = tier_now(r->job.tier) + RETRY_NS;
	} else if (req->verb == CFS_BUCKET_LIST) {
		r->count = req->list.count;
		r->more = req->list.more;
		r->at = 0;
	}
}

/* False: the page is done. */
static bool delete_next(struct reaper *r)
{
	const struct cfs_s3_tier *t = r->job.tier;

	while (r->at < r->count) {
		const char *key = r->page[r->at++].key;
		const struct cfs_shard_ref shard = cfs_s3_scope_of(key);

		memcpy(r->after, key, sizeof(r->after));
		if (shard.id && t->p.shards->was_removed(t->p.arg, shard)) {
			r->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_DELETE };
			submit(r, key);
			return true;
		}
		if (shard.id) { /* skips the rest of that shard: '0' follows '/' */
			cfs_s3_scope(r->after, shard);
			r->after[strlen(r->after) - 1] = '0';
		}
	}
	return false;
}

static void step(struct tier_job *job)
{
	struct reaper *r = cfs_container_of(job, struct reaper, job);
	struct cfs_s3_tier *t = job->tier;
	const uint64_t digest = t->p.shards ? t->p.shards->digest(t->p.arg) : 0;

	if (!digest || r->call.busy)
		return;
	if (r->called)
		take_result(r);
	if (digest != r->digest) { /* its last uploads may still be on their way */
		r->digest = digest;
		r->next_ns = tier_now(t) + TIER_QUARANTINE_NS;
	}
	if (!t->term.holds_token || cfs_meta_holds_deletion(t->meta) ||
	    tier_now(t) < t->term.delete_after_ns)
		return;
	if (!r->passing && tier_now(t) >= r->next_ns) {
		r->passing = r->more = true;
		r->count = r->at = 0;
		r->after[0] = 0;
		r->next_ns = tier_now(t) + PASS_EVERY_NS;
	}
	if (!r->passing || !cfs_claim_is_fresh(t) || delete_next(r))
		return;
	r->passing = r->more;
	r->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
					       .list = { .entries = r->page, .max = PAGE } };
	memcpy(r->call.req.list.after, r->after, sizeof(r->after));
	if (r->more)
		submit(r, CFS_S3_SHARDS_PREFIX);
}

const struct tier_job_type cfs_reap_job = { .size = sizeof(struct reaper), .step = step };
