// SPDX-License-Identifier: MIT
/*
 * evict.c - decides what leaves flash: the oldest objects, unless clients still read them.
 *
 * It is the CLOCK algorithm, with the reference bits on the nodes that served the reads. Nothing is
 * evicted while the store fails, because the data would become unavailable, and an object leaves
 * only when the bucket has just confirmed its blob.
 */
#include "server/s3/tier_i.h"

#include <claudefs/wire_s3.h>

#include "rpc/codec.h"

#define RECENT_MS 60000u /* a read counts for so long, however fast the queue turns */
#define ALL_HOT_PAUSE_NS TIER_SECOND
#define STARVED_NS TIER_SECOND
#define STARVED_PART 16u /* of flash, which is freed for a writer below the high watermark */

_Static_assert(CFS_TIER_STEP <= CFS_OBJ_HEAT_MAX, "one request for each node");

struct evictor {
	struct tier_job job;
	enum { EVICT_IDLE, EVICT_ASKING, EVICT_VERIFYING, EVICT_LOGGING } phase;
	bool pressed; /* between the watermarks, on the way down */
	unsigned count, asking;
	uint64_t record, next_ns, spared_bytes;
	struct cfs_tier_queued batch[CFS_TIER_STEP];
	uint64_t read_ages_ms[CFS_TIER_STEP];
	bool spared[CFS_TIER_STEP];
	struct cfs_list questions;
};

struct question {
	struct cfs_list link;
	struct evictor *evictor;
	struct cfs_peer_call call;
	uint32_t node, count;
	uint16_t places[CFS_TIER_STEP]; /* in the batch */
	struct cfs_oid oids[CFS_TIER_STEP];
};

/* ---- asking the nodes ---- */

/* A node that does not answer has no say. */
static void answered(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	const struct question *q = cfs_container_of(call, struct question, call);
	struct evictor *e = q->evictor;

	if (!err && !reply->hdr.status &&
	    cfs_le32_to_cpu(reply->hdr.body_len) == q->count * sizeof(cfs_le64))
		for (uint32_t i = 0; i < q->count; i++)
			e->read_ages_ms[q->places[i]] = cfs_min(
				e->read_ages_ms[q->places[i]],
				cfs_get_le64((const uint8_t *)reply->body + i * sizeof(cfs_le64)));
	e->asking--;
	cfs_tier_end(e->job.tier);
}

static void add_question(struct evictor *e, uint32_t node, unsigned place)
{
	struct question *q = NULL;
	struct cfs_list *pos;

	cfs_list_for_each(pos, &e->questions)
		if (cfs_list_entry(pos, struct question, link)->node == node)
			q = cfs_list_entry(pos, struct question, link);
	if (!q) {
		q = calloc(1, sizeof(*q));
		if (!q)
			return;
		q->evictor = e;
		q->node = node;
		cfs_list_add_tail(&e->questions, &q->link);
	}
	if (q->count && q->places[q->count - 1] == place)
		return;
	q->places[q->count] = (uint16_t)place;
	q->oids[q->count++] = e->batch[place].object.oid;
}

static void ask_nodes(struct evictor *e)
{
	struct cfs_s3_tier *t = e->job.tier;
	const struct cfs_map *map = cfs_reactor_map(t->p.reactor);
	struct cfs_list *pos;

	cfs_list_init(&e->questions);
	for (unsigned i = 0; i < e->count; i++) {
		struct cfs_placement group;

		e->read_ages_ms[i] = CFS_HEAT_NEVER;
		if (!cfs_map_locate(map, cfs_map_group(map, &e->batch[i].object.oid), &group))
			continue;
		for (uint32_t slot = 0; slot < group.width; slot++)
			if (group.holders[slot].up)
				add_question(e, map->targets[group.holders[slot].index].node, i);
	}
	cfs_list_for_each(pos, &e->questions) {
		struct question *q = cfs_list_entry(pos, struct question, link);

		q->call =
			(struct cfs_peer_call){ .opcode = CFS_OP_OBJ_HEAT,
						.body = q->oids,
						.body_len = q->count * (uint32_t)sizeof(q->oids[0]),
						.done = answered };
		if (cfs_peer_call(t->p.peers, map->nodes[q->node].addr, &q->call))
			continue;
		e->asking++;
		cfs_tier_begin(t);
	}
	e->phase = EVICT_ASKING;
}

