// SPDX-License-Identifier: MIT
/*
 * garbage.c - which targets are swept next.
 *
 * A *pass* sweeps all targets, in several lanes, and takes at most CYCLE_NS. Its progress is not
 * stored. Instead, the time that all leaders share points at each target once in a cycle, and a
 * pass starts there. An election loses the sweeps in progress, so the first ones of a pass get half
 * the time. The finished targets then stay ahead of the pointer, and none misses its turn.
 *
 * Targets that are known to have strays are swept besides.
 */
#include "server/recovery/recovery_i.h"

#include "base/hash.h"
#include "base/limit.h"
#include "server/meta/generation.h"

#define CYCLE_NS (5 * DAY_NS)
CFS_LIMIT(TARGETS_PER_LANE, 128u, 2); /* there are never more lanes than targets */
#define HURRIED_SWEEPS 3u /* of each lane; they gain the time of one and a half */
/* These count from the start of the last sweep, so a large cluster does not pause at all. */
#define PASS_PAUSE_MAX_NS (3600 * CFS_NSEC_PER_SEC)
#define PASS_NS_PER_OBJECT CFS_NSEC_PER_MSEC
#define STRAYS_PAUSE_NS (2 * CFS_NSEC_PER_SEC)
#define STRAYS_PAUSE_MAX_NS (60 * CFS_NSEC_PER_SEC)
#define STRAYS_NS_PER_OBJECT 20000u

/* ---- strays ---- */

void cfs_recovery_note_strays(struct cfs_recovery *r, uint32_t target)
{
	target_set_add(&r->strays, target);
}

void cfs_recovery_note_vacated(struct cfs_recovery *r, uint32_t target)
{
	target_set_add(r->map && r->map->large ? &r->vacated : &r->strays, target);
}

static bool has_up_target(const struct cfs_map *map, const struct target_set *set)
{
	for (uint32_t i = 0; i < set->count; i++) {
		const struct cfs_target *t = cfs_map_target(map, set->ids[i]);

		if (t && t->up)
			return true;
	}
	return false;
}

bool cfs_recovery_has_strays(const struct cfs_recovery *r)
{
	return r->meta && (cfs_sweep_busy(r->strays_sweep) || cfs_sweep_busy(r->vacated_sweep) ||
			   has_up_target(r->map, &r->strays) || has_up_target(r->map, &r->vacated));
}

/* One map may both clean a group and move it again, so its dirty mark does not tell. */
static bool has_ended(const struct cfs_move *move, const struct cfs_map *old,
		      const struct cfs_map *map)
{
	struct cfs_placement group;

	if (!cfs_map_locate(map, move->pg, &group))
		return true; /* It has been split, perhaps after its end. */
	for (uint32_t i = 0; i < group.n_holders; i++)
		if (group.holders[i].target == old->targets[move->target].id &&
		    group.holders[i].slot == move->slot)
			return false;
	return true;
}

/* A target has strays once a move from it has ended, and may have missed a sweep while it was down. */
void cfs_garbage_follow_map(struct cfs_recovery *r, const struct cfs_map *map)
{
	const struct cfs_map *old = r->map;

	for (const struct cfs_move *move = old->moves; move < old->moves + old->n_moves; move++)
		if (has_ended(move, old, map))
			cfs_recovery_note_vacated(r, old->targets[move->target].id);
	for (const struct cfs_target *was = old->targets; was < old->targets + old->n_targets;
	     was++) {
		const struct cfs_target *t = was->up ? NULL : cfs_map_target(map, was->id);

		if (t && t->up && was->state != CFS_TARGET_IN)
			cfs_recovery_note_vacated(r, t->id);
		if (t && t->up && (was->state != CFS_TARGET_IN || r->held))
			cfs_recovery_note_strays(r, t->id);
	}
	for (uint32_t i = 0; r->held && i < map->n_targets; i++)
		if (!cfs_map_target(old, map->targets[i].id))
			cfs_recovery_note_strays(r, map->targets[i].id);
}

/* Takes the targets that are up out of the set. False if there is none. */
static bool sweep_set(struct cfs_recovery *r, struct sweep *sweep, struct target_set *set,
		      enum cfs_list_filter filter)
{
	uint32_t targets[CFS_MAP_TARGETS_MAX], count = 0, kept = 0;

	for (uint32_t i = 0; i < set->count; i++) {
		const struct cfs_target *t = cfs_map_target(r->map, set->ids[i]);

		if (t && t->up)
			targets[count++] = t->id;
		else if (t)
			set->ids[kept++] = t->id;
	}
	set->count = kept;
	if (count)
		cfs_sweep_start(sweep, targets, count, filter);
	return count != 0;
}

/* A sweep of everything takes days in a large cluster, and rebalancing needs the space sooner. */
static void start_vacated_sweep(struct cfs_recovery *r)
{
	if (cfs_sweep_busy(r->vacated_sweep) ||
	    (recovery_now(r) >= r->vacated_ns &&
	     sweep_set(r, r->vacated_sweep, &r->vacated, CFS_LIST_STRAYS)))
		r->vacated_ns = recovery_now(r) + STRAYS_PAUSE_NS;
}

