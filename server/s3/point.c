// SPDX-License-Identifier: MIT
/*
 * point.c - makes recovery points: an image of the metadata, and all the data that it refers to.
 *
 *   1. HOLD keeps objects that are only on flash from being deleted before they are uploaded.
 *   2. The image is pinned, and HOLD is narrowed to the objects that it has.
 *   3. The image is uploaded in parts, and so are those objects.
 *   4. The manifest is stored. From now on the point can be restored.
 *   5. POINT ends the hold, and releases the blobs that only the oldest point needed.
 *
 * A repeated failure ends the attempt, because the hold keeps deleted files from freeing space.
 */
#include "server/s3/tier_i.h"

#include "server/meta/file.h"
#include "server/s3/manifest.h"

#include <pthread.h>
#include <stdio.h>

#define RETRY_NS (2 * TIER_SECOND)
#define PUT_CALLS_MAX 3u /* for one key; a slow call has time for only one attempt */
#define DROP_OLDER_NS (5 * TIER_SECOND) /* of a full bucket, before only one point is kept */

enum point_phase {
	POINT_IDLE,
	POINT_HOLDING,
	POINT_READING,
	POINT_STORING_PART,
	POINT_AWAITING_DATA,
	POINT_STORING_MANIFEST,
	POINT_ENDING,
};

struct point {
	struct tier_job job;
	enum point_phase phase;
	uint64_t record, ticket, after_ns, taken_ns;
	struct tier_call call;
	struct cfs_manifest *manifest;
	uint32_t part;
	unsigned calls; /* for the current key */
	uint8_t *buffer;
	bool reading;
	int read_rc;
	/* The helper thread reads under this lock, so the image can be closed at any time. */
	pthread_mutex_t image_lock;
	struct cfs_meta_image *image;
};

static void close_image(struct tier_job *job)
{
	struct point *p = cfs_container_of(job, struct point, job);

	if (!p->image)
		return;
	pthread_mutex_lock(&p->image_lock);
	cfs_meta_image_close(p->image);
	p->image = NULL;
	pthread_mutex_unlock(&p->image_lock);
}

