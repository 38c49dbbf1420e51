// SPDX-License-Identifier: MIT
/* promote.c - writes hot and pinned objects back to their targets, under their old ids. */
#include "server/s3/tier_i.h"

#include "server/store/codec.h"
#include "server/target/copies.h"

#define LANES 4u
#define PAUSE_MIN_NS (TIER_SECOND / 4) /* after a failure; it doubles until a success */
#define PAUSE_MAX_NS (30 * TIER_SECOND)

struct lane {
	struct cfs_s3_tier *tier;
	enum { LANE_FREE, LANE_COPYING, LANE_COPIED, LANE_LOGGING } phase;
	int err;
	uint64_t record, map_epoch;
	struct cfs_copy_read read;
	struct cfs_copy_write write;
};

struct promoter {
	struct tier_job job;
	uint64_t next_ns, pause_ns;
	struct lane lanes[LANES];
};

static uint64_t map_epoch(const struct cfs_s3_tier *t)
{
	return cfs_reactor_map(t->p.reactor)->epoch;
}

static void copied(struct lane *lane, int err)
{
	lane->err = err;
	lane->phase = LANE_COPIED;
	cfs_tier_end(lane->tier);
}

/* EEXIST is a failure too: a leftover copy may be corrupt, and recovery would not look again. */
static void written(struct cfs_copy_write *w, int err)
{
	copied(cfs_container_of(w, struct lane, write), err);
}

static void was_read(struct cfs_copy_read *r, int err, const uint8_t *data)
{
	struct lane *lane = cfs_container_of(r, struct lane, read);

	if (err || lane->tier->stale) {
		copied(lane, err ? err : -ECANCELED);
		return;
	}
	lane->map_epoch = map_epoch(lane->tier);
	lane->write = (struct cfs_copy_write){
		.oid = r->oid, .data = data, .len = r->len, .done = written
	};
	cfs_copy_write(lane->tier->p.reactor, &lane->write);
}

static void start(struct cfs_s3_tier *t, struct lane *lane, const struct cfs_tier_object *o)
{
	*lane = (struct lane){ .tier = t,
			       .phase = LANE_COPYING,
			       .read = { .oid = o->oid,
					 .obj_len = o->len,
					 .len = o->len,
					 .evicted = true,
					 .done = was_read } };
	cfs_tier_begin(t);
	cfs_copy_read(t->p.reactor, &lane->read);
}

/* After a failure, LOST deletes what was written. Only a pinned object is then queued again. */
static void step_lane(struct promoter *p, struct lane *lane)
{
	struct cfs_s3_tier *t = p->job.tier;

	if (lane->phase == LANE_COPIED) {
		if (!lane->err && lane->map_epoch != map_epoch(t))
			lane->err = -ESTALE; /* the group may have moved */
		if (lane->err)
			cfs_debug("S3: a promotion fails: %s", strerror(-lane->err));
		lane->record = cfs_tier_log_objects(
			t, lane->err ? CFS_TIER_LOST : CFS_TIER_PROMOTED, &lane->read.oid, 1);
		lane->phase = LANE_LOGGING;
		if (!lane->err) {
			t->counters.promoted_bytes += lane->read.len;
			p->pause_ns = 0;
		} else if (tier_now(t) >= p->next_ns) {
			p->pause_ns = cfs_min(2 * p->pause_ns + PAUSE_MIN_NS, PAUSE_MAX_NS);
			p->next_ns = tier_now(t) + p->pause_ns;
		}
	}
	if (lane->phase == LANE_LOGGING && tier_is_applied(t, lane->record))
		lane->phase = LANE_FREE;
}

/* NULL if all are busy, or one has this object. */
static struct lane *lane_for(struct promoter *p, const struct cfs_oid *oid)
{
	struct lane *free_lane = NULL;

	for (struct lane *lane = p->lanes; lane < p->lanes + LANES; lane++)
		if (lane->phase == LANE_FREE)
			free_lane = lane;
		else if (cfs_oid_eq(&lane->read.oid, oid))
			return NULL;
	return free_lane;
}

/* It may pass the high watermark, so that eviction starts, but leaves room for writers. */
static bool has_room(const struct cfs_s3_tier *t)
{
	const struct tier_space space = cfs_tier_space(t);

	return space.used < space.total / 200 *
				    (100 + cfs_max(t->p.policy.high_percent, (uint64_t)80)) &&
	       !tier_within(t, t->term.starved_ns, TIER_SECOND);
}

static void step(struct tier_job *job)
{
	struct promoter *p = cfs_container_of(job, struct promoter, job);
	struct cfs_tier_queued heads[LANES];
	struct cfs_s3_tier *t = job->tier;
	int got;

	for (struct lane *lane = p->lanes; lane < p->lanes + LANES; lane++)
		step_lane(p, lane);
	if (!tier_state(t)->queues[CFS_QUEUE_PROMOTE].objects || tier_now(t) < p->next_ns ||
	    !has_room(t))
		return;
	got = cfs_meta_tier_queue(t->meta, CFS_QUEUE_PROMOTE, 0, heads, LANES);
	for (int i = 0; i < got; i++) {
		struct lane *lane = lane_for(p, &heads[i].object.oid);

		if (lane)
			start(t, lane, &heads[i].object);
	}
}

const struct tier_job_type cfs_promote_job = { .size = sizeof(struct promoter), .step = step };