static void release(struct tier_job *job)
{
	struct evictor *e = cfs_container_of(job, struct evictor, job);
	struct cfs_list *pos, *next;

	if (e->phase == EVICT_ASKING)
		cfs_list_for_each_safe(pos, next, &e->questions)
			free(cfs_list_entry(pos, struct question, link));
}

/* ---- deciding ---- */

static bool is_starved(const struct cfs_s3_tier *t)
{
	return tier_within(t, t->term.starved_ns, STARVED_NS);
}

/* Beyond what is leaving already. */
static uint64_t bytes_to_free(struct evictor *e)
{
	struct cfs_s3_tier *t = e->job.tier;
	const struct cfs_s3_state *state = tier_state(t);
	const struct tier_space space = cfs_tier_space(t);
	const uint64_t low = space.total / 100 * t->p.policy.low_percent;
	const uint64_t leaving =
		state->residences[CFS_EVICTING].bytes + state->queues[CFS_QUEUE_LEAVING].bytes;
	uint64_t bytes = 0;

	e->pressed = space.used > (e->pressed ? low : space.total / 100 * t->p.policy.high_percent);
	if (e->pressed)
		bytes = space.used - low;
	if (is_starved(t))
		bytes = cfs_max(bytes, space.total / STARVED_PART);
	bytes = (uint64_t)((double)bytes * t->p.flash_share(t->p.arg));
	if (bytes > state->residences[CFS_EVICTING].bytes + state->queues[CFS_QUEUE_CACHED].bytes)
		t->term.hurry_until_ns = tier_now(t) + TIER_SECOND;
	return bytes - cfs_min(bytes, leaving);
}

/* In tiered mode, data that has never been uploaded competes with data that was promoted. */
static enum cfs_tier_queue oldest_queue(const struct cfs_s3_tier *t)
{
	struct cfs_tier_queued local, cached;

	if (t->p.policy.mode == CFS_S3_CACHE ||
	    cfs_meta_tier_queue(t->meta, CFS_QUEUE_LOCAL, 0, &local, 1) != 1)
		return CFS_QUEUE_CACHED;
	if (cfs_meta_tier_queue(t->meta, CFS_QUEUE_CACHED, 0, &cached, 1) != 1)
		return CFS_QUEUE_LOCAL;
	return cached.object.ticket < local.object.ticket ? CFS_QUEUE_CACHED : CFS_QUEUE_LOCAL;
}

static bool is_old(const struct cfs_s3_tier *t, const struct cfs_tier_queued *q)
{
	return t->p.policy.mode == CFS_S3_TIERED &&
	       tier_age_ms(t, q->since_ms) >= t->p.policy.cold_seconds * 1000;
}

static void choose(struct evictor *e)
{
	struct cfs_s3_tier *t = e->job.tier;
	const enum cfs_tier_queue queue = oldest_queue(t);
	const uint64_t wanted = bytes_to_free(e);
	uint64_t bytes = 0;
	int got = cfs_meta_tier_queue(t->meta, queue, 0, e->batch, 1);

	if (got != 1 || (!wanted && !is_old(t, e->batch)) || cfs_tier_outage(t) ||
	    !t->term.holds_token || !cfs_claim_is_fresh(t))
		return;
	got = cfs_meta_tier_queue(t->meta, queue, 0, e->batch, CFS_TIER_STEP);
	for (e->count = 0; (int)e->count < got; e->count++) {
		if (bytes >= wanted && !is_old(t, &e->batch[e->count]))
			break;
		bytes += e->batch[e->count].object.len;
	}
	ask_nodes(e);
}

