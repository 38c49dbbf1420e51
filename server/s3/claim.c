// SPDX-License-Identifier: MIT
/*
 * claim.c - claims the prefix with a conditional PUT, and keeps checking that it is still ours.
 *
 * A restore gives the prefix to a new cluster, and the old one must then stop writing and deleting.
 * A cluster that has stored something claims again only in a take-over: an empty prefix is
 * usually the wrong one. One that has not accepts only a prefix without data,
 * which it would otherwise delete as orphans.
 */
#include "server/s3/tier_i.h"

#include "crypt/key_file.h"

#include <stdio.h>

#define FRESH_NS (2 * TIER_SECOND)
#define RETRY_NS TIER_SECOND
#define REFUSED_RETRY_NS (5 * TIER_SECOND)

struct claim {
	struct tier_job job;
	struct tier_call call;
	bool asked;
	enum cfs_s3_kind empty_below; /* the prefix has no key of these kinds */
	struct cfs_bucket_entry found;
	uint64_t asked_ns;
	char text[CFS_S3_OWNER_BYTES + 1];
	struct cfs_envelope data_key;
};

bool cfs_claim_is_fresh(struct cfs_s3_tier *t)
{
	const uint64_t seen_ns = cfs_min(t->term.owner_seen_ns, t->term.token_seen_ns);

	if (t->term.owner && tier_within(t, seen_ns, FRESH_NS))
		return true;
	if (t->term.owner_wanted_ns <= seen_ns) {
		t->term.owner_wanted_ns = tier_now(t);
		cfs_tier_kick(t);
	}
	return false;
}

static void submit(struct claim *c, const char *key)
{
	snprintf(c->call.req.key, sizeof(c->call.req.key), "%s", key);
	c->call.req.urgent = true;
	c->call.req.data_key = cfs_cluster_key_offer(c->job.tier, &c->data_key);
	c->asked = true;
	c->asked_ns = tier_now(c->job.tier);
	cfs_tier_call(c->job.tier, &c->call);
}

static void read_owner(struct claim *c)
{
	c->call.req = (struct cfs_bucket_req){
		.verb = CFS_BUCKET_GET, .get = { .buf = (uint8_t *)c->text, .len = sizeof(c->text) }
	};
	submit(c, CFS_S3_OWNER_KEY);
}

static void write_owner(struct claim *c)
{
	cfs_s3_owner_text(c->text, cfs_service_cluster(c->job.tier->p.service));
	cfs_tier_prepare_put(&c->call, c->text, CFS_S3_OWNER_BYTES);
	c->call.req.put.exclusive = true;
	submit(c, CFS_S3_OWNER_KEY);
}

/* False if it is known that the cluster may use the prefix. */
static bool look_for_data(struct claim *c)
{
	if (tier_state(c->job.tier)->epoch || c->empty_below == CFS_S3_KINDS)
		return false;
	c->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
					       .list = { .entries = &c->found, .max = 1 } };
	submit(c, cfs_s3_prefix(c->empty_below));
	return true;
}

static void refuse(struct cfs_s3_tier *t, bool final, const char *why)
{
	if (strcmp(t->term.refusal, why) != 0)
		cfs_err("S3: %s", why);
	snprintf(t->term.refusal, sizeof(t->term.refusal), "%s", why);
	t->term.refusal_is_final = final;
	t->term.claimed = t->term.owner = t->term.holds_token = false;
	t->taking_over = t->abandons_key = false;
}

static bool is_encrypted(const struct cfs_s3_tier *t)
{
	struct cfs_bucket_stat stat;

	t->p.bucket->ops->stat(t->p.bucket, &stat);
	return stat.encrypted;
}

/* A plain claim is final, so one server's incomplete configuration must not decide it. */
static bool awaits_key(struct cfs_s3_tier *t)
{
	char why[TIER_WHY_MAX];
	const char *holder;

	if (is_encrypted(t) || !t->p.find_key_holder)
		return false;
	if (!t->p.find_key_holder(t->p.arg, &holder))
		return true;
	if (!holder)
		return false;
	snprintf(why, sizeof(why),
		 "the leader has no key_file to encrypt the bucket, although %s has one", holder);
	refuse(t, true, why);
	return true;
}

