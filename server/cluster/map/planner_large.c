// SPDX-License-Identifier: MIT
/*
 * planner_large.c - splitting and rebalancing in a large map; see planner_i.h.
 *
 * The two halves of a split group are *twins*, and start on the same targets. Until they are moved
 * apart, a drive has few partners, which must supply all of its rebuild. So each split is followed by
 * *scattering*, which leaves twins one slot in common, before the next one. Scattering fills new
 * drives, which had to be done anyway.
 */
#include "server/cluster/map/planner_i.h"

#include "base/hash.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

#define SAMPLES 32u
#define SCATTER_SAMPLES 6u
#define MISSES_MAX 4u /* of one target's slots in a step, for which no sample was better */
#define OUTSTANDING_MAX 4096u
#define OUTSTANDING_PART 32u /* of the slots; a slot that moves takes space twice */
#define SPARE_TARGETS 128u /* a map becomes large before the next nodes would be refused */
#define UNSCATTERED_PART 16u /* of the twins may be left alone, because they are busy */

static bool lacks_groups(const struct cfs_map *map, enum cfs_pool_id id, uint32_t slots,
			 bool any_size)
{
	const struct cfs_map_pool *pool = &map->pools[id];
	uint32_t targets = 0;

	for (uint32_t i = 0; i < map->n_targets; i++)
		targets += is_wanted(&map->targets[i]);
	return pool->n_pgs && (any_size || cfs_pool_names(pool) == most_names(id)) &&
	       pool->n_pgs * pool->width < slots * targets;
}

/* It cannot be undone, so it waits until the shortage is twice as large as for a split. */
bool cfs_plan_needs_large(const struct cfs_map *map, uint32_t split_slots)
{
	bool needs = map->n_targets > CFS_SMALL_MAP_TARGETS_MAX - SPARE_TARGETS;

	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++)
		needs |= lacks_groups(map, id, split_slots ? split_slots : CFS_PLAN_SLOTS / 2,
				      split_slots != 0);
	return needs && !map->large;
}

static uint64_t sample_seed(const struct plan *p, uint32_t index, uint32_t slot)
{
	return cfs_hash_u64(cfs_hash_u64(p->map->epoch) ^
			    ((uint64_t)p->id << 48 | (uint64_t)slot << 32 | index));
}

/* ---- rebuilds ---- */

void cfs_plan_find_sources(struct plan *p)
{
	const uint32_t width = p->pool->width;

	for (const uint16_t *row = p->pool->rows;
	     row < p->pool->rows + (size_t)p->pool->n_pgs * width; row += width) {
		bool leaves = false;

		for (uint32_t slot = 0; slot < width; slot++)
			leaves |= !is_wanted(&p->map->targets[row[slot]]);
		for (uint32_t slot = 0; leaves && slot < width; slot++)
			p->supplies[row[slot]] = true;
	}
}

void cfs_plan_count_incoming(struct plan *p)
{
	const struct cfs_map *map = p->map;

	for (const struct cfs_move *m = map->moves; m < map->moves + map->n_moves; m++) {
		const struct cfs_map_pool *pool = &map->pools[cfs_pg_pool(m->pg)];

		if (!is_usable(&map->targets[m->target]))
			p->incoming[pool->rows[cfs_map_row(map, m->pg) * pool->width + m->slot]]++;
	}
}

/* A drive's budget limits what it receives, so its part in other rebuilds counts before its load. */
uint32_t cfs_plan_sample(const struct plan *p, uint32_t index, const uint16_t *row, uint32_t filled,
			 uint32_t slot)
{
	const uint64_t seed = sample_seed(p, index, slot);
	double best_cost = INFINITY;
	uint32_t best = NONE;

	for (uint32_t i = 0; p->n_usable && i < SAMPLES; i++) {
		const uint32_t t = p->by_rack[cfs_hash_u64(seed + i) % p->n_usable];
		const double cost = p->incoming[t] + 0.5 * p->supplies[t] +
				    (p->load[t] + 0.5) / p->map->targets[t].weight;

		if (cost < best_cost && fit(p, row, filled, slot, t) == FIT_OK &&
		    has_headroom(p, row, filled, slot, t)) {
			best_cost = cost;
			best = t;
		}
	}
	return best;
}

