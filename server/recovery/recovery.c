// SPDX-License-Identifier: MIT
/* recovery.c - the state of each group, and what is worked on next; see recovery.h. */
#include "server/recovery/recovery_i.h"

#include "base/hash.h"
#include "server/meta/generation.h"
#include "server/meta/elapsed.h"
#include "server/leader/shard.h"
#include "server/meta/history.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define TICK_NS (500 * CFS_NSEC_PER_MSEC)
/* A client may complete a write by an outdated map this late, in leases. */
#define LATE_WRITE_LEASES 12u
#define ROUTINE_DELAY_NS (120 * CFS_NSEC_PER_SEC) /* a new leader has more urgent work */
/* A target rereads a corrupt replica several times in this period. */
#define REREAD_NS (10 * CFS_NSEC_PER_SEC)
#define WHOLE_GROUP_MIN 64u /* damaged objects, for a group to count as damaged as a whole */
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

uint64_t cfs_recovery_shared_ns(const struct cfs_recovery *r)
{
	const uint64_t elapsed_ns = cfs_meta_elapsed_ns(r->meta);

	return elapsed_ns ? elapsed_ns : cfs_meta_time_ns(r->meta);
}

/* ---- groups ---- */

uint32_t cfs_recovery_next_group(const struct cfs_map *map, uint32_t pg)
{
	const bool known = cfs_map_has_group(map, pg);
	uint32_t row = known ? cfs_map_row(map, pg) + 1 : 0;

	for (enum cfs_pool_id pool = known ? cfs_pg_pool(pg) : 0; pool < CFS_POOLS; pool++, row = 0)
		if (row < map->pools[pool].n_pgs)
			return cfs_map_pg(map, pool, row);
	return CFS_PG_END;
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
	r->damage_version += g->damaged.count != 0;
	r->n_damaged -= g->damaged.count;
	cfs_damaged_clear(&g->damaged);
	g->found = (struct findings){ 0 };
}

static void outdate(struct cfs_recovery *r, uint32_t pg, const struct cfs_placement *group)
{
	struct group *g = group_of(r, pg);

	g->version = ++r->versions;
	g->sweeping = g->swept = g->unverified = g->verified = false;
	g->compares = g->differs = false;
	g->retry_ns = 0;
	g->pending_keepers = 0;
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

bool cfs_recovery_awaits_writers(const struct cfs_recovery *r, const struct group *g)
{
	return recovery_now(r) <= g->changed_ns + late_write_ns(r);
}

/* Each group has its times of day for the routine scan, whichever server leads. */
uint64_t cfs_recovery_until_routine_ns(const struct cfs_recovery *r, uint32_t pg)
{
	const uint64_t past_ns =
		(cfs_recovery_shared_ns(r) + cfs_hash_u64(pg) % ROUTINE_NS) % ROUTINE_NS;

	return cfs_max(ROUTINE_NS - past_ns, ROUTINE_DELAY_NS);
}

static void follow_group(struct cfs_recovery *r, const struct cfs_map *old, uint32_t pg)
{
	const uint64_t now = recovery_now(r);
	struct group *g = group_of(r, pg);
	struct cfs_placement group;

	if (!cfs_map_locate(r->map, pg, &group) || g->signature == signature(r->map, &group))
		return;
	cfs_witness_follow(r, r->inherited ? r->inherited : old, pg, &group);
	g->down = 0;
	for (uint32_t i = 0; i < group.n_holders; i++)
		g->down += !group.holders[i].up;
	g->has_strays = false;
	g->rechecks |= g->verified;
	g->recheck_lists |= g->verified && !g->presumed;
	if (g->verified)
		g->recheck_ns = now + late_write_ns(r);
	else if (!g->recheck_ns)
		g->recheck_ns = now + cfs_recovery_until_routine_ns(r, pg);
	g->exposed = group.dirty && !(g->was_whole && cfs_group_only_moves(&group));
	g->was_whole = !group.dirty;
	g->signature = signature(r->map, &group);
	g->epoch = r->map->epoch;
	g->changed_ns = now;
	outdate(r, pg, &group);
}

/* @same: for each target, whether the old map has it alike at this index. */
static void follow_pool(struct cfs_recovery *r, const struct cfs_map *old_map, enum cfs_pool_id id,
			const bool *same)
{
	const struct cfs_map_pool *pool = &r->map->pools[id], *old = &old_map->pools[id];
	const uint32_t kept =
		old->split == pool->split && old->width == pool->width ? old->n_pgs : 0;

	for (uint32_t row = 0; row < pool->n_pgs; row++) {
		bool alike = row < kept && old->dirty[row] == pool->dirty[row];

		for (uint32_t i = row * pool->width; alike && i < (row + 1) * pool->width; i++)
			alike = old->rows[i] == pool->rows[i] && same[pool->rows[i]];
		if (!alike)
			follow_group(r, old_map, cfs_map_pg(r->map, id, row));
	}
}

/* A signature is too costly for every group of a large map, so the tables are compared first. */
static void follow_map(struct cfs_recovery *r, const struct cfs_map *old)
{
	const struct cfs_map *map = r->map;
	bool same[CFS_MAP_TARGETS_MAX] = { false };

	for (uint32_t i = 0; i < cfs_min(old->n_targets, map->n_targets); i++)
		same[i] = old->targets[i].id == map->targets[i].id &&
			  old->targets[i].up == map->targets[i].up &&
			  old->targets[i].incarnation == map->targets[i].incarnation;
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++)
		follow_pool(r, old, id, same);
	for (uint32_t i = 0; i < old->n_moves; i++)
		follow_group(r, old, old->moves[i].pg);
	for (uint32_t i = 0; i < map->n_moves; i++)
		follow_group(r, old, map->moves[i].pg);
	cfs_recovery_kick(r);
}

