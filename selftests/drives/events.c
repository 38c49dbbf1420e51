// SPDX-License-Identifier: MIT
/* events.c - the requests and shortages that a seed puts between the fixed steps of a life. */
#include "selftests/drives/life.h"

#include "base/hash.h"

#define SHORTAGE_NS (3 * CFS_NSEC_PER_SEC)
#define SPARE_OBJECTS 72u /* for the fixed steps */
#define TURNS_MAX 12u

static void run_turns(struct life *l)
{
	for (uint32_t turns = life_pick(l, TURNS_MAX); turns; turns--)
		life_turn(l);
}

static void write_objects(struct life *l)
{
	if (l->n_objects + SPARE_OBJECTS < LIFE_OBJECTS)
		objects_create(l, 1 + life_pick(l, 6));
}

static void cancel_writes(struct life *l)
{
	write_objects(l);
	cfs_store_cancel_writes(l->st);
}

/* Most races are with the cleaner. */
static void await_cleaner(struct life *l)
{
	const uint64_t end_ns = cfs_clock_boot_ns(l->fault.clock) + CFS_NSEC_PER_SEC / 2;

	l->fault.activity = ACTIVITY_IDLE;
	while (l->st->cleaner.state == CFS_CL_IDLE && cfs_clock_boot_ns(l->fault.clock) < end_ns &&
	       life_turn(l))
		;
}

static void race(struct life *l)
{
	objects_delete_some(l);
	await_cleaner(l);
	run_turns(l);
	objects_read_some(l);
	write_objects(l);
	run_turns(l);
	objects_delete_some(l);
}

static void replace_tail(struct life *l)
{
	log_truncate(l);
	log_submit(l);
}

static void snapshot(struct life *l)
{
	log_snapshot(l, life_pick(l, 4), life_pick(l, 4));
}

static void install(struct life *l)
{
	log_install(l, l->attempted_index + 1 + life_pick(l, 16));
}

void events_end_shortage(struct life *l)
{
	cfs_timer_cancel(l->fault.clock, &l->shortage);
	if (l->sparse)
		cfs_sparse_others(l->sparse, 0);
	cfs_store_keep_room(l->st, 0);
	cfs_store_kick(l->st);
}

static void shortage_expired(struct cfs_timer *timer)
{
	events_end_shortage(cfs_container_of(timer, struct life, shortage));
}

/* Checkpoints claim all space, or other files do. Writes are refused, and the cleaner hurries. */
static void begin_shortage(struct life *l)
{
	l->was_short = true;
	l->shortage.fn = shortage_expired;
	cfs_timer_set(l->fault.clock, &l->shortage,
		      cfs_clock_boot_ns(l->fault.clock) + SHORTAGE_NS);
	if (l->sparse && life_pick(l, 2))
		cfs_sparse_others(l->sparse, UINT64_MAX);
	else
		cfs_store_keep_room(l->st, (uint64_t)l->st->n_segs * l->st->seg_bytes);
}

static void (*const events[])(struct life *l) = {
	write_objects, cancel_writes, objects_read_some, objects_write_again, race, log_submit,
	replace_tail,  install,	      snapshot,		 begin_shortage,
};

/* A seed omits a third of the kinds, so that the others meet more often. */
void events_run(struct life *l)
{
	for (uint32_t left = life_pick(l, 5); left; left--) {
		const uint32_t kind = life_pick(l, CFS_ARRAY_SIZE(events));

		if (cfs_hash_u64(l->seed * CFS_ARRAY_SIZE(events) + kind) % 3)
			events[kind](l);
		life_wait(l);
	}
}
