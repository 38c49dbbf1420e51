// SPDX-License-Identifier: MIT
/* tier.c - runs the leader's jobs, and gives them the log and the bucket; see tier_i.h. */
#include "server/s3/tier_i.h"

#include "server/meta/objects.h"
#include "server/s3/upload.h"
#include "base/errname.h"

#define STEP_NS (250 * CFS_NSEC_PER_MSEC)
#define FAILURE_NS (15 * TIER_SECOND) /* for which a failure counts if no request follows it */
#define MAYBE_FULL_NS (30 * TIER_SECOND) /* of internal errors, which then mean the same */
#define STUCK_NS (5 * TIER_SECOND) /* of failures; half of a writer's wait for space */
#define RETRY_MS 3000u /* short, so that an outage shows; the jobs repeat their requests */

static const struct tier_job_type *const job_types[TIER_JOBS] = {
	[TIER_CLAIM] = &cfs_claim_job,	   [TIER_FENCE] = &cfs_fence_job,
	[TIER_VERIFY] = &cfs_verify_job,   [TIER_POINT] = &cfs_point_job,
	[TIER_EVICT] = &cfs_evict_job,	   [TIER_UPLOAD] = &cfs_upload_job,
	[TIER_PROMOTE] = &cfs_promote_job, [TIER_COLLECT] = &cfs_collect_job,
	[TIER_RETIRE] = &cfs_retire_job,   [TIER_AUDIT] = &cfs_audit_job,
	[TIER_REAP] = &cfs_reap_job,	   [TIER_UNPIN] = &cfs_unpin_job,
};

void cfs_tier_kick(struct cfs_s3_tier *t)
{
	cfs_timer_set(t->p.clock, &t->timer, tier_now(t));
}

void cfs_tier_begin(struct cfs_s3_tier *t)
{
	t->in_flight++;
}

void cfs_tier_end(struct cfs_s3_tier *t)
{
	t->in_flight--;
	cfs_tier_kick(t);
}

/* ---- the log ---- */

uint64_t cfs_tier_log(struct cfs_s3_tier *t, const struct tier_record *record)
{
	struct cfs_tier_log *body = malloc(sizeof(*body) + record->item_bytes);
	int rc;

	if (!body)
		return 0;
	*body = (struct cfs_tier_log){
		.action = cfs_cpu_to_le32(record->action),
		.age_ms = cfs_cpu_to_le32((uint32_t)cfs_min(record->age_ms, (uint64_t)UINT32_MAX)),
		.id = cfs_cpu_to_le64(record->id),
		.value = cfs_cpu_to_le64(record->value),
		.time_ms = cfs_cpu_to_le64(record->time_ms)
	};
	if (record->item_bytes)
		memcpy(body + 1, record->items, record->item_bytes);
	rc = cfs_shard_propose(t->shard, CFS_LOG_TIER, body, sizeof(*body) + record->item_bytes);
	free(body);
	return rc ? 0 : ++t->term.logged;
}

uint64_t cfs_tier_log_objects(struct cfs_s3_tier *t, enum cfs_tier_action action,
			      const struct cfs_oid *oids, unsigned count)
{
	const struct tier_record record = { action, .items = oids,
					    .item_bytes = count * sizeof(*oids) };

	return count ? cfs_tier_log(t, &record) : 0;
}

void cfs_tier_applied(struct cfs_s3_tier *t, uint32_t status)
{
	if (status)
		cfs_err("S3: the state refuses a record: %s", cfs_error_name(status));
	t->term.refused += status != 0;
	t->term.applied++;
	cfs_tier_kick(t);
}

/* Findings come again with the next read, so they are dropped while the log is behind. */
bool cfs_tier_takes_findings(const struct cfs_s3_tier *t)
{
	return t->meta && !t->stale && !t->term.restart && t->term.started &&
	       tier_state(t)->epoch && t->term.logged - t->term.applied < 64;
}