static int make_tables(struct cfs_recovery *r, const struct cfs_map *map)
{
	uint32_t total = 0, *active;

	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		const struct cfs_map_pool *pool = &map->pools[id];

		total += pool->n_pgs;
		for (uint32_t row = 0; row < pool->n_pgs; row += cfs_pool_names(pool)) {
			struct group **table =
				&r->groups[id][cfs_map_pg(map, id, row) >> CFS_PG_PART_SHIFT];

			if (!*table)
				*table = calloc(id ? CFS_MAP_EC_PGS_MAX : CFS_MAP_PGS_MAX,
						sizeof(**table));
			if (!*table)
				return -ENOMEM;
		}
	}
	active = reallocarray(r->active, total + 1, sizeof(*active));
	if (active)
		r->active = active;
	return active ? 0 : -ENOMEM;
}

static void reset_group(struct cfs_recovery *r, struct group *g)
{
	forget_findings(r, g);
	*g = (struct group){ .scanning = g->scanning };
}

/* The parts take over what is suspected of a group. The work on that ends, and they are counted. */
static void follow_split(struct cfs_recovery *r, const struct cfs_map *old, enum cfs_pool_id id)
{
	const uint32_t n_old = old->pools[id].n_pgs;
	uint32_t kept = 0;

	if (!n_old || old->pools[id].split == r->map->pools[id].split)
		return;
	for (uint32_t row = 0; row < r->map->pools[id].n_pgs; row++) {
		const struct group *whole = group_of(r, cfs_map_pg(old, id, row % n_old));
		struct group *part = group_of(r, cfs_map_pg(r->map, id, row));

		part->suspect = whole->suspect || whole->found.gaps || whole->found.partial;
		part->verified = whole->verified;
		part->was_whole = whole->was_whole || (!whole->exposed && whole->signature);
		part->presumed = whole->presumed;
		part->rechecks = whole->rechecks;
		part->recheck_lists = whole->recheck_lists;
		part->recheck_ns = whole->recheck_ns;
	}
	for (uint32_t row = 0; row < n_old; row++)
		reset_group(r, group_of(r, cfs_map_pg(old, id, row)));
	for_each_active(pg, r)
	{
		if (cfs_pg_pool(pg) != id)
			r->active[kept++] = pg;
	}
	r->n_active = kept;
	cfs_recovery_forget_urgent(r);
}

/* A target that is put back in use is no longer abandoned. */
static void prune_abandoned(struct target_set *set, const struct cfs_map *map)
{
	for (uint32_t i = set->count; i-- > 0;) {
		const struct cfs_target *t = cfs_map_target(map, set->ids[i]);

		if (!t || t->state < CFS_TARGET_REMOVED)
			set->ids[i] = set->ids[--set->count];
	}
}

static void note_write_quorum(struct cfs_recovery *r, const struct cfs_map *map)
{
	const uint32_t quorum = cfs_map_write_quorum(map, CFS_POOL_REPLICATED);

	if (!r->least_write_quorum || quorum < r->least_write_quorum)
		r->least_write_quorum = quorum;
}

