// SPDX-License-Identifier: MIT
/* reap.c - the leader of shard 0 deletes the keys of shards that have been removed. */
#include "server/s3/tier_i.h"

#include "base/limit.h"
#include "server/meta/generation.h"

CFS_LIMIT(PAGE, CFS_TIER_STEP, 1);
#define PASS_EVERY_NS (3600 * TIER_SECOND) /* unless a shard comes or goes */
#define RETRY_NS (5 * TIER_SECOND)

struct reaper {
	struct tier_job job;
	struct tier_call listing;
	struct tier_deletion keys;
	const struct tier_call *called; /* one of those two, until its result is taken */
	bool passing, more;
	uint64_t digest, next_ns;
	unsigned count;
	struct cfs_bucket_entry page[PAGE_FULL];
	char after[CFS_BUCKET_KEY_MAX];
};

static void take_result(struct reaper *r)
{
	const struct cfs_bucket_req *req = &r->called->req;

	r->called = NULL;
	if (req->rc) {
		r->passing = false;
		r->next_ns = tier_now(r->job.tier) + RETRY_NS;
	} else if (req->verb == CFS_BUCKET_LIST) {
		r->count = req->list.count;
		r->more = req->list.more;
	}
}

/* False if the page has no key of a removed shard. */
static bool delete_page(struct reaper *r)
{
	struct cfs_s3_tier *t = r->job.tier;

	r->keys.count = 0;
	r->keys.call.req.rc = 0; /* this is no repetition */
	for (unsigned i = 0; i < r->count; i++) {
		const char *key = r->page[i].key;
		const struct cfs_shard_ref shard = cfs_s3_scope_of(key);

		memcpy(r->after, key, sizeof(r->after));
		if (shard.id && t->p.shards->was_removed(t->p.arg, shard)) {
			cfs_deletion_add(&r->keys, key);
		} else if (shard.id) { /* skips the rest of that shard: '0' follows '/' */
			cfs_s3_scope(r->after, shard);
			r->after[strlen(r->after) - 1] = '0';
		}
	}
	if (r->keys.count && cfs_deletion_submit(t, &r->keys)) {
		r->called = &r->keys.call;
		r->count = 0;
	}
	return r->keys.count;
}

static void step(struct tier_job *job)
{
	struct reaper *r = cfs_container_of(job, struct reaper, job);
	struct cfs_s3_tier *t = job->tier;
	const uint64_t digest = t->p.shards ? t->p.shards->digest(t->p.arg) : 0;

	if (!digest || (r->called && r->called->busy))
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
		r->count = 0;
		r->after[0] = 0;
		r->next_ns = tier_now(t) + PASS_EVERY_NS;
	}
	if (!r->passing || delete_page(r))
		return;
	r->passing = r->more;
	if (!r->more)
		return;
	r->listing.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
						  .purpose = CFS_BUCKET_FOR_DELETION,
						  .key = CFS_S3_SHARDS_PREFIX,
						  .list = { .entries = r->page, .max = PAGE } };
	memcpy(r->listing.req.list.after, r->after, sizeof(r->after));
	r->called = &r->listing;
	cfs_tier_call(t, &r->listing);
}

const struct tier_job_type cfs_reap_job = { .size = sizeof(struct reaper), .step = step };
