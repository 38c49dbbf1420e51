// SPDX-License-Identifier: MIT
/* recovery.c - the state of each group, and what is worked on next; see recovery.h. */
#include "server/recovery/recovery_i.h"

#include "base/hash.h"
#include "server/meta/generation.h"
#include "server/leader/shard.h"
#include "server/store/codec.h"

#include <stdlib.h>
#include <string.h>

#define TICK_NS (500 * CFS_NSEC_PER_MSEC)
#define DAY_NS (86400 * CFS_NSEC_PER_SEC)
/* A client of an earlier release may complete a write by an outdated map this late, in leases. */
#define LATE_WRITE_LEASES 12u
/* Sweeps for garbage look at no more than 1,000 objects a second on average. */
#define GARBAGE_PAUSE_NS (10 * CFS_NSEC_PER_SEC)
#define GARBAGE_NS_PER_OBJECT CFS_NSEC_PER_MSEC
#define STRAYS_PAUSE_NS (2 * CFS_NSEC_PER_SEC)
#define STRAYS_NS_PER_OBJECT 20000u
#define BLOCKED_NS (30 * CFS_NSEC_PER_SEC) /* a full target is reported for this long */

/* ---- shards ---- */

uint64_t cfs_recovery_live_objects(const struct cfs_recovery *r)
{
	const struct cfs_shard_view *view = cfs_directory_view(r->p.directory);
	uint64_t objects = cfs_meta_objects_live(r->meta);

	for (uint32_t i = 1; i < view->table.n_shards; i++)
		objects += view->status[i].load.objects;
	return objects;
}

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

void cfs_recovery_answer(const struct cfs_recovery *r, struct cfs_inquiry *inquiry)
{
	for (unsigned i = 0; i < inquiry->count; i++)
		if (!cfs_oid_shard(&inquiry->questions[i].oid))
			inquiry->answers[i] =
				cfs_owner_answer(r->meta, r->p.tier, &inquiry->questions[i]);
}

/* ---- groups ---- */

uint32_t cfs_recovery_next_group(const struct cfs_map *map, uint32_t pg)
{
	while (pg < CFS_PG_END && cfs_pg_index(pg) >= map->pools[cfs_pg_pool(pg)].n_pgs)
		pg = cfs_pg_make(cfs_pg_pool(pg) + 1, 0);
	return pg;
}

static uint64_t signature(const struct cfs_map *map, const struct cfs_placement *group)
{
	uint64_t hash = group->width * 2 + group->dirty;

	for (uint32_t i = 0; i < group->n_holders; i++) {
		const struct cfs_holder *holder = &group->holders[i];

		hash = cfs_hash_u64(
			hash ^ ((uint64_t)holder->target << 32 | holder->slot << 1 | holder->up));
		hash = cfs_hash_u64(hash ^ map->targets[holder->index].incarnation);
	}
	return hash;
}

static void forget_findings(struct cfs_recovery *r, struct group *g)
{
	r->damage_version += g->damaged != NULL;
	free(g->damaged);
	g->damaged = NULL;
	g->found = (struct findings){ 0 };
}

static void outdate(struct cfs_recovery *r, uint32_t pg, const struct cfs_placement *group)
{
	struct group *g = group_of(r, pg);

	g->version = ++r->versions;
	g->sweeping = g->swept = g->unverified = g->verified = false;
	g->retry_ns = 0;
	g->uncounted = group->dirty || g->suspect || g->found.gaps || g->found.partial ||
		       cfs_map_group_up(r->map, pg) < group->width;
	if (!g->uncounted)
		forget_findings(r, g);
	if (g->uncounted || g->rechecks)
		cfs_recovery_activate(r, pg);
}

static uint64_t late_write_ns(const struct cfs_recovery *r)
{
	return (uint64_t)LATE_WRITE_LEASES * r->p.lease_ms * CFS_NSEC_PER_MSEC;
}