int cfs_recovery_set_map(struct cfs_recovery *r, struct cfs_map *map)
{
	struct cfs_map *old = r->map;

	note_write_quorum(r, map);
	if (!r->meta)
		return 0;
	if (make_tables(r, map)) {
		cfs_recovery_resign(r);
		return -ENOMEM;
	}
	cfs_garbage_follow_map(r, map);
	prune_abandoned(&r->abandoned, map);
	r->map = cfs_map_get(map);
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++)
		follow_split(r, old, id);
	follow_map(r, old);
	cfs_map_put(old);
	return 0;
}

bool cfs_recovery_take_found(struct cfs_recovery *r, struct cfs_found_holder *ret)
{
	if (!r->n_found)
		return false;
	*ret = r->found[--r->n_found];
	return true;
}

static void suspect(struct cfs_recovery *r, uint32_t pg, uint64_t groups)
{
	struct cfs_placement group;

	if (groups >> pg % 64 & 1 && cfs_map_locate(r->map, pg, &group)) {
		group_of(r, pg)->suspect = true;
		outdate(r, pg, &group);
	}
}

void cfs_recovery_suspect(struct cfs_recovery *r, uint32_t target, uint64_t groups)
{
	const struct cfs_map *map = r->map;
	const struct cfs_target *t = r->meta && groups ? cfs_map_target(map, target) : NULL;

	if (!t)
		return;
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		const struct cfs_map_pool *pool = &map->pools[id];

		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			if (pool->rows[i] == t - map->targets)
				suspect(r, cfs_map_pg(map, id, i / pool->width), groups);
	}
	for (const struct cfs_move *move = map->moves; move < map->moves + map->n_moves; move++)
		if (move->target == t - map->targets)
			suspect(r, move->pg, groups);
	cfs_recovery_kick(r);
}

const uint32_t *cfs_recovery_active(const struct cfs_recovery *r, uint32_t *ret_count)
{
	*ret_count = r->n_active;
	return r->active;
}

static bool has_damage(const struct group *g)
{
	return g->found.counts.lost || g->found.counts.unreachable || g->pending_keepers;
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
		return g->verified && !has_damage(g) ? CFS_GROUP_IS_CLEAN : CFS_GROUP_AS_IT_IS;
	/* What this leader is about to repair need not be recorded. */
	return g->found.counts.lost || g->found.counts.missing ? CFS_GROUP_IS_DIRTY :
								 CFS_GROUP_AS_IT_IS;
}

bool cfs_recovery_is_intact(const struct cfs_recovery *r, uint32_t pg)
{
	const struct group *g = r->meta ? group_of(r, pg) : NULL;

	return g && !g->uncounted && !g->found.partial && !g->found.open_gaps;
}

/* ---- groups with damaged objects ---- */

bool cfs_recovery_is_complete(const struct cfs_recovery *r, uint32_t pg)
{
	return r->meta && group_of(r, pg)->verified && has_damage(group_of(r, pg));
}

static bool has_been_reread(const struct cfs_recovery *r, uint32_t pg)
{
	return recovery_now(r) >= group_of(r, pg)->damaged_ns + REREAD_NS;
}

uint32_t cfs_recovery_released(const struct cfs_recovery *r, const struct cfs_map *next,
			       uint32_t pg)
{
	const struct group *g = group_of(r, pg);
	uint32_t keepers = g->found.keepers | g->pending_keepers, released = 0;
	struct cfs_placement group;

	if (!cfs_recovery_is_complete(r, pg) || !cfs_map_locate(next, pg, &group) ||
	    signature(next, &group) != g->signature)
		return 0;
	/* After a restore, a sweep would make them holders again, for the unlisted objects. */
	if (g->damaged.truncated && cfs_generation_of(next->epoch))
		keepers = UINT32_MAX;
	for (uint32_t i = group.width; i < group.n_holders; i++) {
		const bool abandoned = group.holders[i].up && has_been_reread(r, pg) &&
				       target_set_has(&r->abandoned, group.holders[i].target);

		if (abandoned || !(keepers >> i & 1))
			released |= 1u << i;
	}
	return released;
}

