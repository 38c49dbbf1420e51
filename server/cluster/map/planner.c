// SPDX-License-Identifier: MIT
/* planner.c - see planner.h. */
#include "server/cluster/map/planner_i.h"

#include "base/hash.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

#define FIRST_PGS_PER_TARGET 64u
#define PGS_PER_TARGET_MIN 16u /* below that, a pool's groups double */
#define LASTING_MOVES 16u
#define STEP_CANDIDATES (1u << 20) /* targets that the evacuations of one step may consider */

uint32_t cfs_plan_nodes(const struct cfs_map *map)
{
	bool counted[CFS_MAP_NODES_MAX] = { false };
	uint32_t nodes = 0;

	for (uint32_t i = 0; i < map->n_targets; i++)
		if (is_wanted(&map->targets[i]) && !counted[map->targets[i].node]) {
			counted[map->targets[i].node] = true;
			nodes++;
		}
	return nodes;
}

static void order_by_rack(struct plan *p)
{
	const struct cfs_map *map = p->map;

	memset(p->rack_end, 0, sizeof(p->rack_end));
	for (uint32_t i = 0; i < map->n_targets; i++)
		p->rack_end[p->racks.of_node[map->targets[i].node]] += is_usable(&map->targets[i]);
	p->n_usable = 0;
	for (uint32_t rack = 0; rack < map->n_nodes; rack++) {
		const uint32_t count = p->rack_end[rack];

		p->rack_end[rack] = (uint16_t)p->n_usable;
		p->n_usable += count;
	}
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (is_usable(&map->targets[i]))
			p->by_rack[p->rack_end[p->racks.of_node[map->targets[i].node]]++] =
				(uint16_t)i;
}

static void survey(struct plan *p, enum cfs_pool_id id, uint32_t width)
{
	const struct cfs_map *map = p->map;
	double total = 0;

	p->id = id;
	p->pool = &p->map->pools[id];
	p->rack_limit = cfs_racks_limit(map, &p->racks, width);
	memset(p->load, 0, sizeof(p->load));
	for (uint32_t i = 0; i < p->pool->n_pgs * p->pool->width; i++)
		p->load[p->pool->rows[i]]++;
	for (uint32_t i = 0; i < map->n_targets; i++)
		total += is_wanted(&map->targets[i]) ? map->targets[i].weight : 0;
	for (uint32_t i = 0; i < map->n_targets; i++)
		p->share[i] = is_wanted(&map->targets[i]) && total ?
				      map->targets[i].weight / total * p->pool->n_pgs * width :
				      0;
}

/* The position in by_rack to try after @at, whose target fits like this. */
static uint32_t next_candidate(const struct plan *p, uint32_t at, enum fit how)
{
	return how == FIT_RACK_FULL ?
		       p->rack_end[p->racks.of_node[p->map->targets[p->by_rack[at]].node]] :
		       at + 1;
}

/*
 * The usable target that fits and is least loaded, or NONE. Noise of up to one slot varies the
 * partners of each target, so that many targets share its rebuild.
 */
static uint32_t choose(const struct plan *p, uint32_t index, const uint16_t *row, uint32_t filled,
		       uint32_t slot)
{
	double best_fill = INFINITY;
	uint32_t best = p->map->large ? cfs_plan_sample(p, index, row, filled, slot) : NONE;

	if (best != NONE || (p->map->large && !p->searches_left))
		return best;
	for (uint32_t at = 0; at < p->n_usable;) {
		const uint32_t i = p->by_rack[at];
		const struct cfs_target *t = &p->map->targets[i];
		const uint64_t key = (uint64_t)t->id << 32 | cfs_pg_make(p->id, index) << 4 | slot;
		const double fill =
			(p->load[i] + (double)(cfs_hash_u64(key) % 1024) / 1024) / t->weight;
		const enum fit how = fill < best_fill ? fit(p, row, filled, slot, i) : FIT_OK;

		if (fill < best_fill && how == FIT_OK && has_headroom(p, row, filled, slot, i)) {
			best_fill = fill;
			best = i;
		}
		at = next_candidate(p, at, how);
	}
	return best;
}

/* Fills the slots from @first on. False if one finds no target. */
static bool fill_row(struct plan *p, uint32_t index, uint16_t *row, uint32_t first, uint32_t width)
{
	for (uint32_t slot = first; slot < width; slot++) {
		const uint32_t target = choose(p, index, row, slot, slot);

		if (target == NONE)
			return false;
		row[slot] = (uint16_t)target;
		p->load[target]++;
	}
	return true;
}