/* ---- moves of data that is safe ---- */

static const uint16_t *row_of(const struct plan *p, uint32_t index)
{
	return p->pool->rows + (size_t)index * p->pool->width;
}

static uint32_t twin_index(const struct plan *p, uint32_t index)
{
	return (index + p->pool->n_pgs / 2) % p->pool->n_pgs;
}

/* NULL unless the pool is split. */
static const uint16_t *twin_of(const struct plan *p, uint32_t index)
{
	return p->pool->split ? row_of(p, twin_index(p, index)) : NULL;
}

uint32_t cfs_plan_outstanding_max(const struct cfs_map_pool *pool)
{
	const uint32_t part = pool->n_pgs * pool->width / OUTSTANDING_PART;

	return cfs_min(cfs_max(part, BALANCE_MOVES_MAX), OUTSTANDING_MAX);
}

static bool may_move(const struct plan *p)
{
	return p->balances_left && p->map->n_moves < cfs_plan_outstanding_max(p->pool);
}

static int compare_fill(const void *a, const void *b, void *plan)
{
	const uint16_t x = *(const uint16_t *)a, y = *(const uint16_t *)b;
	const double fill_x = fill_gaining(plan, x), fill_y = fill_gaining(plan, y);

	return fill_x < fill_y ? -1 : fill_x > fill_y ? 1 : x - y;
}

/*
 * The emptiest sample that fits and is below @limit, or NONE. Half of the samples favour the front of
 * by_fill, at every scale, so that a single new drive is found. Without a limit there are a few
 * uniform ones instead, or the same few drives would become partners in many groups.
 */
static uint32_t find_room(const struct plan *p, uint32_t index, uint32_t slot, double limit)
{
	const uint32_t scales = 32 - (uint32_t)__builtin_clz(p->n_usable);
	const uint64_t seed = sample_seed(p, index, slot);
	const uint16_t *row = row_of(p, index), *twin = twin_of(p, index);
	const bool scatters = isinf(limit);
	uint32_t best = NONE;

	for (uint32_t i = 0; i < SAMPLES && !(scatters && best != NONE && i >= SCATTER_SAMPLES);
	     i++) {
		const uint32_t range = scatters || i % 2 ?
					       p->n_usable :
					       cfs_min(2u << i / 2 % scales, p->n_usable);
		const uint32_t t = p->by_fill[cfs_hash_u64(seed + i) % range];

		if (fill_gaining(p, t) < limit && t != row[slot] && (!twin || t != twin[slot]) &&
		    fit(p, row, p->pool->width, slot, t) == FIT_OK &&
		    has_headroom(p, row, p->pool->width, slot, t)) {
			limit = fill_gaining(p, t);
			best = t;
		}
	}
	return best;
}

static int move(struct plan *p, uint32_t index, uint32_t slot, uint32_t to)
{
	p->balances_left -= p->balances_left != 0;
	return cfs_plan_move(p, index, slot, to);
}

static uint32_t shared_slots(const struct plan *p, uint32_t index)
{
	const uint16_t *row = row_of(p, index), *twin = twin_of(p, index);
	uint32_t shared = 0;

	for (uint32_t slot = 0; slot < p->pool->width; slot++)
		shared += row[slot] == twin[slot];
	return shared;
}

/*
 * The slot on the emptiest target stays. The twins share the other moves, which also dissolves the
 * partnerships that formed while the cluster had few drives.
 */