void cfs_tier_bad_blob(struct cfs_s3_tier *t, uint64_t id)
{
	const cfs_le64 item = cfs_cpu_to_le64(id);
	struct cfs_blob blob;

	if (!cfs_tier_takes_findings(t) || !t->term.owner || cfs_meta_blob(t->meta, id, &blob) ||
	    blob.list >= CFS_BLOBS_DAMAGED)
		return;
	cfs_err("S3: blob %016" PRIx64 " is missing or corrupt", id);
	tier_break_points(t);
	cfs_tier_log(t, &(struct tier_record){ CFS_TIER_DAMAGED, .items = &item,
					       .item_bytes = sizeof(item) });
	t->term.damage_record = t->term.logged;
}

bool cfs_tier_rescue(struct cfs_s3_tier *t, const struct cfs_oid *oid)
{
	struct cfs_tier_object object;
	struct cfs_blob blob;

	if (!t || !t->meta || cfs_meta_tier_object(t->meta, oid, &object) ||
	    cfs_meta_blob(t->meta, object.blob, &blob) || blob.list == CFS_BLOBS_DAMAGED)
		return false;
	if (!t->stale && t->term.started)
		cfs_verify_then_lose(t, oid);
	return true;
}

/* ---- the bucket ---- */

static void note_failure(const struct cfs_s3_tier *t, struct tier_failure *failure,
			 const struct cfs_bucket_req *req)
{
	if (!cfs_tier_failure(t))
		cfs_warn("S3: %s", req->why);
	failure->since_ns = failure->since_ns ? failure->since_ns : tier_now(t);
	failure->last_ns = tier_now(t);
	memcpy(failure->why, req->why, sizeof(failure->why));
}

/* Internal errors count only if they persist while the store answers reads. */
static bool shows_full(const struct cfs_s3_tier *t, const struct cfs_bucket_req *req,
		       const struct tier_failure *failure)
{
	if (req->verb != CFS_BUCKET_PUT || req->rc != -EIO)
		return false;
	if (req->space != CFS_BUCKET_MAYBE_FULL)
		return req->space == CFS_BUCKET_FULL;
	if (t->term.failures[CFS_BUCKET_GET].since_ns || t->term.failures[CFS_BUCKET_LIST].since_ns)
		return false;
	return tier_full_for(t, 0) ||
	       (failure->since_ns && !tier_within(t, failure->since_ns, MAYBE_FULL_NS));
}

/* A small key may fit where a blob does not, so only a PUT of that size ends the condition. */
static void note_space(struct cfs_s3_tier *t, const struct tier_call *call)
{
	struct tier_term *term = &t->term;

	if (call->full) {
		if (!term->full.since_ns || call->req.space != CFS_BUCKET_FULL)
			term->stated_full_ns = 0;
		if (!term->stated_full_ns && call->req.space == CFS_BUCKET_FULL)
			term->stated_full_ns = tier_now(t);
		term->full_bytes = cfs_max(term->full.since_ns ? term->full_bytes : 0,
					   (uint64_t)call->body.iov_len);
		note_failure(t, &term->full, &call->req);
	} else if (!call->req.rc && call->body.iov_len >= term->full_bytes) {
		term->full.since_ns = 0;
	}
}

static struct tier_failure *failure_of(const struct tier_call *call)
{
	struct tier_term *term = &call->tier->term;

	return call->for_token ? &term->token_failure : &term->failures[call->req.verb];
}

static void expire_failure(const struct cfs_s3_tier *t, struct tier_failure *failure)
{
	if (!failure->pending && !tier_within(t, failure->last_ns, FAILURE_NS))
		failure->since_ns = 0;
}

/* Jobs repeat a request within seconds, unless they no longer need it. */
static void expire_failures(struct cfs_s3_tier *t)
{
	struct tier_term *term = &t->term;

	for (enum cfs_bucket_verb verb = 0; verb < CFS_BUCKET_VERBS; verb++)
		expire_failure(t, &term->failures[verb]);
	expire_failure(t, &term->token_failure);
	expire_failure(t, &term->full);
}