/* Gives the pool new tables, with more groups or wider ones. Return: 0, -ENOSPC or -ENOMEM. */
static int extend(struct plan *p, uint32_t n_pgs, uint32_t width)
{
	struct cfs_map_pool *pool = p->pool;
	uint16_t *rows = calloc((size_t)n_pgs * width + 1, sizeof(*rows));
	bool *dirty = calloc(n_pgs + 1, sizeof(*dirty));
	int rc = rows && dirty ? 0 : -ENOMEM;

	for (uint32_t i = 0; i < n_pgs && !rc; i++) {
		const uint32_t kept = i < pool->n_pgs ? pool->width : 0;
		uint16_t *row = rows + (size_t)i * width;

		if (kept)
			memcpy(row, pool->rows + (size_t)i * kept, kept * sizeof(*row));
		dirty[i] = kept && (pool->dirty[i] || kept < width);
		rc = fill_row(p, i, row, kept, width) ? 0 : -ENOSPC;
	}
	if (rc) {
		free(rows);
		free(dirty);
		return rc;
	}
	free(pool->rows);
	free(pool->dirty);
	*pool = (struct cfs_map_pool){
		.n_pgs = n_pgs, .split = pool->split, .width = width, .rows = rows, .dirty = dirty
	};
	p->changed = true;
	return 0;
}

static uint32_t count_targets(const struct cfs_map *map, bool (*is)(const struct cfs_target *t))
{
	uint32_t count = 0;

	for (uint32_t i = 0; i < map->n_targets; i++)
		count += is(&map->targets[i]);
	return count;
}

/* The move of a group with lost data never ends, so a few moves hold nothing else up. */
static bool is_moving_data(const struct plan *p)
{
	return p->map->n_moves > (p->changed ? 0 : LASTING_MOVES);
}

/* New groups are empty, so they come only after the existing data has been spread. */
static int add_groups(struct plan *p)
{
	const uint32_t targets = count_targets(p->map, is_usable), n_pgs = p->pool->n_pgs;
	const uint32_t wanted = p->map->large ? CFS_PLAN_SLOTS * targets / p->pool->width :
						PGS_PER_TARGET_MIN * targets;
	int rc;

	if (n_pgs >= cfs_min(wanted, most_names(p->id)) || p->pool->split || is_moving_data(p) ||
	    targets < count_targets(p->map, is_wanted) || p->has_grown)
		return 0;
	rc = extend(p, cfs_min(2 * n_pgs, most_names(p->id)), p->pool->width);
	p->has_grown = !rc;
	return rc == -ENOSPC ? 0 : rc;
}

int cfs_plan_move(struct plan *p, uint32_t index, uint32_t slot, uint32_t to)
{
	const uint32_t from = p->pool->rows[index * p->pool->width + slot];
	const int rc = cfs_map_move(p->map, cfs_map_pg(p->map, p->id, index), slot, to);

	if (rc)
		return rc == -ENOSPC ? 0 : rc;
	if (p->space)
		p->space->headroom[to] -=
			cfs_min(p->space->headroom[to], p->space->slot_bytes[p->id]);
	p->load[from]--;
	p->load[to]++;
	p->changed = true;
	return 0;
}

static uint32_t holders_up(const struct cfs_placement *group)
{
	uint32_t up = 0;

	for (uint32_t i = 0; i < group->n_holders; i++)
		up += group->holders[i].up;
	return up;
}

/* A lost object keeps its group dirty and moving for good, which must not keep it in a crowded rack. */
static bool may_spread(const struct plan *p, uint32_t index)
{
	const uint32_t pg = cfs_map_pg(p->map, p->id, index);

	return is_all_up(p, index) &&
	       (!is_moving_data(p) ||
		cfs_map_first_move(p->map, pg) == cfs_map_first_move(p->map, pg + 1));
}

/* The slot has found no target. Records one that would have taken it with more free space. */
static void note_blocked(struct plan *p, const uint16_t *row, uint32_t slot)
{
	if (is_wanted(&p->map->targets[row[slot]]))
		return;
	for (uint32_t at = 0; at < p->n_usable && !p->space->blocked; at++) {
		if (fit(p, row, p->pool->width, slot, p->by_rack[at]) != FIT_OK)
			continue;
		p->space->blocked = true;
		p->space->blocked_target = p->map->targets[p->by_rack[at]].id;
	}
}