bool cfs_recovery_keeps_damage(const struct cfs_recovery *r, const struct cfs_move *move)
{
	return cfs_recovery_is_complete(r, move->pg) && r->map->targets[move->target].up &&
	       has_been_reread(r, move->pg);
}

void cfs_recovery_abandon(struct cfs_recovery *r, uint32_t target)
{
	target_set_add(&r->abandoned, target);
}

bool cfs_recovery_awaits(const struct cfs_recovery *r, uint32_t target)
{
	for_each_active(pg, r)
	{
		struct cfs_placement group;

		if (!group_of(r, pg)->found.counts.unreachable ||
		    !cfs_map_locate(r->map, pg, &group))
			continue;
		for (uint32_t i = 0; i < group.n_holders; i++)
			if (group.holders[i].target == target)
				return true;
	}
	return false;
}

bool cfs_recovery_margin(const struct cfs_recovery *r, uint32_t pg, uint32_t *ret_margin)
{
	const struct group *g = r->meta ? group_of(r, pg) : NULL;

	if (!g || g->uncounted || g->found.partial)
		return false;
	*ret_margin = g->found.counts.repairable ? g->found.margin : UINT32_MAX;
	return true;
}

bool cfs_recovery_is_exposed(const struct cfs_recovery *r, uint32_t pg)
{
	return !r->meta || group_of(r, pg)->exposed;
}

uint32_t cfs_recovery_needed(const struct cfs_recovery *r, uint32_t pg)
{
	return group_of(r, pg)->found.needed;
}

/* ---- scheduling ---- */

/*
 * An uncommitted object might be only on previous holders that are down, and a clean group forgets
 * them. A client writes it again once it has the new map, so they only get some time.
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
	return down <= group->width - group->data || !cfs_recovery_awaits_writers(r, g);
}

static void start_group_sweep(struct cfs_recovery *r)
{
	bool listed[CFS_MAP_TARGETS_MAX] = { false };
	uint32_t targets[CFS_MAP_TARGETS_MAX], count = 0;

	for_each_active(pg, r)
	{
		struct group *g = group_of(r, pg);
		const bool due =
			!g->swept || (g->pending_keepers && recovery_now(r) >= g->resweep_ns);
		struct cfs_placement group;

		if (!cfs_map_is_dirty(r->map, pg) || !due || g->uncounted || g->compares ||
		    g->found.partial || g->found.counts.repairable ||
		    !cfs_map_locate(r->map, pg, &group) || !may_sweep(r, g, &group))
			continue;
		g->compares = cfs_witness_may_compare(r, pg);
		if (g->compares) {
			cfs_recovery_kick(r);
			continue;
		}
		g->sweeping = true;
		g->sweep_keepers = 0;
		for (const struct cfs_holder *h = group.holders;
		     h < group.holders + group.n_holders; h++)
			if (h->up && !listed[h->index]) {
				listed[h->index] = true;
				targets[count++] = h->target;
			}
	}
	if (count)
		cfs_sweep_start(r->group_sweep, targets, count, CFS_LIST_DIRTY);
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

	if (!r->meta) {
		cfs_recovery_free_idle_scans(r);
		return;
	}
	cfs_task_run(task, TICK_NS, 0);
	if (!cfs_meta_objects_ready(r->meta))
		return;
	cfs_recovery_start_scans(r);
	cfs_garbage_continue(r);
	if (recovery_now(r) < r->next_tick_ns)
		return;
	r->next_tick_ns = recovery_now(r) + TICK_NS / 2;
	cfs_recovery_prune(r);
	cfs_recovery_free_idle_scans(r);
	track_progress(r);
	if (!cfs_sweep_busy(r->group_sweep))
		start_group_sweep(r);
	cfs_garbage_schedule(r);
}

void cfs_recovery_kick(struct cfs_recovery *r)
{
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

bool cfs_recovery_is_blocked(const struct cfs_recovery *r)
{
	return r->blocked_ns && recovery_now(r) < r->blocked_ns + BLOCKED_NS;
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
	ret->blocked = ret->counts.repairable && cfs_recovery_is_blocked(r);
}

static enum cfs_object_damage damage_in(const struct group *g, const struct cfs_oid *oid)
{
	const struct damaged_object *object = cfs_damaged_find(&g->damaged, oid);

	if (object)
		return object->damage;
	if (g->damaged.count < WHOLE_GROUP_MIN)
		return CFS_DAMAGE_NONE;
	if (g->found.counts.lost == g->found.counts.checked)
		return CFS_DAMAGE_LOST;
	return g->found.counts.unreachable == g->found.counts.checked ? CFS_DAMAGE_UNREACHABLE :
									CFS_DAMAGE_NONE;
}

enum cfs_object_damage cfs_recovery_damage(const struct cfs_recovery *r, const struct cfs_oid *oid)
{
	const uint32_t pg = r->meta ? cfs_map_group(r->map, oid) : 0;

	return r->meta && cfs_map_has_group(r->map, pg) ? damage_in(group_of(r, pg), oid) :
							  CFS_DAMAGE_NONE;
}

unsigned cfs_recovery_list_damage(const struct cfs_recovery *r, uint32_t shard,
				  struct cfs_damaged_object *ret, unsigned max)
{
	unsigned count = 0;

	for_each_active(pg, r)
	{
		const struct damaged *damaged = &group_of(r, pg)->damaged;
		const struct cfs_oid group = cfs_whole_group(pg);
		const enum cfs_object_damage whole = damage_in(group_of(r, pg), &group);

		if (whole && count < max)
			ret[count++] =
				(struct cfs_damaged_object){ .oid = group,
							     .damage = cfs_cpu_to_le32(whole) };
		for (unsigned i = 0; !whole && i < damaged->count && count < max; i++)
			if (cfs_oid_shard(&damaged->objects[i].oid) == shard)
				ret[count++] = (struct cfs_damaged_object){
					.oid = damaged->objects[i].oid,
					.damage = cfs_cpu_to_le32(damaged->objects[i].damage)
				};
	}
	return count;
}

/* ---- life cycle ---- */

