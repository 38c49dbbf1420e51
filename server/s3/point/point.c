// SPDX-License-Identifier: MIT
/*
 * point.c - makes recovery points: an image of the metadata, and all the data that it refers to.
 *
 *   1. Once the image is prepared, HOLD keeps objects that are only on flash from being deleted
 *      before they are uploaded.
 *   2. The image is cut, and HOLD is narrowed to the objects that it has.
 *   3. Its remaining parts are uploaded, and so are those objects (but see unreadable.c).
 *   4. A pass finds the state undamaged, and the manifest is stored. From now on the point can be restored.
 *   5. POINT ends the hold, and releases the blobs that only the oldest point needed.
 *
 * A repeated failure ends the attempt, because the hold keeps deleted files from freeing space.
 */
#include "server/s3/point/image.h"

#include "server/meta/scrub.h"

#include <stdio.h>

#define RETRY_NS (2 * TIER_SECOND)
#define DROP_OLDER_NS (5 * TIER_SECOND) /* of a full bucket, before only one point is kept */

enum point_phase {
	POINT_IDLE,
	POINT_PREPARING,
	POINT_CUTTING,
	POINT_AWAITING_DATA,
	POINT_STORING_SPARE,
	POINT_STORING_MANIFEST,
	POINT_ENDING,
};

struct point {
	struct tier_job job;
	enum point_phase phase;
	uint64_t record, ticket, after_ns, taken_ns;
	struct cfs_image image;
	uint64_t index, time_ms, first_blob; /* as of the cut */
	struct cfs_manifest *manifest;
	struct tier_call call;
	unsigned calls;
};

static void resign(struct tier_job *job)
{
	cfs_image_drop(&cfs_container_of(job, struct point, job)->image);
}

static void release(struct tier_job *job)
{
	struct point *p = cfs_container_of(job, struct point, job);

	cfs_image_free(&p->image);
	free(p->manifest);
}

static uint64_t log_hold(struct cfs_s3_tier *t, uint64_t ticket)
{
	return cfs_tier_log(t, &(struct tier_record){ CFS_TIER_HOLD, .value = ticket });
}

static void give_up(struct point *p, const char *why)
{
	struct cfs_s3_tier *t = p->job.tier;

	cfs_warn("S3: no recovery point for now: %s", why);
	snprintf(t->term.point_error, sizeof(t->term.point_error), "%s", why);
	p->record = tier_state(t)->hold ? log_hold(t, 0) : 0;
	p->after_ns = tier_now(t) + RETRY_NS;
	p->phase = POINT_ENDING;
}

/* A bucket that refuses only deletions still takes recovery points. */
static bool uploads_may_be_stuck(const struct cfs_s3_tier *t)
{
	const struct tier_term *term = &t->term;

	return (term->failures[CFS_BUCKET_PUT].since_ns ||
		term->failures[CFS_BUCKET_LIST].since_ns || tier_full_for(t, 0)) &&
	       cfs_upload_first_open(t) <= term->last_id;
}

static bool is_due(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	const struct cfs_s3_state *state = tier_state(t);
	const struct cfs_recovery_point *last = state->points;
	const bool changed = state->changed_index > last->index;

	if (t->p.policy.mode != CFS_S3_CACHE)
		return false;
	if (!changed || !t->term.point_due_ns)
		t->term.point_due_ns = changed ? tier_now(t) : 0;
	if (!t->term.holds_token || state->adopting || tier_now(t) < p->after_ns ||
	    (tier_full_for(t, 0) && state->residences[CFS_LOCAL].objects) ||
	    t->term.failures[CFS_BUCKET_GET].since_ns || uploads_may_be_stuck(t))
		return false;
	if (tier_point_is_broken(t))
		return !cfs_upload_is_salvaging(t) && tier_now(t) >= t->term.repair_after_ns;
	return t->term.point_index > last->index || (t->term.blobs_wait && tier_full_for(t, 0)) ||
	       ((changed || t->term.blobs_wait) &&
		(!last->id || tier_point_age_ms(t, last) >= t->p.policy.checkpoint_seconds * 1000));
}

static void cut(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;

	if (!cfs_image_cut(&p->image, &t->term.open_point))
		return;
	t->term.open_image = p->image.id;
	p->index = cfs_meta_applied(t->meta);
	p->time_ms = tier_real_ms(t);
	p->first_blob = cfs_upload_first_open(t);
	p->taken_ns = tier_now(t);
	p->ticket = tier_state(t)->next_ticket;
	p->phase = POINT_AWAITING_DATA;
	if (!log_hold(t, p->ticket))
		give_up(p, strerror(ENOMEM));
}

static void put_manifest(struct point *p, enum point_phase phase)
{
	struct cfs_s3_tier *t = p->job.tier;

	cfs_tier_prepare_put(&p->call, p->manifest, cfs_manifest_bytes(p->manifest));
	p->call.req.purpose = CFS_BUCKET_FOR_POINT;
	cfs_s3_key(p->call.req.key, phase == POINT_STORING_SPARE ? CFS_S3_STATE : CFS_S3_MANIFEST,
		   t->term.open_point, CFS_S3_SPARE_MANIFEST);
	p->calls = 1;
	cfs_tier_call(t, &p->call);
	p->phase = phase;
}