static void follow_map(struct cfs_recovery *r)
{
	const uint64_t now = recovery_now(r);

	for_each_group(pg, r->map)
	{
		struct group *g = group_of(r, pg);
		struct cfs_placement group;

		CFS_ASSERT(cfs_map_locate(r->map, pg, &group));
		if (g->signature == signature(r->map, &group))
			continue;
		g->rechecks |= g->verified;
		if (g->verified)
			g->recheck_ns = now + late_write_ns(r);
		else if (!g->recheck_ns)
			g->recheck_ns = now + DAY_NS / 24 + cfs_hash_u64(now + pg) % DAY_NS;
		g->exposed = group.dirty && !(g->was_whole && cfs_group_only_moves(&group));
		g->was_whole = !group.dirty;
		g->signature = signature(r->map, &group);
		g->epoch = r->map->epoch;
		g->changed_ns = now;
		outdate(r, pg, &group);
	}
	cfs_recovery_kick(r);
}

void cfs_recovery_note_strays(struct cfs_recovery *r, uint32_t target)
{
	for (uint32_t i = 0; i < r->n_stray_targets; i++)
		if (r->stray_targets[i] == target)
			return;
	if (r->n_stray_targets < CFS_MAP_TARGETS_MAX)
		r->stray_targets[r->n_stray_targets++] = target;
}

/* One map may both clean a group and move it again, so its dirty mark does not tell. */
static bool has_ended(const struct cfs_move *move, const struct cfs_map *old,
		      const struct cfs_map *map)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(map, move->pg, &group));
	for (uint32_t i = 0; i < group.n_holders; i++)
		if (group.holders[i].target == old->targets[move->target].id &&
		    group.holders[i].slot == move->slot)
			return false;
	return true;
}

/* A target has strays once a move from it has ended, and may have missed a sweep while it was down. */
static void find_strays(struct cfs_recovery *r, const struct cfs_map *old,
			const struct cfs_map *map)
{
	for (const struct cfs_move *move = old->moves; move < old->moves + old->n_moves; move++)
		if (has_ended(move, old, map))
			cfs_recovery_note_strays(r, old->targets[move->target].id);
	for (const struct cfs_target *was = old->targets; was < old->targets + old->n_targets;
	     was++) {
		const struct cfs_target *t = was->up ? NULL : cfs_map_target(map, was->id);

		if (t && t->up && (was->state != CFS_TARGET_IN || r->held))
			cfs_recovery_note_strays(r, t->id);
	}
	for (uint32_t i = 0; r->held && i < map->n_targets; i++)
		if (!cfs_map_target(old, map->targets[i].id))
			cfs_recovery_note_strays(r, map->targets[i].id);
}

void cfs_recovery_set_map(struct cfs_recovery *r, struct cfs_map *map)
{
	if (!r->meta)
		return;
	find_strays(r, r->map, map);
	cfs_map_put(r->map);
	r->map = cfs_map_get(map);
	follow_map(r);
}

bool cfs_recovery_take_found(struct cfs_recovery *r, struct cfs_found_holder *ret)
{
	if (!r->n_found)
		return false;
	*ret = r->found[--r->n_found];
	return true;
}

void cfs_recovery_suspect(struct cfs_recovery *r, uint32_t target, uint64_t groups)
{
	if (!r->meta || !groups)
		return;
	for_each_group(pg, r->map)
	{
		struct cfs_placement group;

		if (!(groups >> pg % 64 & 1) || !cfs_map_locate(r->map, pg, &group))
			continue;
		for (uint32_t i = 0; i < group.n_holders; i++)
			if (group.holders[i].target == target) {
				group_of(r, pg)->suspect = true;
				outdate(r, pg, &group);
			}
	}
	cfs_recovery_kick(r);
}

const uint32_t *cfs_recovery_active(const struct cfs_recovery *r, uint32_t *ret_count)
{
	*ret_count = r->n_active;
	return r->active;
}

enum cfs_group_verdict cfs_recovery_verdict(const struct cfs_recovery *r,
					    const struct cfs_map *next, uint32_t pg)
{
	const struct group *g = group_of(r, pg);
	struct cfs_placement group;

	if (!r->meta || !(g->verified || g->found.gaps) || g->uncounted ||
	    !cfs_map_locate(next, pg, &group) || signature(next, &group) != g->signature)
		return CFS_GROUP_AS_IT_IS;
	if (group.dirty)
		return g->verified ? CFS_GROUP_IS_CLEAN : CFS_GROUP_AS_IT_IS;
	/* What this leader is about to repair need not be recorded. */
	return g->found.counts.lost || g->found.counts.missing ? CFS_GROUP_IS_DIRTY :
								 CFS_GROUP_AS_IT_IS;
}