/* Only a take-over that abandons the old key overrules this. */
static bool has_key_conflict(struct cfs_s3_tier *t, const char *conflict)
{
	if (conflict)
		refuse(t, false, conflict);
	return conflict;
}

/* Only a cluster that has used a prefix can have lost it to a restore. */
static void refuse_other_owner(struct cfs_s3_tier *t, const char *whose)
{
	char why[TIER_WHY_MAX], uuid[CFS_S3_OWNER_BYTES + 1];

	cfs_s3_owner_text(uuid, cfs_service_cluster(t->p.service));
	if (tier_state(t)->epoch)
		snprintf(
			why, sizeof(why),
			"%s: check bucket and prefix; to undo a restore, stop the restored servers "
			"at once, and store the line %.36s in the key '" CFS_S3_OWNER_KEY "'%s",
			whose, uuid, is_encrypted(t) ? ", in place of its first line" : "");
	else
		snprintf(why, sizeof(why), "%s: use another prefix, or claudefs s3 restore", whose);
	refuse(t, true, why);
}

static void judge(struct claim *c)
{
	const struct cfs_bucket_req *req = &c->call.req;
	struct cfs_s3_tier *t = c->job.tier;
	char why[CFS_BUCKET_WHY_MAX];

	if (req->verb == CFS_BUCKET_LIST) {
		c->empty_below += !req->rc && !req->list.count;
		if (!req->rc && req->list.count)
			refuse(t, true,
			       "the prefix has data that this file system does not know: "
			       "use another prefix, or claudefs s3 restore");
		else if (!req->rc && !look_for_data(c))
			read_owner(c);
	} else if (req->verb == CFS_BUCKET_PUT) {
		if (!req->rc || req->rc == -EEXIST)
			read_owner(c);
	} else if (req->rc == -ENOENT) {
		if (!t->p.shards)
			refuse(t, false,
			       "the prefix has no owner: check that endpoint, bucket and prefix are those of the metadata servers");
		else if (tier_state(t)->blob_bytes && !t->taking_over)
			refuse(t, false,
			       "the prefix has no owner, so this cluster's blobs are elsewhere: "
			       "check endpoint, bucket and prefix; if the bucket was emptied or "
			       "replaced, see claudefs s3 take-over");
		else if (!look_for_data(c) && !awaits_key(t) &&
			 !has_key_conflict(t, cfs_cluster_key_new_conflict(t)))
			write_owner(c);
	} else if (req->rc && req->rc != -ERANGE) {
		return;
	} else if (cfs_s3_owner_is(req->get.buf, req->rc ? 0 : req->get.size,
				   cfs_service_cluster(t->p.service), why)) {
		if (look_for_data(c) || has_key_conflict(t, cfs_cluster_key_conflict(t)))
			return;
		if (!t->term.claimed) {
			t->term.claim_check = ++t->term.checks_wanted;
			t->term.audited_ns = 0;
		}
		t->term.claimed = true;
		t->term.owner_seen_ns = tier_now(t);
		t->term.refusal[0] = 0;
	} else {
		refuse_other_owner(t, why);
	}
}

static uint64_t interval_ns(const struct cfs_s3_tier *t)
{
	if (t->term.refusal[0])
		return REFUSED_RETRY_NS;
	if (!t->term.claimed || t->term.failures[CFS_BUCKET_GET].since_ns ||
	    t->term.owner_wanted_ns > t->term.owner_seen_ns)
		return RETRY_NS;
	return TIER_CHECK_NS;
}

static void step(struct tier_job *job)
{
	struct claim *c = cfs_container_of(job, struct claim, job);

	if (c->asked && !c->call.busy) {
		c->asked = false;
		judge(c);
	}
	if (!c->asked && !tier_within(job->tier, c->asked_ns, interval_ns(job->tier)))
		read_owner(c);
}

const struct tier_job_type cfs_claim_job = { .size = sizeof(struct claim), .step = step };
