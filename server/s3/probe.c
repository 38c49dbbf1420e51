// SPDX-License-Identifier: MIT
/*
 * probe.c - see probe.h.
 *
 * Every round reads the owner. Once a minute, a round also finds the newest blob, which a copy of
 * the bucket would lack, and stores and deletes a key under "probe/".
 */
#include "server/s3/probe.h"

#include "base/crc32c.h"
#include "server/s3/tier_i.h"

#include <stdio.h>

#define THOROUGH_NS (60 * TIER_SECOND)
#define VALID_NS (2 * TIER_CHECK_NS) /* of a round that has passed */
#define STEADY_NS (VALID_NS + 5 * TIER_SECOND) /* with time for a round and its report */
#define RETRY_NS TIER_SECOND
#define RETRY_MS 3000u

struct cfs_probe {
	struct cfs_probe_params p;
	struct cfs_bucket_req req;
	struct iovec body;
	struct cfs_bucket_entry found;
	char text[CFS_S3_OWNER_BYTES + 1];
	bool busy, thorough;
	bool claimed; /* the state says that the leader has claimed the prefix */
	uint64_t blob; /* that this round looks for; 0: none */
	uint64_t missed_blob; /* in the previous round; the state may just have been behind */
	uint64_t ended_ns, passed_ns, thorough_ns;
	uint64_t worked_ns, working_since_ns, failing_since_ns;
	bool fails_late; /* after the owner has been read */
	char why[CFS_BUCKET_WHY_MAX]; /* of the last round; empty: it did not fail */
};

static uint64_t now(const struct cfs_probe *p)
{
	return cfs_clock_boot_ns(p->p.clock);
}

static bool within(const struct cfs_probe *p, uint64_t then_ns, uint64_t ns)
{
	return then_ns && now(p) - then_ns < ns;
}

struct cfs_probe *cfs_probe_new(const struct cfs_probe_params *params)
{
	struct cfs_probe *p = calloc(1, sizeof(*p));

	if (p)
		p->p = *params;
	return p;
}

bool cfs_probe_busy(const struct cfs_probe *p)
{
	return p && p->busy;
}

void cfs_probe_abandon(struct cfs_probe *p)
{
	if (p)
		p->busy = false;
}

static void note_success(struct cfs_probe *p)
{
	if (p->failing_since_ns || !within(p, p->worked_ns, VALID_NS))
		p->working_since_ns = now(p);
	p->worked_ns = now(p);
	p->failing_since_ns = 0;
}

static void note_failure(struct cfs_probe *p)
{
	p->fails_late = p->req.verb != CFS_BUCKET_GET;
	if (!p->failing_since_ns)
		p->failing_since_ns = now(p);
}

/* @why NULL: the round has no result. Empty: it has passed. */
static void end_round(struct cfs_probe *p, const char *why)
{
	p->busy = false;
	p->ended_ns = now(p);
	if (!why)
		return;
	(why[0] ? note_failure : note_success)(p);
	if (why[0] && !p->why[0])
		cfs_warn("S3: %s", why);
	else if (!why[0] && p->why[0])
		cfs_info("S3: the store works again");
	snprintf(p->why, sizeof(p->why), "%s", why);
	p->passed_ns = why[0] ? 0 : p->ended_ns;
	if (p->thorough || why[0])
		p->thorough_ns = p->passed_ns;
}

static void submit(struct cfs_probe *p, void (*done)(struct cfs_bucket_req *req))
{
	p->req.retry_ms = RETRY_MS;
	p->req.urgent = true;
	p->req.reply_to = p->p.clock;
	p->req.done = done;
	cfs_bucket_submit(p->p.bucket, &p->req);
}

/* Ends the round if the request has failed. */
static bool has_failed(struct cfs_probe *p)
{
	if (p->req.rc)
		end_round(p, p->req.rc == -ECANCELED || p->req.deferred ? NULL : p->req.why);
	return p->req.rc;
}

/* The key is the same at every start, so that a crash leaves none behind for long. */
static void prepare_own_key(struct cfs_probe *p, enum cfs_bucket_verb verb)
{
	const char *address = p->p.address;

	p->req = (struct cfs_bucket_req){ .verb = verb };
	snprintf(p->req.key, sizeof(p->req.key), "probe/server-%08" PRIx32,
		 cfs_crc32c(0, address, strlen(address)));
}

static void key_deleted(struct cfs_bucket_req *req)
{
	struct cfs_probe *p = cfs_container_of(req, struct cfs_probe, req);

	if (!has_failed(p))
		end_round(p, "");
}