/* Moves the group's slots off unwanted targets, and out of crowded nodes and racks. */
static int evacuate(struct plan *p, uint32_t index)
{
	const uint32_t width = p->pool->width;
	const uint16_t *row = p->pool->rows + (size_t)index * width;
	/* Rebalancing never has so many, so it cannot delay the spread over racks. */
	const uint32_t spread_moves_max = p->balance_moves_max + BALANCE_MOVES_MAX;
	int rc = 0;

	for (uint32_t slot = 0; slot < width && p->evacuations_left && !rc; slot++) {
		const struct cfs_target *from = &p->map->targets[row[slot]];
		struct cfs_placement group;
		uint32_t to;

		if (is_wanted(from) &&
		    (fit(p, row, width, slot, row[slot]) == FIT_OK || !may_spread(p, index) ||
		     p->map->n_moves >= spread_moves_max))
			continue;
		if (p->map->n_moves == cfs_map_moves_max(p->map) && from->state != CFS_TARGET_LOST)
			continue;
		CFS_ASSERT(cfs_map_locate(p->map, cfs_map_pg(p->map, p->id, index), &group));
		if (holders_up(&group) < group.data && from->state != CFS_TARGET_LOST)
			continue; /* there is nothing to copy from */
		to = choose(p, index, row, width, slot);
		if (to == NONE && p->space && p->searches_left)
			p->searches_left--;
		if (to != NONE)
			rc = cfs_plan_move(p, index, slot, to);
		else if (p->space)
			note_blocked(p, row, slot);
		if (row[slot] == to) {
			p->evacuations_left--;
			p->incoming[to]++;
		}
	}
	return rc;
}

/* The fitting target that is furthest below its share, if a move there improves the balance. */
static uint32_t relief(const struct plan *p, const uint16_t *row, uint32_t slot)
{
	double best_fill = fill_losing(p, row[slot]);
	uint32_t best = NONE;

	for (uint32_t at = 0; at < p->n_usable;) {
		const uint32_t i = p->by_rack[at];
		const bool better = fill_gaining(p, i) < best_fill;
		const enum fit how = better ? fit(p, row, p->pool->width, slot, i) : FIT_OK;

		if (better && how == FIT_OK && has_headroom(p, row, p->pool->width, slot, i)) {
			best_fill = fill_gaining(p, i);
			best = i;
		}
		at = next_candidate(p, at, how);
	}
	return best;
}

/*
 * Moves one slot off @from. Older groups hold more data, so the search starts at a random one.
 * Return: 1; 0 if no move helps; -EAGAIN if it has to wait for a group; -ENOMEM.
 */
static int relieve(struct plan *p, uint32_t from)
{
	const uint32_t n_pgs = p->pool->n_pgs, width = p->pool->width;
	const uint64_t start =
		cfs_hash_u64((uint64_t)p->map->targets[from].id << 32 | p->load[from]);
	const uint32_t slots = n_pgs * width,
		       first = (uint32_t)(start % cfs_max(n_pgs, 1u)) * width;
	int rc = 0;

	for (uint32_t i = 0; i < slots; i++) {
		const uint32_t at = first + i < slots ? first + i : first + i - slots;
		uint32_t index, slot, to;

		if (p->pool->rows[at] != from)
			continue;
		index = at / width;
		slot = at % width;
		to = relief(p, p->pool->rows + (size_t)index * width, slot);
		if (to == NONE)
			continue;
		if (!is_settled(p, index)) {
			if (is_moving_data(p) || !is_all_up(p, index))
				rc = -EAGAIN;
			continue;
		}
		rc = cfs_plan_move(p, index, slot, to);
		return rc ? rc : 1;
	}
	return rc;
}

/* Always relieves the most overloaded target, so that no slot has to move twice. */
static int rebalance(struct plan *p)
{
	bool finished[CFS_MAP_TARGETS_MAX] = { false };
	double least = INFINITY;

	for (uint32_t i = 0; i < p->map->n_targets; i++) {
		if (is_wanted(&p->map->targets[i]) && !p->map->targets[i].weight)
			return 0; /* it has not reported since an upgrade */
		if (is_usable(&p->map->targets[i]))
			least = fmin(least, fill_gaining(p, i));
	}
	while (p->map->n_moves < BALANCE_MOVES_MAX) {
		uint32_t from = NONE;
		int rc;

		for (uint32_t i = 0; i < p->map->n_targets; i++)
			if (!finished[i] && is_usable(&p->map->targets[i]) &&
			    (from == NONE || fill_losing(p, i) > fill_losing(p, from)))
				from = i;
		if (from == NONE || fill_losing(p, from) <= least)
			break;
		rc = relieve(p, from);
		if (rc < 0)
			return rc == -EAGAIN ? 0 : rc;
		finished[from] = !rc;
	}
	return 0;
}