static void call_done(struct cfs_bucket_req *req)
{
	struct tier_call *call = cfs_container_of(req, struct tier_call, req);
	struct cfs_s3_tier *t = call->tier;
	struct tier_failure *failure = failure_of(call);
	const bool was_failing = cfs_tier_failure(t);
	const bool deferred = req->rc == -EIO && req->deferred;

	failure->pending--;
	call->full = shows_full(t, req, failure);
	if (req->verb == CFS_BUCKET_PUT)
		note_space(t, call);
	if ((req->rc == -EIO && !call->full && !deferred) || req->rc == -EACCES ||
	    req->rc == -ENXIO)
		note_failure(t, failure, req);
	else if (req->rc != -ECANCELED && !deferred)
		failure->since_ns = 0;
	/* A PUT that fails during an outage of reads says nothing about space. */
	if (req->verb == CFS_BUCKET_LIST && req->rc && t->term.failures[CFS_BUCKET_PUT].since_ns)
		t->term.failures[CFS_BUCKET_PUT].since_ns = tier_now(t);
	if (was_failing && !cfs_tier_failure(t))
		cfs_info("S3: the store works again");
	call->busy = false;
	cfs_tier_end(t);
}

void cfs_tier_call(struct cfs_s3_tier *t, struct tier_call *call)
{
	call->tier = t;
	call->busy = true;
	failure_of(call)->pending++;
	call->req.retry_ms = RETRY_MS;
	call->req.reply_to = t->p.clock;
	call->req.done = call_done;
	cfs_tier_begin(t);
	cfs_bucket_submit(t->p.bucket, &call->req);
}

void cfs_tier_prepare_put(struct tier_call *call, void *bytes, size_t len)
{
	call->body = (struct iovec){ bytes, len };
	call->req = (struct cfs_bucket_req){ .verb = CFS_BUCKET_PUT,
					     .put = { .iov = &call->body, .iovcnt = 1 } };
}

const struct tier_failure *cfs_tier_outage(const struct cfs_s3_tier *t)
{
	for (enum cfs_bucket_verb verb = 0; verb < CFS_BUCKET_VERBS; verb++)
		if (t->term.failures[verb].since_ns)
			return &t->term.failures[verb];
	return t->term.token_failure.since_ns ? &t->term.token_failure : NULL;
}

const struct tier_failure *cfs_tier_failure(const struct cfs_s3_tier *t)
{
	const struct tier_failure *outage = cfs_tier_outage(t);

	return outage ? outage : t->term.full.since_ns ? &t->term.full : NULL;
}

/* ---- flash ---- */

struct tier_space cfs_tier_space(const struct cfs_s3_tier *t)
{
	uint64_t total, free_bytes;

	cfs_shard_space(t->shard, &total, &free_bytes);
	return (struct tier_space){ total - cfs_min(total, free_bytes), total };
}

uint64_t cfs_tier_first_local(const struct cfs_s3_tier *t)
{
	uint64_t first = UINT64_MAX;

	for (enum cfs_tier_queue queue = CFS_QUEUE_LOCAL; queue <= CFS_QUEUE_HELD; queue++) {
		struct cfs_tier_queued head;
		const int got = cfs_meta_tier_queue(t->meta, queue, 0, &head, 1);

		if (got)
			first = cfs_min(first, got < 0 ? 0 : head.object.ticket);
	}
	return first;
}

static bool has_lasted(const struct cfs_s3_tier *t, const struct tier_failure *failure)
{
	return failure->since_ns && !tier_within(t, failure->since_ns, STUCK_NS);
}

/* During an outage of listings, the age of a PUT's failure is reset again and again. */
bool cfs_tier_is_stuck(const struct cfs_s3_tier *t)
{
	if (!t || tier_refusal(t))
		return true;
	for (enum cfs_bucket_verb verb = 0; verb < CFS_BUCKET_VERBS; verb++)
		if (has_lasted(t, &t->term.failures[verb]))
			return true;
	return has_lasted(t, &t->term.token_failure) || has_lasted(t, &t->term.full);
}