static int scatter_group(struct plan *p, uint32_t index)
{
	const uint16_t *row = row_of(p, index), *twin = twin_of(p, index);
	const uint64_t turn = sample_seed(p, index, p->pool->width) % 2;
	uint32_t stays = NONE;
	int rc = 0;

	for (uint32_t slot = 0; slot < p->pool->width; slot++)
		if (row[slot] == twin[slot] &&
		    (stays == NONE || fill_losing(p, row[slot]) < fill_losing(p, row[stays])))
			stays = slot;
	for (uint32_t slot = 0; slot < p->pool->width && !rc; slot++) {
		const uint32_t mover = (turn + slot) % 2 ? index : twin_index(p, index);
		const uint32_t to = row[slot] == twin[slot] && slot != stays ?
					    find_room(p, mover, slot, INFINITY) :
					    NONE;

		if (to != NONE)
			rc = move(p, mover, slot, to);
	}
	return rc;
}

/* Return: 1 if it is done, as far as it can be; 0; or -ENOMEM. */
static int scatter(struct plan *p)
{
	const uint32_t twins = p->pool->split ? p->pool->n_pgs / 2 : 0, left = p->balances_left;
	uint32_t busy = 0;
	int rc = 0;

	for (uint32_t index = twins; index < 2 * twins && !rc; index++) {
		if (shared_slots(p, index) < 2)
			continue;
		if (!is_settled(p, index) || !is_settled(p, twin_index(p, index)))
			busy++;
		else if (!may_move(p))
			return 0;
		else
			rc = scatter_group(p, index);
	}
	return rc ? rc : p->balances_left == left && busy <= twins / UNSCATTERED_PART;
}

/* Moves slots off the targets that are fuller than @above to those that are emptier than @below. */
static int rebalance(struct plan *p, double above, double below)
{
	const uint32_t n_pgs = p->pool->n_pgs, width = p->pool->width;
	uint32_t index = (uint32_t)(sample_seed(p, 0, width) % n_pgs);
	uint8_t misses[CFS_MAP_TARGETS_MAX] = { 0 };
	int rc = 0;

	for (uint32_t i = 0; i < n_pgs && may_move(p) && !rc; i++, index = (index + 1) % n_pgs)
		for (uint32_t slot = 0; slot < width && !rc; slot++) {
			const uint32_t from = row_of(p, index)[slot];
			uint32_t to;

			if (misses[from] == MISSES_MAX)
				continue;
			if (!is_usable(&p->map->targets[from]) || fill_losing(p, from) <= above) {
				misses[from] = MISSES_MAX;
				continue;
			}
			if (!is_settled(p, index))
				break;
			to = find_room(p, index, slot, fmin(below, fill_losing(p, from)));
			if (to == NONE)
				misses[from]++;
			else
				rc = move(p, index, slot, to);
		}
	return rc;
}

/* First across the share, so that no slot moves twice. Racks can keep targets on one side of it. */
static int balance_pool(struct plan *p)
{
	const double least = fill_gaining(p, p->by_fill[0]);
	const uint32_t left = p->balances_left;
	const int rc = rebalance(p, fmax(least, 1), BALANCE_SLACK);

	return rc || p->balances_left != left ? rc : rebalance(p, least, INFINITY);
}

int cfs_plan_large_pool(struct plan *p, bool balance)
{
	const uint32_t slots = CFS_PLAN_SLOTS * (p->id == CFS_POOL_REPLICATED ? 1 : 2);
	int rc = 1;

	for (uint32_t i = 0; i < p->map->n_targets; i++)
		if (is_wanted(&p->map->targets[i]) && !p->map->targets[i].weight)
			return 0; /* it has not reported since an upgrade */
	if (!p->n_usable)
		return 0;
	for (uint32_t i = 0; i < p->n_usable; i++)
		p->by_fill[i] = p->by_rack[i];
	qsort_r(p->by_fill, p->n_usable, sizeof(p->by_fill[0]), compare_fill, p);
	if (balance)
		rc = scatter(p);
	if (rc <= 0)
		return rc;
	if (!p->has_grown && p->map->n_moves <= OUTSTANDING_MAX &&
	    lacks_groups(p->map, p->id, p->split_slots ? p->split_slots : slots,
			 p->split_slots != 0)) {
		rc = cfs_map_split(p->map, p->id);
		if (!rc)
			p->changed = p->has_grown = true;
		if (rc != -ENOSPC)
			return rc;
	}
	return balance ? balance_pool(p) : 0;
}
