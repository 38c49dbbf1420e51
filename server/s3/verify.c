// SPDX-License-Identifier: MIT
/*
 * verify.c - asks the bucket for a blob before flash copies are dropped, or a command reports on it.
 *
 * One ranged GET shows that the blob is there, can be read, and has its size and its id. The store
 * has verified the content at the upload. A verdict of damage is given only once the state has it
 * too, so that `info` and `health` agree with the command that has reported it.
 */
#include "server/s3/tier_i.h"

#include "base/limit.h"
#include "server/s3/blob.h"

CFS_LIMIT(LANES, 8u, 1);
#define CHECKS_MAX (4 * CFS_TIER_STEP) /* further blobs are pending until one is forgotten */
#define EXPIRY_NS TIER_SECOND /* of a verdict whose caller has stopped asking */
CFS_LIMIT(LOST_MAX, 16 * CFS_TIER_STEP, 1); /* recovery finds the others again */

struct check {
	uint64_t id, wanted_ns;
	uint64_t record; /* that has to be applied before the verdict is given */
	enum blob_verdict verdict;
	bool asked;
};

struct lane {
	struct tier_call call;
	uint64_t id; /* 0: idle */
	struct cfs_blob_head head;
};

struct verifier {
	struct tier_job job;
	struct lane lanes[LANES_FULL];
	struct check checks[CHECKS_MAX];
	struct cfs_oid lost[LOST_MAX_FULL];
	unsigned n_checks, n_lost, n_losing; /* the first n_losing are being verified */
};

static struct verifier *verifier_of(const struct cfs_s3_tier *t)
{
	return cfs_container_of(t->jobs[TIER_VERIFY], struct verifier, job);
}

static struct check *find(struct verifier *v, uint64_t id)
{
	for (struct check *check = v->checks; check < v->checks + v->n_checks; check++)
		if (check->id == id)
			return check;
	return NULL;
}

enum blob_verdict cfs_verify_blob(struct cfs_s3_tier *t, uint64_t id)
{
	struct verifier *v = verifier_of(t);
	struct check *check = find(v, id);
	struct cfs_blob blob;

	if (cfs_meta_blob(t->meta, id, &blob) || blob.list == CFS_BLOBS_DAMAGED)
		return BLOB_DAMAGED;
	if (check) {
		check->wanted_ns = tier_now(t);
		return tier_is_applied(t, check->record) ? check->verdict : BLOB_PENDING;
	}
	if (v->n_checks < CHECKS_MAX) {
		v->checks[v->n_checks++] = (struct check){ .id = id,
							   .wanted_ns = tier_now(t),
							   .verdict = BLOB_PENDING };
		cfs_tier_kick(t);
	}
	return BLOB_PENDING;
}

void cfs_verify_forget(struct cfs_s3_tier *t, uint64_t id)
{
	struct verifier *v = verifier_of(t);
	struct check *check = find(v, id);

	if (check && check->verdict != BLOB_PENDING)
		*check = v->checks[--v->n_checks];
}

static enum blob_verdict classify(const struct cfs_s3_tier *t, const struct lane *lane)
{
	const struct cfs_bucket_req *req = &lane->call.req;
	struct cfs_blob blob;

	if (req->rc && req->rc != -ENOENT && req->rc != -ERANGE)
		return BLOB_UNREACHABLE;
	if (req->rc || cfs_meta_blob(t->meta, lane->id, &blob) || req->get.size != blob.size ||
	    cfs_le32_to_cpu(lane->head.magic) != CFS_BLOB_MAGIC ||
	    cfs_le64_to_cpu(lane->head.id) != lane->id)
		return BLOB_DAMAGED;
	return BLOB_PRESENT;
}

/* While the log is behind, or the bucket's owner is being established, a finding would be lost. */
static bool finding_must_wait(const struct cfs_s3_tier *t)
{
	return !cfs_tier_takes_findings(t) ||
	       (!t->term.owner && !tier_refusal(t) && !cfs_tier_failure(t));
}