static void store_manifest(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	struct cfs_manifest *m = p->manifest = cfs_image_manifest(&p->image);

	if (!m) {
		give_up(p, strerror(ENOMEM));
		return;
	}
	memcpy(m->cluster, cfs_service_cluster(t->p.service), sizeof(m->cluster));
	m->id = cfs_cpu_to_le64(t->term.open_point);
	m->index = cfs_cpu_to_le64(p->index);
	m->time_ms = cfs_cpu_to_le64(p->time_ms);
	m->first_blob = cfs_cpu_to_le64(p->first_blob);
	m->last_blob = cfs_cpu_to_le64(t->term.last_id);
	cfs_manifest_seal(m);
	put_manifest(p, POINT_STORING_SPARE);
}

static void await_data(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	const struct tier_failure *failure = &t->term.failures[CFS_BUCKET_PUT];

	if (cfs_tier_first_local(t) >= p->ticket && cfs_image_is_stored(&p->image)) {
		if (cfs_meta_confirms(t->meta, CFS_VERDICT_POINT, t->term.open_point, 0))
			store_manifest(p);
	} else if (t->term.point_blocked) {
		give_up(p, "an object on flash cannot be read");
	} else if (failure->since_ns && failure->last_ns - failure->since_ns >= 5 * RETRY_NS) {
		give_up(p, failure->why);
	} else if (tier_full_for(t, 0) && cfs_tier_first_local(t) < p->ticket) {
		give_up(p, t->term.full.why);
	}
}

static void commit(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	const struct tier_record record = { CFS_TIER_POINT, t->term.open_point, p->index,
					    .time_ms = p->time_ms,
					    .age_ms = (tier_now(t) - p->taken_ns) /
						      CFS_NSEC_PER_MSEC };

	p->record = cfs_tier_log(t, &record);
	p->image.has_point = true;
	t->counters.recovery_points++;
	t->term.point_error[0] = 0;
	t->term.point_due_ns = 0;
	t->term.blobs_wait = false;
	p->phase = POINT_ENDING;
}

/*
 * Repeating the newest point displaces the older one, which frees its image and its blobs. It also
 * tells later leaders that the bucket was full, so a sole point is repeated too.
 */
static bool drop_older_point(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	const struct cfs_recovery_point *points = tier_state(t)->points;

	if (!t->term.owner || !tier_full_for(t, DROP_OLDER_NS) || !points[0].id ||
	    points[0].id == points[1].id || tier_point_is_broken(t))
		return false;
	if (points[1].id)
		cfs_warn("S3: the bucket is full: dropping the older recovery point");
	p->record = cfs_tier_log(t, &(struct tier_record){ CFS_TIER_POINT, points[0].id,
							   points[0].index,
							   .time_ms = points[0].time_ms });
	return true;
}

static void end_attempt(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;

	free(p->manifest);
	p->manifest = NULL;
	t->term.open_point = 0;
	p->record = tier_state(t)->hold ? log_hold(t, 0) : 0;
	p->phase = tier_state(t)->hold ? POINT_ENDING : POINT_IDLE;
}

static void advance(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;

	switch (p->phase) {
	case POINT_IDLE:
		if (drop_older_point(p) || !is_due(p))
			break;
		cfs_image_prepare(&p->image);
		p->phase = POINT_PREPARING;
		cfs_tier_kick(t);
		break;
	case POINT_PREPARING:
		p->record = cfs_image_is_prepared(&p->image) ? log_hold(t, UINT64_MAX) : 0;
		p->phase = p->record ? POINT_CUTTING : POINT_PREPARING;
		t->term.point_blocked = false;
		break;
	case POINT_CUTTING:
		cut(p);
		break;
	case POINT_AWAITING_DATA:
		await_data(p);
		break;
	case POINT_STORING_SPARE:
	case POINT_STORING_MANIFEST:
		if (cfs_put_is_worth_repeating(&p->call, p->calls++))
			cfs_tier_call(t, &p->call);
		else if (p->call.req.rc)
			give_up(p, p->call.req.why);
		else if (p->phase == POINT_STORING_SPARE)
			put_manifest(p, POINT_STORING_MANIFEST);
		else
			commit(p);
		break;
	case POINT_ENDING:
		end_attempt(p);
	}
}

static void step(struct tier_job *job)
{
	struct point *p = cfs_container_of(job, struct point, job);
	struct cfs_s3_tier *t = job->tier;
	const bool attempting = p->phase != POINT_IDLE && p->phase != POINT_ENDING;

	p->image.tier = t;
	cfs_image_step(&p->image);
	if (p->call.busy || !tier_is_applied(t, p->record))
		return;
	if (attempting && !t->term.owner)
		give_up(p, tier_refusal(t) ? tier_refusal(t) : "another writer has appeared");
	else if (attempting && p->image.error[0])
		give_up(p, p->image.error);
	else
		advance(p);
	/* retire.c must spare the parts of a point until its record is applied. */
	if (!t->term.open_point)
		t->term.open_image = p->image.id;
}

const struct tier_job_type cfs_point_job = {
	.size = sizeof(struct point), .step = step, .resign = resign, .release = release
};