static int improve_pool(struct plan *p, enum cfs_pool_id id, bool balance)
{
	int rc = 0;

	survey(p, id, p->map->pools[id].width);
	if (p->map->large)
		cfs_plan_find_sources(p);
	for (uint32_t i = 0; i < p->pool->n_pgs && !rc; i++)
		rc = evacuate(p, i);
	if (!rc && p->map->large && p->evacuations_left)
		rc = cfs_plan_large_pool(p, balance);
	else if (!rc && balance && p->evacuations_left)
		rc = rebalance(p);
	return rc ? rc : add_groups(p);
}

static struct plan *plan_new(struct cfs_map *map)
{
	struct plan *p = calloc(1, sizeof(*p));

	if (p) {
		p->map = map;
		p->evacuations_left = map->large ? LARGE_STEP_MOVES :
						   STEP_CANDIDATES / cfs_max(map->n_targets, 1u);
		p->balances_left = LARGE_STEP_MOVES;
		p->searches_left = STEP_CANDIDATES / cfs_max(map->n_targets, 1u);
		p->balance_moves_max = BALANCE_MOVES_MAX;
		for (enum cfs_pool_id id = 0; id < CFS_POOLS && map->large; id++)
			p->balance_moves_max = cfs_max(p->balance_moves_max,
						       cfs_plan_outstanding_max(&map->pools[id]));
		cfs_plan_count_incoming(p);
		cfs_racks_find(map, &p->racks);
		order_by_rack(p);
	}
	return p;
}

int cfs_plan(struct cfs_map *map, bool balance)
{
	return cfs_plan_with(map, balance, 0, NULL);
}

int cfs_plan_with(struct cfs_map *map, bool balance, uint32_t split_slots,
		  struct cfs_plan_space *space)
{
	struct plan *p = plan_new(map);
	int rc = p ? 0 : -ENOMEM;

	if (p) {
		p->split_slots = split_slots;
		p->space = space;
	}
	for (enum cfs_pool_id id = 0; id < CFS_POOLS && !rc; id++)
		if (map->pools[id].n_pgs)
			rc = improve_pool(p, id, balance);
	if (!rc)
		rc = p->changed;
	free(p);
	cfs_map_summarize(map);
	return rc;
}

static int plan_pool(struct cfs_map *map, enum cfs_pool_id pool, uint32_t least_pgs)
{
	const struct cfs_code code = cfs_pool_code(pool);
	const uint32_t width =
		pool == CFS_POOL_REPLICATED ? cfs_map_replicas(map) : code.data + code.parity;
	const uint32_t n_pgs =
		cfs_min(FIRST_PGS_PER_TARGET * count_targets(map, is_usable) / code.data,
			most_names(pool) / (map->large ? 1 : 2));
	struct plan *p = plan_new(map);
	int rc;

	CFS_ASSERT(!map->pools[pool].n_pgs);
	if (!p)
		return -ENOMEM;
	survey(p, pool, width);
	rc = n_pgs ? extend(p, cfs_max(n_pgs, least_pgs), width) : -ENOSPC;
	free(p);
	cfs_map_summarize(map);
	return rc;
}

int cfs_plan_pool(struct cfs_map *map, enum cfs_pool_id pool)
{
	return plan_pool(map, pool, 0);
}

int cfs_plan_restored_pool(struct cfs_map *map, uint32_t n_pgs)
{
	return plan_pool(map, CFS_POOL_REPLICATED, cfs_min(n_pgs, CFS_MAP_PGS_MAX));
}

int cfs_plan_replicas(struct cfs_map *map, uint32_t replicas)
{
	struct plan *p = plan_new(map);
	int rc;

	CFS_ASSERT(replicas > cfs_map_replicas(map) && replicas <= CFS_MAP_REPLICAS_MAX);
	if (!p)
		return -ENOMEM;
	survey(p, CFS_POOL_REPLICATED, replicas);
	rc = extend(p, p->pool->n_pgs, replicas);
	free(p);
	return rc;
}