static void take_answer(struct verifier *v, struct lane *lane)
{
	struct cfs_s3_tier *t = v->job.tier;
	struct check *check = find(v, lane->id);
	const enum blob_verdict verdict = classify(t, lane);

	CFS_ASSERT(check);
	if (verdict == BLOB_DAMAGED) {
		if (finding_must_wait(t))
			return;
		cfs_tier_bad_blob(t, lane->id);
		check->record = t->term.damage_record;
	}
	check->verdict = verdict;
	lane->id = 0;
}

static void ask(struct verifier *v, struct lane *lane, struct check *check)
{
	check->asked = true;
	lane->id = check->id;
	lane->call.req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_GET,
						  .purpose = CFS_BUCKET_FOR_VERIFY,
						  .get = { .buf = (uint8_t *)&lane->head,
							   .len = sizeof(lane->head) },
						  .urgent = true };
	cfs_s3_key(lane->call.req.key, CFS_S3_BLOB, lane->id, 0);
	cfs_tier_call(v->job.tier, &lane->call);
}

static void step_lanes(struct verifier *v)
{
	unsigned next = 0;

	for (struct lane *lane = v->lanes; lane < v->lanes + LANES; lane++) {
		if (lane->id && !lane->call.busy)
			take_answer(v, lane);
		while (next < v->n_checks && v->checks[next].asked)
			next++;
		if (!lane->id && next < v->n_checks)
			ask(v, lane, &v->checks[next]);
	}
}

/* ---- objects whose flash copies are incomplete ---- */

void cfs_verify_then_lose(struct cfs_s3_tier *t, const struct cfs_oid *oid)
{
	struct verifier *v = verifier_of(t);

	if (v->n_lost < LOST_MAX)
		v->lost[v->n_lost++] = *oid;
}

/* What is left of them may be the last copy, on a target that is only down. */
static void step_lost(struct verifier *v)
{
	struct cfs_s3_tier *t = v->job.tier;
	struct cfs_oid present[CFS_TIER_STEP];
	uint64_t blobs[CFS_TIER_STEP];
	unsigned n_present = 0;
	bool complete = true;

	if (!v->n_losing)
		v->n_losing = cfs_min(v->n_lost, CFS_TIER_STEP);
	for (unsigned i = 0; i < v->n_losing; i++) {
		struct cfs_tier_object object;
		enum blob_verdict verdict;

		blobs[i] = cfs_meta_tier_object(t->meta, &v->lost[i], &object) ? 0 : object.blob;
		verdict = cfs_verify_blob(t, blobs[i]);
		complete &= verdict != BLOB_PENDING;
		if (verdict == BLOB_PRESENT)
			present[n_present++] = v->lost[i];
	}
	if (!complete)
		return;
	for (unsigned i = 0; i < v->n_losing; i++)
		cfs_verify_forget(t, blobs[i]);
	cfs_tier_log_objects(t, CFS_TIER_LOST, present, n_present);
	v->n_lost -= v->n_losing;
	memmove(v->lost, v->lost + v->n_losing, v->n_lost * sizeof(v->lost[0]));
	v->n_losing = 0;
}

static void step(struct tier_job *job)
{
	struct verifier *v = cfs_container_of(job, struct verifier, job);
	struct cfs_s3_tier *t = job->tier;
	const uint64_t seen_ns = cfs_min(t->term.owner_seen_ns, t->term.token_seen_ns);
	/* A command does not ask while it waits for a check of the owner and the tokens. */
	const bool waits = t->term.owner_wanted_ns > seen_ns ||
			   (tier_within(t, seen_ns, EXPIRY_NS) &&
			    tier_within(t, t->term.owner_wanted_ns, TIER_CHECK_NS));
	const uint64_t expiry_ns = waits ? TIER_CHECK_NS : EXPIRY_NS;

	for (unsigned i = v->n_checks; i-- > 0;) {
		struct check *check = &v->checks[i];

		if (!tier_within(t, check->wanted_ns, expiry_ns) &&
		    (!check->asked || check->verdict != BLOB_PENDING))
			*check = v->checks[--v->n_checks];
	}
	step_lanes(v);
	if (v->n_lost && t->term.owner && !cfs_tier_outage(t) && cfs_tier_takes_findings(t))
		step_lost(v);
}

const struct tier_job_type cfs_verify_job = { .size = sizeof(struct verifier), .step = step };
