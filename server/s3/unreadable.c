// SPDX-License-Identifier: MIT
/*
 * unreadable.c - objects that are only on flash, and cannot be read for their upload.
 *
 * Such an object goes to the end of its queue, so that it delays no other, and is tried again. A
 * recovery point or a flush goes on without it only once the failures have lasted, because each new
 * point displaces an older one. The object's entry in the state has the time of its first failure, so
 * an election does not restart the wait.
 */
#include "server/s3/pack.h"
#include "server/s3/tier_i.h"

#define CORRUPT_S 5u
#define UNREACHABLE_S 600u

struct batch {
	enum cfs_tier_action action;
	uint32_t value;
	unsigned count;
	struct cfs_oid oids[CFS_TIER_STEP];
};

static void submit(struct cfs_s3_tier *t, struct batch *batch)
{
	const struct tier_record record = { .action = batch->action,
					    .value = batch->value,
					    .items = batch->oids,
					    .item_bytes = batch->count * sizeof(batch->oids[0]) };

	if (batch->count)
		cfs_tier_log(t, &record);
	batch->count = 0;
}

static void add(struct cfs_s3_tier *t, struct batch *batch, const struct cfs_oid *oid)
{
	batch->oids[batch->count++] = *oid;
	if (batch->count == CFS_TIER_STEP)
		submit(t, batch);
}

/* Time out of reach is no evidence of corruption. No other failure restarts the wait. */
static uint32_t next_mark(const struct cfs_s3_tier *t, uint32_t mark, enum cfs_pack_result result)
{
	const uint32_t next_s = (uint32_t)(tier_elapsed_ms(t) / 1000 + 1) & CFS_MISREAD_SINCE_S;

	if (result == CFS_PACK_OK)
		return 0;
	if (result == CFS_PACK_BAD_COPIES && !(mark & CFS_MISREAD_CORRUPT))
		return next_s | CFS_MISREAD_CORRUPT;
	return mark ? mark : next_s;
}

static void update_mark(struct cfs_s3_tier *t, struct batch *marked, struct cfs_tier_object *o,
			enum cfs_pack_result result)
{
	const uint32_t mark = next_mark(t, o->misread, result);

	if (mark == o->misread)
		return;
	if (mark != marked->value)
		submit(t, marked);
	marked->value = o->misread = mark;
	add(t, marked, &o->oid);
}

static bool has_lasted(const struct cfs_s3_tier *t, uint32_t mark, enum cfs_pack_result result)
{
	const uint32_t wait_s = result == CFS_PACK_BAD_COPIES ? CORRUPT_S : UNREACHABLE_S;

	return mark && tier_elapsed_ms(t) / 1000 >= (mark & CFS_MISREAD_SINCE_S) + wait_s;
}

/* A flush that fails anyway does not wait ten minutes for each further blob of a down target. */
static bool is_futile(const struct cfs_s3_tier *t, enum cfs_pack_result result)
{
	return t->p.policy.mode != CFS_S3_CACHE && result != CFS_PACK_BAD_COPIES &&
	       t->term.flush_ticket <= t->term.omitted_ticket;
}

/* In `cache` mode a flush waits for a point, which covers the object wherever it is queued. */
static bool is_awaited(const struct cfs_s3_tier *t, const struct cfs_tier_object *o)
{
	return o->ticket <
	       (t->p.policy.mode == CFS_S3_CACHE ? tier_state(t)->hold : t->term.flush_ticket);
}

void cfs_tier_review_unreadable(struct cfs_s3_tier *t, const struct cfs_pack *pack)
{
	const bool makes_points = t->p.policy.mode == CFS_S3_CACHE;
	struct batch marked = { .action = CFS_TIER_MISREAD };
	struct batch requeued = { .action = CFS_TIER_TOUCH }, omitted = { .action = CFS_TIER_OMIT };

	for (const struct cfs_pack_item *item = pack->items; item < pack->items + pack->count;
	     item++) {
		struct cfs_tier_object o;

		if ((item->result == CFS_PACK_OK && (item->object.blob || !item->object.misread)) ||
		    cfs_meta_tier_object(t->meta, &item->object.oid, &o) ||
		    o.residence != CFS_LOCAL)
			continue;
		update_mark(t, &marked, &o, item->result);
		if (item->result == CFS_PACK_OK)
			continue;
		t->term.unreadable_ns = tier_now(t);
		t->counters.unreadable_objects++;
		if (!is_awaited(t, &o)) {
			add(t, &requeued, &o.oid);
		} else if (has_lasted(t, o.misread, item->result) || is_futile(t, item->result)) {
			t->term.omitted_ticket = tier_state(t)->next_ticket;
			add(t, makes_points ? &omitted : &requeued, &o.oid);
		} else if (item->result != CFS_PACK_BAD_COPIES || !o.misread) {
			t->term.point_blocked = true;
		}
	}
	submit(t, &marked);
	submit(t, &requeued);
	submit(t, &omitted);
}