static void postpone_strays(struct cfs_recovery *r)
{
	const uint64_t pause_ns =
		STRAYS_PAUSE_NS + cfs_recovery_live_objects(r) * STRAYS_NS_PER_OBJECT;

	r->strays_ns = recovery_now(r) + cfs_min(pause_ns, STRAYS_PAUSE_MAX_NS);
}

static void start_strays_sweep(struct cfs_recovery *r)
{
	if (!cfs_sweep_busy(r->strays_sweep) && recovery_now(r) >= r->strays_ns &&
	    sweep_set(r, r->strays_sweep, &r->strays, CFS_LIST_ALL))
		postpone_strays(r);
}

/* ---- passes ---- */

/* Changes when a session ends, or when a shard can answer again or is removed. */
static uint64_t garbage_version(const struct cfs_recovery *r)
{
	const struct cfs_shard_view *view = cfs_directory_view(r->p.directory);
	uint64_t version = cfs_meta_sessions_ended(r->meta);

	for (uint32_t i = 1; i < view->table.n_shards; i++)
		version = cfs_hash_u64(version) + view->status[i].load.garbage +
			  view->status[i].term + view->table.shards[i].state +
			  cfs_hash_u64(view->table.shards[i].journals.n_unknown);
	return version;
}

static uint32_t count_lanes(const struct cfs_map *map)
{
	return cfs_min(1 + map->n_targets / TARGETS_PER_LANE, GARBAGE_LANES_MAX);
}

/* For how long the pointer stays at one target. */
static uint64_t turn_ns(const struct cfs_map *map)
{
	return CYCLE_NS / cfs_max(map->n_targets, 1u);
}

static bool is_passing(const struct cfs_recovery *r)
{
	for (unsigned i = 0; i < GARBAGE_LANES_MAX && r->lanes[i]; i++)
		if (cfs_sweep_busy(r->lanes[i]))
			return true;
	return r->unswept.count;
}

static void start_pass(struct cfs_recovery *r)
{
	const uint64_t pause_ns =
		GARBAGE_PAUSE_NS + cfs_recovery_live_objects(r) * PASS_NS_PER_OBJECT;
	const uint64_t pointer = cfs_recovery_shared_ns(r) % CYCLE_NS / turn_ns(r->map);
	const uint32_t count = r->map->n_targets;
	/* It repeats the targets that the lanes of an earlier leader may not have finished. */
	const uint64_t first = pointer + count - count_lanes(r->map);

	for (uint32_t i = 0; i < count; i++)
		r->unswept.ids[count - 1 - i] = r->map->targets[(first + i) % count].id;
	r->unswept.count = count;
	r->sessions_ended = garbage_version(r);
	r->garbage_ns = recovery_now(r) + cfs_min(pause_ns, PASS_PAUSE_MAX_NS);
	r->routine_ns = recovery_now(r) + DAY_NS;
	postpone_strays(r);
}

void cfs_garbage_continue(struct cfs_recovery *r)
{
	const uint32_t lanes = count_lanes(r->map);

	for (uint32_t i = 0; i < lanes && r->unswept.count; i++) {
		const bool hurries = r->unswept.count + HURRIED_SWEEPS * lanes > r->map->n_targets;

		if (!r->lanes[i])
			r->lanes[i] = cfs_sweep_new(r);
		if (!r->lanes[i])
			return;
		if (!cfs_sweep_busy(r->lanes[i]))
			cfs_sweep_start_timed(r->lanes[i], r->unswept.ids[--r->unswept.count],
					      lanes * turn_ns(r->map) / (hurries ? 2 : 1));
	}
}

void cfs_garbage_schedule(struct cfs_recovery *r)
{
	const uint64_t now = recovery_now(r);

	if (r->held != cfs_meta_holds_deletion(r->meta)) {
		r->held = !r->held;
		r->garbage_ns = r->routine_ns = now;
	}
	if (now >= r->garbage_ns && !is_passing(r) &&
	    (garbage_version(r) != r->sessions_ended || now >= r->routine_ns))
		start_pass(r);
	cfs_garbage_continue(r);
	start_strays_sweep(r);
	start_vacated_sweep(r);
}

/* The last leader's strays are not known, so a pass is due. Its pause does not begin again. */
void cfs_garbage_lead(struct cfs_recovery *r)
{
	r->sessions_ended = r->routine_ns = 0;
	r->strays.count = r->vacated.count = r->unswept.count = 0;
	r->held = false;
	r->garbage_ns = cfs_min(r->garbage_ns, recovery_now(r) + GARBAGE_PAUSE_NS);
	for (uint32_t i = 0; r->map->large && i < r->map->n_targets; i++)
		r->vacated.ids[r->vacated.count++] = r->map->targets[i].id;
}

uint64_t cfs_recovery_garbage_deleted(const struct cfs_recovery *r)
{
	return r->garbage_deleted;
}

/* Garbage that awaits its shard's confirmation is left to a later sweep of the strays. */
bool cfs_recovery_garbage_pending(const struct cfs_recovery *r)
{
	return r->meta &&
	       (is_passing(r) || cfs_sweep_busy(r->strays_sweep) ||
		has_up_target(r->map, &r->strays) || garbage_version(r) != r->sessions_ended);
}