/* The leader reports a full bucket. */
static void key_stored(struct cfs_bucket_req *req)
{
	struct cfs_probe *p = cfs_container_of(req, struct cfs_probe, req);

	if (!(req->rc == -EIO && req->space == CFS_BUCKET_FULL) && has_failed(p))
		return;
	prepare_own_key(p, CFS_BUCKET_DELETE);
	submit(p, key_deleted);
}

static void blob_listed(struct cfs_bucket_req *req)
{
	struct cfs_probe *p = cfs_container_of(req, struct cfs_probe, req);
	char why[CFS_BUCKET_WHY_MAX];

	if (has_failed(p))
		return;
	if (p->blob && !req->list.count) {
		snprintf(why, sizeof(why),
			 "blob %016" PRIx64 " is not there: check endpoint, bucket and prefix",
			 p->blob);
		end_round(p, p->missed_blob == p->blob ? why : NULL);
		p->missed_blob = p->blob;
		return;
	}
	prepare_own_key(p, CFS_BUCKET_PUT);
	p->body = (struct iovec){ p->text, CFS_S3_OWNER_BYTES };
	p->req.put.iov = &p->body;
	p->req.put.iovcnt = 1;
	submit(p, key_stored);
}

static void owner_read(struct cfs_bucket_req *req)
{
	struct cfs_probe *p = cfs_container_of(req, struct cfs_probe, req);
	char why[CFS_BUCKET_WHY_MAX];

	if (req->rc == -ENOENT && !p->claimed) {
		note_success(p); /* this node could claim it */
		end_round(p, NULL);
	} else if (req->rc == -ENOENT) {
		end_round(p, "the prefix has no owner: check endpoint, bucket and prefix");
	} else if (req->rc != -ERANGE && has_failed(p)) {
		return;
	} else if (!cfs_s3_owner_is(req->get.buf, req->rc ? 0 : req->get.size, p->p.cluster, why)) {
		end_round(p, why);
	} else if (!p->claimed || !p->thorough) {
		end_round(p, p->claimed ? "" : NULL);
	} else {
		*req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_LIST,
						.list = { .entries = &p->found, .max = 1 } };
		cfs_s3_key(req->key, CFS_S3_BLOB, p->blob, 0);
		submit(p, blob_listed);
	}
}

static void start_round(struct cfs_probe *p, struct cfs_meta *meta)
{
	struct cfs_blob blob;

	p->busy = true;
	p->claimed = !meta || cfs_meta_tier(meta)->epoch;
	p->thorough = !within(p, p->thorough_ns, THOROUGH_NS);
	p->blob = 0;
	if (p->thorough && meta && !cfs_meta_newest_blob(meta, &blob))
		p->blob = blob.list < CFS_BLOBS_DAMAGED ? blob.id : 0;
	p->req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET,
					  .key = CFS_S3_OWNER_KEY,
					  .get = { .buf = (uint8_t *)p->text,
						   .len = sizeof(p->text) } };
	submit(p, owner_read);
}

void cfs_probe_drive(struct cfs_probe *p, struct cfs_meta *meta)
{
	if (!p->busy && !within(p, p->passed_ns, TIER_CHECK_NS) &&
	    !within(p, p->ended_ns, p->why[0] ? RETRY_NS : RETRY_NS / 4))
		start_round(p, meta);
}

bool cfs_probe_problem(const struct cfs_probe *p, struct cfs_tier_problem *ret)
{
	if (within(p, p->passed_ns, VALID_NS))
		return false;
	ret->severity = p->why[0] ? CFS_TIER_DEGRADED : CFS_TIER_UNKNOWN;
	if (p->why[0])
		snprintf(ret->text, sizeof(ret->text), CFS_TIER_TEXT_NO_ACCESS "%s", p->why);
	else
		snprintf(ret->text, sizeof(ret->text), CFS_TIER_TEXT_UNVERIFIED);
	return true;
}

/* Other nodes may need THOROUGH_NS longer to meet a fault that only a thorough round shows. */
enum cfs_bucket_use cfs_probe_use(const struct cfs_probe *p)
{
	if (p->failing_since_ns)
		return within(p, p->failing_since_ns,
			      STEADY_NS + (p->fails_late ? THOROUGH_NS : 0)) ?
			       CFS_USE_FAILING :
			       CFS_USE_UNUSABLE;
	return within(p, p->worked_ns, VALID_NS) && !within(p, p->working_since_ns, STEADY_NS) ?
		       CFS_USE_USABLE :
		       CFS_USE_UNSETTLED;
}