bool cfs_recovery_is_intact(const struct cfs_recovery *r, uint32_t pg)
{
	const struct group *g = group_of(r, pg);

	return r->meta && !g->uncounted && !g->found.partial && !g->found.gaps &&
	       !g->found.counts.unreachable;
}

/* ---- scheduling ---- */

/*
 * An uncommitted object might be only on previous holders that are down, and a clean group forgets
 * them. A current client writes it again once it has the new map, so they only get some time. An
 * earlier client may commit it at any time, so they stay holders for as long as there is one.
 */
static bool may_sweep(const struct cfs_recovery *r, const struct group *g,
		      const struct cfs_placement *group)
{
	uint32_t down_slots = 0, down;

	for (uint32_t i = 0; i < group->n_holders; i++) {
		if (!group->holders[i].up && i < group->width)
			return false;
		if (!group->holders[i].up)
			down_slots |= 1u << group->holders[i].slot;
	}
	down = (uint32_t)__builtin_popcount(down_slots);
	if (group->pool == CFS_POOL_REPLICATED &&
	    down >= cfs_map_write_quorum(r->map, group->pool) &&
	    cfs_shard_has_legacy_writer(r->shard))
		return false;
	return down <= group->width - group->data ||
	       recovery_now(r) > g->changed_ns + late_write_ns(r);
}

static void start_group_sweep(struct cfs_recovery *r)
{
	bool listed[CFS_MAP_TARGETS_MAX] = { false };
	uint32_t targets[CFS_MAP_TARGETS_MAX], count = 0;

	for_each_active(pg, r)
	{
		struct group *g = group_of(r, pg);
		struct cfs_placement group;

		if (!cfs_map_is_dirty(r->map, pg) || g->swept ||
		    g->uncounted || g->found.partial || g->found.counts.repairable ||
		    !cfs_map_locate(r->map, pg, &group) || !may_sweep(r, g, &group))
			continue;
		g->sweeping = true;
		for (const struct cfs_holder *h = group.holders;
		     h < group.holders + group.n_holders; h++)
			if (h->up && !listed[h->index]) {
				listed[h->index] = true;
				targets[count++] = h->target;
			}
	}
	if (count)
		cfs_sweep_start(r->group_sweep, targets, count, true);
}

static void postpone_garbage(struct cfs_recovery *r)
{
	r->garbage_ns = recovery_now(r) + GARBAGE_PAUSE_NS +
			cfs_recovery_live_objects(r) * GARBAGE_NS_PER_OBJECT;
}

static void start_garbage_sweep(struct cfs_recovery *r)
{
	const uint64_t now = recovery_now(r), ended = garbage_version(r);
	uint32_t targets[CFS_MAP_TARGETS_MAX], count = 0, kept = 0;

	if (r->held != cfs_meta_holds_deletion(r->meta)) {
		r->held = !r->held;
		r->garbage_ns = r->routine_ns = now;
	}
	if (now >= r->garbage_ns && (ended != r->sessions_ended || now >= r->routine_ns)) {
		r->sessions_ended = ended;
		r->routine_ns = now + DAY_NS;
		postpone_garbage(r);
		for (r->n_stray_targets = 0; r->n_stray_targets < r->map->n_targets;
		     r->n_stray_targets++)
			r->stray_targets[r->n_stray_targets] =
				r->map->targets[r->n_stray_targets].id;
	} else if (now < r->strays_ns) {
		return;
	}
	for (uint32_t i = 0; i < r->n_stray_targets; i++) {
		const struct cfs_target *t = cfs_map_target(r->map, r->stray_targets[i]);

		if (t && t->up)
			targets[count++] = t->id;
		else if (t)
			r->stray_targets[kept++] = t->id;
	}
	r->n_stray_targets = kept;
	if (!count)
		return;
	r->strays_ns = now + STRAYS_PAUSE_NS + cfs_recovery_live_objects(r) * STRAYS_NS_PER_OBJECT;
	cfs_sweep_start(r->garbage_sweep, targets, count, false);
}