void cfs_recovery_elected(struct cfs_recovery *r, struct cfs_map *map)
{
	cfs_map_put(r->inherited);
	r->inherited = r->meta ? NULL : cfs_map_get(map);
}

int cfs_recovery_lead(struct cfs_recovery *r, struct cfs_meta *meta, const struct cfs_shard *shard,
		      struct cfs_map *map)
{
	static const struct cfs_map no_map;

	CFS_ASSERT(!r->meta);
	note_write_quorum(r, map);
	if (make_tables(r, map))
		return -ENOMEM;
	r->meta = meta;
	r->shard = shard;
	r->map = cfs_map_get(map);
	r->term++;
	r->repaired = r->blocked_ns = r->n_found = r->abandoned.count = 0;
	r->rebuilding = false;
	r->rebuilt = r->n_active = 0;
	cfs_recovery_forget_urgent(r);
	r->routine_pg = CFS_PG_END;
	r->started_ns = r->rebuild_started_ns = recovery_now(r);
	cfs_garbage_lead(r);
	follow_map(r, &no_map);
	cfs_recovery_elected(r, NULL);
	return 0;
}

void cfs_recovery_resign(struct cfs_recovery *r)
{
	if (!r || !r->meta)
		return;
	for_each_group(pg, r->map)
	{
		reset_group(r, group_of(r, pg));
	}
	r->n_active = 0;
	r->meta = NULL;
	cfs_map_put(r->map);
	r->map = NULL;
}

struct cfs_recovery *cfs_recovery_new(const struct cfs_recovery_params *p)
{
	struct cfs_recovery *r = calloc(1, sizeof(*r));

	if (!r)
		return NULL;
	r->p = *p;
	r->garbage_ns = recovery_now(r) + GARBAGE_PAUSE_NS;
	cfs_task_init(&r->task, p->tasks, p->clock, step);
	r->group_sweep = cfs_sweep_new(r);
	r->strays_sweep = cfs_sweep_new(r);
	r->vacated_sweep = cfs_sweep_new(r);
	if (r->group_sweep && r->strays_sweep && r->vacated_sweep)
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
	cfs_sweep_free(r->strays_sweep);
	cfs_sweep_free(r->vacated_sweep);
	for (unsigned i = 0; i < GARBAGE_LANES_MAX; i++)
		cfs_sweep_free(r->lanes[i]);
	for (unsigned i = 0; i < SCANS_MAX; i++)
		cfs_scan_free(r->scans[i]);
	for (unsigned i = 0; i < CFS_POOLS; i++)
		for (size_t part = 0; part < CFS_ARRAY_SIZE(r->groups[i]); part++)
			free(r->groups[i][part]);
	cfs_map_put(r->inherited);
	free(r->active);
	free(r);
}