bool cfs_tier_making_room(struct cfs_s3_tier *t)
{
	const struct cfs_s3_state *s;

	if (!t || !t->meta || tier_refusal(t))
		return false;
	s = tier_state(t);
	if (!tier_within(t, t->term.starved_ns, STEP_NS))
		cfs_tier_kick(t);
	t->term.starved_ns = tier_now(t);
	return s->residences[CFS_LOCAL].bytes + s->residences[CFS_CACHED].bytes > s->pinned.bytes ||
	       s->queues[CFS_QUEUE_CACHED].objects || s->queues[CFS_QUEUE_LEAVING].objects;
}

/* ---- terms ---- */

static void free_jobs(struct cfs_s3_tier *t)
{
	for (enum tier_job_id id = 0; id < TIER_JOBS; id++) {
		if (t->jobs[id] && job_types[id]->release)
			job_types[id]->release(t->jobs[id]);
		free(t->jobs[id]);
		t->jobs[id] = NULL;
	}
	t->term = (struct tier_term){ .owner = false };
	t->stale = false;
}

static bool make_jobs(struct cfs_s3_tier *t)
{
	for (enum tier_job_id id = 0; id < TIER_JOBS; id++) {
		if (!t->jobs[id])
			t->jobs[id] = calloc(1, job_types[id]->size);
		if (!t->jobs[id])
			return false;
		t->jobs[id]->tier = t;
	}
	return true;
}

static void end_term(struct cfs_s3_tier *t)
{
	for (enum tier_job_id id = 0; id < TIER_JOBS; id++)
		if (t->jobs[id] && job_types[id]->resign)
			job_types[id]->resign(t->jobs[id]);
	t->stale = true;
	cfs_tier_kick(t);
}

/* Ends the hold of an earlier leader's recovery point, which needs no bucket. */
static bool start_term(struct cfs_s3_tier *t)
{
	const struct cfs_s3_state *state = tier_state(t);
	struct tier_term *term = &t->term;

	if (term->started || !cfs_meta_objects_ready(t->meta))
		return term->started;
	if (state->epoch && !term->start_record)
		term->start_record =
			cfs_tier_log(t, &(struct tier_record){ .action = CFS_TIER_HOLD });
	if (state->epoch && !(term->start_record && tier_is_applied(t, term->start_record)))
		return false;
	term->base.epoch = state->epoch;
	term->base.index = state->changed_index;
	term->base.point = state->points[0].id;
	/* A full bucket repeats the point. The last leader may then have deleted its dead blobs. */
	if (state->points[0].id == state->points[1].id &&
	    state->changed_index > state->points[0].index)
		term->broken_index = cfs_max(term->broken_index, state->points[0].index);
	term->started = true;
	return true;
}

/*
 * An epoch waits for the bucket's consent: a wrong configuration leaves the state unbound, and an
 * old copy cannot overtake the current state by restarting. Ids start at a random value in the
 * lower half of their range, so that two copies in one epoch use different keys.
 */
static void begin_epoch(struct cfs_s3_tier *t)
{
	const uint64_t epoch = tier_state(t)->epoch;
	struct tier_term *term = &t->term;

	if (term->first_id || !tier_is_applied(t, term->lead_record))
		return;
	if (epoch > cfs_max(term->base.epoch, term->rival_epoch)) {
		term->first_id = term->last_id =
			epoch << CFS_TIER_EPOCH_SHIFT | t->p.clock->ops->random(t->p.clock) >> 33;
		cfs_tier_kick(t);
	} else if (term->owner) {
		term->lead_record =
			cfs_tier_log(t, &(struct tier_record){ .action = CFS_TIER_LEAD });
	}
}