static void track_progress(struct cfs_recovery *r)
{
	struct cfs_census census;

	cfs_recovery_census(r, &census);
	if (!census.to_rebuild || !r->rebuilt) {
		r->rebuilt = 0;
		r->rebuild_started_ns = recovery_now(r);
	}
	if (census.counts.repairable)
		return;
	r->repaired = 0;
	r->started_ns = recovery_now(r);
}

static void step(struct cfs_task *task)
{
	struct cfs_recovery *r = cfs_container_of(task, struct cfs_recovery, task);

	if (!r->meta)
		return;
	cfs_task_run(task, TICK_NS, 0);
	if (!cfs_meta_objects_ready(r->meta))
		return;
	cfs_recovery_start_scans(r);
	if (recovery_now(r) < r->next_tick_ns)
		return;
	r->next_tick_ns = recovery_now(r) + TICK_NS / 2;
	cfs_recovery_prune(r);
	track_progress(r);
	if (!cfs_sweep_busy(r->group_sweep))
		start_group_sweep(r);
	if (!cfs_sweep_busy(r->garbage_sweep))
		start_garbage_sweep(r);
}

void cfs_recovery_kick(struct cfs_recovery *r)
{
	if (r->meta)
		cfs_task_run(&r->task, 0, 0);
}

/* ---- results ---- */

/* The group looks complete, but an object that lacks replicas may have been committed since. */
static bool awaits_sweep(const struct cfs_recovery *r, uint32_t pg)
{
	const struct group *g = group_of(r, pg);

	return g->exposed && !g->verified && !g->found.gaps && !g->found.partial &&
	       cfs_map_group_up(r->map, pg) == r->map->pools[cfs_pg_pool(pg)].width;
}

void cfs_recovery_census(const struct cfs_recovery *r, struct cfs_census *ret)
{
	const uint64_t now = recovery_now(r);

	*ret = (struct cfs_census){ .counting = !r->meta,
				    .uncounted = !r->meta,
				    .repaired = r->repaired,
				    .elapsed_ns = now - r->started_ns,
				    .rebuilt = r->rebuilt,
				    .rebuild_ns = now - r->rebuild_started_ns,
				    .damage_version = r->damage_version,
				    .blocked_target = r->blocked_target };
	if (!r->meta)
		return;
	ret->counts.checked = cfs_recovery_live_objects(r);
	for_each_active(pg, r)
	{
		const struct group *g = group_of(r, pg);

		ret->partial |= g->found.partial;
		ret->uncounted |= g->uncounted;
		ret->counting |= g->uncounted || awaits_sweep(r, pg);
		ret->dirty_groups += cfs_map_is_dirty(r->map, pg);
		ret->counts.degraded += g->found.counts.degraded;
		ret->counts.unreachable += g->found.counts.unreachable;
		ret->counts.lost += g->found.counts.lost;
		ret->counts.down += g->found.counts.down;
		ret->counts.missing += g->found.counts.missing;
		ret->counts.corrupt += g->found.counts.corrupt;
		ret->counts.repairable += g->found.counts.repairable;
		ret->to_rebuild += is_rebuild(g) ? g->found.counts.repairable : 0;
	}
	ret->blocked = ret->counts.repairable && r->blocked_ns && now < r->blocked_ns + BLOCKED_NS;
}

enum cfs_object_damage cfs_recovery_damage(const struct cfs_recovery *r, const struct cfs_oid *oid)
{
	const struct group *g = cfs_oid_pg(oid) < CFS_PG_END ? group_of(r, cfs_oid_pg(oid)) : NULL;

	if (!g || !g->damaged)
		return CFS_DAMAGE_NONE;
	for (unsigned i = 0; i < g->damaged->count; i++)
		if (cfs_oid_eq(&g->damaged->objects[i].oid, oid))
			return g->damaged->objects[i].damage;
	if (g->damaged->count < CFS_DAMAGED_PER_GROUP)
		return CFS_DAMAGE_NONE;
	if (g->found.counts.lost == g->found.counts.checked)
		return CFS_DAMAGE_LOST;
	return g->found.counts.unreachable == g->found.counts.checked ? CFS_DAMAGE_UNREACHABLE :
									CFS_DAMAGE_NONE;
}