/* A recent read spares an object, unless a writer waits and no upload will bring other victims. */
static bool is_hot(const struct evictor *e, unsigned place)
{
	const struct cfs_s3_tier *t = e->job.tier;
	const uint64_t queued_ms = tier_age_ms(t, e->batch[place].since_ms);
	const bool last_resort = is_starved(t) && (t->p.policy.mode == CFS_S3_TIERED ||
						   !tier_state(t)->residences[CFS_LOCAL].objects);

	if (last_resort || is_old(t, &e->batch[place]))
		return e->read_ages_ms[place] < queued_ms;
	return e->read_ages_ms[place] < cfs_max(queued_ms, (uint64_t)RECENT_MS);
}

/* Refreshes the batch, whose objects may have moved. False while a verdict is outstanding. */
static bool verify_batch(struct evictor *e)
{
	struct cfs_s3_tier *t = e->job.tier;
	bool complete = true;

	for (unsigned i = 0; i < e->count; i++) {
		struct cfs_tier_object *o = &e->batch[i].object;
		enum blob_verdict verdict = BLOB_PRESENT;
		struct cfs_tier_object now;

		if (!cfs_meta_tier_object(t->meta, &o->oid, &now))
			o->blob = now.blob;
		e->spared[i] = o->pins || is_hot(e, i);
		if (!e->spared[i] && o->blob)
			verdict = cfs_verify_blob(t, o->blob);
		e->spared[i] |= verdict != BLOB_PRESENT;
		complete &= verdict != BLOB_PENDING;
	}
	return complete;
}

static void decide(struct evictor *e)
{
	struct cfs_oid hot[CFS_TIER_STEP], cold[CFS_TIER_STEP];
	struct cfs_s3_tier *t = e->job.tier;
	const struct cfs_tier_usage *queues = tier_state(t)->queues;
	uint64_t candidates = queues[CFS_QUEUE_CACHED].bytes;
	unsigned n_hot = 0, n_cold = 0;

	for (unsigned i = 0; i < e->count; i++) {
		const struct cfs_tier_object *o = &e->batch[i].object;

		cfs_verify_forget(t, o->blob);
		if (e->spared[i]) {
			hot[n_hot++] = o->oid;
			e->spared_bytes += o->len;
		} else {
			cold[n_cold++] = o->oid;
			e->spared_bytes = 0;
		}
	}
	if (t->p.policy.mode == CFS_S3_TIERED)
		candidates += queues[CFS_QUEUE_LOCAL].bytes;
	if (!n_cold && e->spared_bytes >= candidates) {
		e->next_ns = tier_now(t) + ALL_HOT_PAUSE_NS;
		e->spared_bytes = 0;
	}
	cfs_tier_log_objects(t, CFS_TIER_TOUCH, hot, n_hot);
	cfs_tier_log_objects(t, CFS_TIER_DEMOTE, cold, n_cold);
	e->record = t->term.logged;
}

static void step(struct tier_job *job)
{
	struct evictor *e = cfs_container_of(job, struct evictor, job);
	struct cfs_s3_tier *t = job->tier;

	if (e->phase == EVICT_ASKING && !e->asking) {
		release(job);
		e->phase = EVICT_VERIFYING;
	}
	if (e->phase == EVICT_VERIFYING && t->term.holds_token && verify_batch(e)) {
		decide(e);
		e->phase = EVICT_LOGGING;
	}
	if (e->phase == EVICT_LOGGING && tier_is_applied(t, e->record))
		e->phase = EVICT_IDLE;
	if (tier_state(t)->residences[CFS_EVICTING].objects && (e->pressed || is_starved(t)))
		cfs_shard_delete_soon(t->shard);
	if (e->phase == EVICT_IDLE && tier_now(t) >= e->next_ns)
		choose(e);
}

const struct tier_job_type cfs_evict_job = { .size = sizeof(struct evictor),
					     .step = step,
					     .release = release };