static void release(struct tier_job *job)
{
	struct point *p = cfs_container_of(job, struct point, job);

	close_image(job);
	free(p->manifest);
	free(p->buffer);
	p->manifest = NULL;
	p->buffer = NULL;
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
	p->record = log_hold(t, 0);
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

static void read_part(void *arg)
{
	struct point *p = arg;
	const uint32_t len = cfs_manifest_part_bytes(p->manifest, p->part);
	const uint64_t off = (uint64_t)p->part * cfs_le32_to_cpu(p->manifest->part_bytes);

	pthread_mutex_lock(&p->image_lock);
	p->read_rc = p->image ? cfs_meta_image_read(p->image, off, p->buffer, len) : -ECANCELED;
	pthread_mutex_unlock(&p->image_lock);
	if (!p->read_rc)
		p->manifest->hashes[p->part] = cfs_manifest_hash(p->buffer, len);
}

static void part_read(void *arg)
{
	struct point *p = arg;

	p->reading = false;
	cfs_tier_end(p->job.tier);
}

static void next_part(struct point *p)
{
	struct cfs_clock *clock = p->job.tier->p.clock;
	int rc;

	if (p->part == cfs_manifest_parts(p->manifest)) {
		close_image(&p->job);
		p->phase = POINT_AWAITING_DATA;
		cfs_tier_kick(p->job.tier);
		return;
	}
	rc = clock->ops->offload(clock, read_part, part_read, p);
	if (rc) {
		give_up(p, strerror(-rc));
		return;
	}
	p->phase = POINT_READING;
	p->reading = true;
	cfs_tier_begin(p->job.tier);
}

static int take_image(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	struct cfs_manifest *m;
	const int rc = cfs_meta_image_open(t->meta, &p->image);

	if (rc)
		return rc;
	m = p->manifest =
		cfs_manifest_new(cfs_meta_image_bytes(p->image), CFS_MANIFEST_PART_BYTES_MAX);
	p->buffer = m ? malloc(cfs_manifest_part_bytes(m, 0)) : NULL;
	if (!p->buffer)
		return -ENOMEM;
	memcpy(m->cluster, cfs_service_cluster(t->p.service), sizeof(m->cluster));
	m->first_blob = cfs_cpu_to_le64(cfs_upload_first_open(t));
	t->term.open_point = ++t->term.last_id;
	m->id = cfs_cpu_to_le64(t->term.open_point);
	m->index = cfs_cpu_to_le64(cfs_meta_applied(t->meta));
	m->time_ms = cfs_cpu_to_le64(tier_real_ms(t));
	p->taken_ns = tier_now(t);
	p->ticket = tier_state(t)->next_ticket;
	p->part = 0;
	return log_hold(t, p->ticket) ? 0 : -ENOMEM;
}

static void store(struct point *p, enum cfs_s3_kind kind, void *bytes, size_t len)
{
	cfs_tier_prepare_put(&p->call, bytes, len);
	cfs_s3_key(p->call.req.key, kind, p->job.tier->term.open_point, p->part);
	p->calls = 1;
	cfs_tier_call(p->job.tier, &p->call);
	p->phase = kind == CFS_S3_STATE ? POINT_STORING_PART : POINT_STORING_MANIFEST;
}

static void await_data(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	const struct tier_failure *failure = &t->term.failures[CFS_BUCKET_PUT];

	if (cfs_tier_first_local(t) >= p->ticket) {
		p->manifest->last_blob = cfs_cpu_to_le64(t->term.last_id);
		cfs_manifest_seal(p->manifest);
		store(p, CFS_S3_MANIFEST, p->manifest, cfs_manifest_bytes(p->manifest));
	} else if (t->term.point_blocked) {
		give_up(p, "an object on flash cannot be read");
	} else if (failure->since_ns && failure->last_ns - failure->since_ns >= 5 * RETRY_NS) {
		give_up(p, failure->why);
	} else if (tier_full_for(t, 0)) {
		give_up(p, t->term.full.why);
	}
}

static void commit(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	const struct tier_record record = { CFS_TIER_POINT, t->term.open_point,
					    cfs_le64_to_cpu(p->manifest->index),
					    .time_ms = cfs_le64_to_cpu(p->manifest->time_ms),
					    .age_ms = (tier_now(t) - p->taken_ns) /
						      CFS_NSEC_PER_MSEC };

	p->record = cfs_tier_log(t, &record);
	t->counters.recovery_points++;
	t->term.point_error[0] = 0;
	t->term.point_due_ns = 0;
	t->term.blobs_wait = false;
	p->phase = POINT_ENDING;
}

/* Repeating the newest point displaces the older one, which frees its image and its blobs. */
static bool drop_older_point(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	const struct cfs_recovery_point *points = tier_state(t)->points;

	if (!t->term.owner || !tier_full_for(t, DROP_OLDER_NS) || !points[0].id || !points[1].id ||
	    points[0].id == points[1].id || tier_point_is_broken(t))
		return false;
	cfs_warn("S3: the bucket is full: dropping the older recovery point");
	p->record = cfs_tier_log(t, &(struct tier_record){ CFS_TIER_POINT, points[0].id,
							   points[0].index,
							   .time_ms = points[0].time_ms });
	return true;
}

static void advance(struct point *p)
{
	struct cfs_s3_tier *t = p->job.tier;
	int rc;

	switch (p->phase) {
	case POINT_IDLE:
		if (drop_older_point(p))
			break;
		p->record = is_due(p) ? log_hold(t, UINT64_MAX) : 0;
		p->phase = p->record ? POINT_HOLDING : POINT_IDLE;
		t->term.point_blocked = false;
		break;
	case POINT_HOLDING:
		rc = take_image(p);
		if (rc)
			give_up(p, strerror(-rc));
		else
			next_part(p);
		break;
	case POINT_READING:
		if (p->read_rc)
			give_up(p, strerror(-p->read_rc));
		else
			store(p, CFS_S3_STATE, p->buffer,
			      cfs_manifest_part_bytes(p->manifest, p->part));
		break;
	case POINT_STORING_PART:
	case POINT_STORING_MANIFEST:
		if (p->call.req.rc == -EIO && !p->call.full && p->calls < PUT_CALLS_MAX) {
			p->calls++;
			cfs_tier_call(t, &p->call);
		} else if (p->call.req.rc) {
			give_up(p, p->call.req.why);
		} else if (p->phase == POINT_STORING_MANIFEST) {
			commit(p);
		} else {
			p->part++;
			next_part(p);
		}
		break;
	case POINT_AWAITING_DATA:
		await_data(p);
		break;
	case POINT_ENDING:
		release(&p->job);
		t->term.open_point = 0;
		p->record = tier_state(t)->hold ? log_hold(t, 0) : 0;
		p->phase = tier_state(t)->hold ? POINT_ENDING : POINT_IDLE;
	}
}

static void step(struct tier_job *job)
{
	struct point *p = cfs_container_of(job, struct point, job);
	const struct cfs_s3_tier *t = job->tier;

	if (p->reading || p->call.busy || !tier_is_applied(t, p->record))
		return;
	if (!t->term.owner && p->phase != POINT_IDLE && p->phase != POINT_ENDING)
		give_up(p, tier_refusal(t) ? tier_refusal(t) : "another writer has appeared");
	else
		advance(p);
}

const struct tier_job_type cfs_point_job = {
	.size = sizeof(struct point), .step = step, .resign = close_image, .release = release
};