unsigned cfs_recovery_list_damage(const struct cfs_recovery *r, uint32_t shard,
				  struct cfs_damaged_object *ret, unsigned max)
{
	unsigned count = 0;

	for_each_active(pg, r)
	{
		const struct damaged *damaged = group_of(r, pg)->damaged;
		const struct cfs_oid group = cfs_whole_group(pg);
		const enum cfs_object_damage whole = cfs_recovery_damage(r, &group);

		if (whole && count < max)
			ret[count++] =
				(struct cfs_damaged_object){ .oid = group,
							     .damage = cfs_cpu_to_le32(whole) };
		for (unsigned i = 0; !whole && damaged && i < damaged->count && count < max; i++)
			if (cfs_oid_shard(&damaged->objects[i].oid) == shard)
				ret[count++] = (struct cfs_damaged_object){
					.oid = damaged->objects[i].oid,
					.damage = cfs_cpu_to_le32(damaged->objects[i].damage)
				};
	}
	return count;
}

uint64_t cfs_recovery_garbage_deleted(const struct cfs_recovery *r)
{
	return r->garbage_deleted;
}

bool cfs_recovery_garbage_pending(const struct cfs_recovery *r)
{
	return r->meta &&
	       (cfs_sweep_busy(r->garbage_sweep) || garbage_version(r) != r->sessions_ended);
}

/* ---- life cycle ---- */

void cfs_recovery_lead(struct cfs_recovery *r, struct cfs_meta *meta, const struct cfs_shard *shard,
		       struct cfs_map *map)
{
	CFS_ASSERT(!r->meta);
	r->meta = meta;
	r->shard = shard;
	r->map = cfs_map_get(map);
	r->term++;
	r->sessions_ended = r->repaired = r->blocked_ns = r->n_stray_targets = r->n_found = 0;
	r->held = r->rebuilding = false;
	r->rebuilt = r->n_active = r->routine_pg = 0;
	r->started_ns = r->rebuild_started_ns = recovery_now(r);
	postpone_garbage(r);
	r->routine_ns = r->garbage_ns;
	follow_map(r);
}

void cfs_recovery_resign(struct cfs_recovery *r)
{
	if (!r || !r->meta)
		return;
	for_each_group(pg, r->map)
	{
		struct group *g = group_of(r, pg);

		forget_findings(r, g);
		*g = (struct group){ .scanning = g->scanning };
	}
	r->n_active = 0;
	r->meta = NULL;
	cfs_map_put(r->map);
	r->map = NULL;
}

struct cfs_recovery *cfs_recovery_new(const struct cfs_recovery_params *p)
{
	struct cfs_recovery *r = calloc(1, sizeof(*r));
	bool ok;

	if (!r)
		return NULL;
	r->p = *p;
	cfs_task_init(&r->task, p->tasks, p->clock, step);
	r->group_sweep = cfs_sweep_new(r);
	r->garbage_sweep = cfs_sweep_new(r);
	r->active = calloc(CFS_PG_END, sizeof(*r->active));
	ok = r->group_sweep && r->garbage_sweep && r->active;
	for (unsigned i = 0; i < CFS_POOLS; i++) {
		r->groups[i] = calloc(CFS_MAP_PGS_MAX, sizeof(struct group));
		ok = ok && r->groups[i];
	}
	if (ok)
		return r;
	cfs_recovery_free(r);
	return NULL;
}

void cfs_recovery_free(struct cfs_recovery *r)
{
	if (!r)
		return;
	cfs_recovery_resign(r);
	cfs_task_close(&r->task);
	cfs_sweep_free(r->group_sweep);
	cfs_sweep_free(r->garbage_sweep);
	for (unsigned i = 0; i < SCANS_MAX; i++)
		cfs_scan_free(r->scans[i]);
	for (unsigned i = 0; i < CFS_POOLS; i++)
		free(r->groups[i]);
	free(r->active);
	free(r);
}