/* Work on the state alone, which goes on while the bucket is away. */
static void do_chores(struct cfs_s3_tier *t)
{
	const struct cfs_s3_state *s = tier_state(t);
	struct tier_record record = { .action = CFS_TIER_ADOPT };

	if (!tier_is_applied(t, t->term.chore_record))
		return;
	if (s->queues[CFS_QUEUE_HELD].objects && !s->hold)
		record.action = CFS_TIER_RELEASE;
	else if (t->p.policy.mode == CFS_S3_TIERED && t->p.all_share_mode(t->p.arg) &&
		 (s->points[0].id || s->points[CFS_RECOVERY_POINTS - 1].id) &&
		 (cfs_fence_is_current(t) || (t->term.owner && tier_full_for(t, 0))))
		record.action = CFS_TIER_POINT; /* an empty one displaces those of cache mode */
	else if (!s->adopting)
		return;
	t->term.chore_record = cfs_tier_log(t, &record);
}

/* False while uploads have to wait, because the record must precede those of their blobs. */
static bool record_data_key(struct cfs_s3_tier *t)
{
	struct cfs_envelope envelope;

	if (!tier_is_applied(t, t->term.key_record) || !cfs_cluster_key_is_new(t, &envelope))
		return true;
	if (cfs_cluster_key_conflict(t))
		return false;
	t->term.key_record =
		cfs_tier_log(t, &(struct tier_record){ CFS_TIER_DATA_KEY, .items = &envelope,
						       .item_bytes = sizeof(envelope) });
	return t->term.key_record;
}

static void step(struct cfs_timer *timer)
{
	struct cfs_s3_tier *t = cfs_container_of(timer, struct cfs_s3_tier, timer);

	if (t->stale && !t->in_flight)
		free_jobs(t);
	if (!t->meta)
		return;
	cfs_timer_set(t->p.clock, timer, tier_now(t) + STEP_NS);
	if (t->stale || !make_jobs(t))
		return;
	if (t->term.restart) {
		if (tier_is_applied(t, t->term.logged))
			end_term(t);
		return;
	}
	expire_failures(t);
	if (!t->term.owner || t->taking_over)
		cfs_upload_stand_by(t);
	cfs_claim_job.step(t->jobs[TIER_CLAIM]);
	if (!start_term(t))
		return;
	cfs_fence_job.step(t->jobs[TIER_FENCE]);
	begin_epoch(t);
	if (!tier_state(t)->epoch)
		return;
	do_chores(t);
	if (t->term.owner && !record_data_key(t))
		return;
	for (enum tier_job_id id = TIER_VERIFY; id < TIER_JOBS; id++)
		if (id <= TIER_POINT || (t->term.owner && t->term.first_id && !t->taking_over))
			job_types[id]->step(t->jobs[id]);
}

struct cfs_s3_tier *cfs_tier_new(const struct cfs_tier_params *p)
{
	struct cfs_s3_tier *t = calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	t->p = *p;
	t->timer.fn = step;
	return t;
}

void cfs_tier_lead(struct cfs_s3_tier *t, struct cfs_meta *meta, struct cfs_shard *shard)
{
	t->meta = meta;
	t->shard = shard;
	cfs_tier_kick(t);
}

void cfs_tier_resign(struct cfs_s3_tier *t)
{
	if (!t || !t->meta)
		return;
	end_term(t);
	t->meta = NULL;
	t->shard = NULL;
	t->taking_over = t->abandons_key = false;
}

bool cfs_tier_busy(const struct cfs_s3_tier *t)
{
	return t && t->in_flight;
}

void cfs_tier_abandon(struct cfs_s3_tier *t)
{
	if (t)
		t->in_flight = 0;
}

void cfs_tier_free(struct cfs_s3_tier *t)
{
	if (!t)
		return;
	CFS_ASSERT(!cfs_tier_busy(t) && !t->meta);
	cfs_timer_cancel(t->p.clock, &t->timer);
	free_jobs(t);
	free(t);
}
