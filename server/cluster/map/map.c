/* SPDX-License-Identifier: MIT */
/* map.c - see map.h. */
#include "server/cluster/map/map.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"

struct cfs_map *cfs_map_new(uint32_t replicas)
{
	struct cfs_map *map = calloc(1, sizeof(*map));

	if (map) {
		map->refs = 1;
		map->shards = 1;
		map->pools[CFS_POOL_REPLICATED].width = replicas;
	}
	return map;
}

static void *duplicate(const void *table, size_t bytes, bool *ok)
{
	void *copy = malloc(bytes + 1);

	*ok = *ok && copy;
	return copy && bytes ? memcpy(copy, table, bytes) : copy;
}

struct cfs_map *cfs_map_copy(const struct cfs_map *map)
{
	struct cfs_map *copy = cfs_map_new(0);
	bool ok = true;

	if (!copy)
		return NULL;
	copy->epoch = map->epoch;
	copy->shards = map->shards;
	copy->erasure = map->erasure;
	copy->large = map->large;
	copy->n_nodes = map->n_nodes;
	copy->n_targets = map->n_targets;
	copy->n_moves = map->n_moves;
	copy->nodes = duplicate(map->nodes, map->n_nodes * sizeof(*map->nodes), &ok);
	copy->targets = duplicate(map->targets, map->n_targets * sizeof(*map->targets), &ok);
	copy->moves = duplicate(map->moves, map->n_moves * sizeof(*map->moves), &ok);
	for (unsigned i = 0; i < CFS_POOLS; i++) {
		const struct cfs_map_pool *pool = &map->pools[i];

		copy->pools[i] = *pool;
		copy->pools[i].rows =
			duplicate(pool->rows, sizeof(*pool->rows) * pool->n_pgs * pool->width, &ok);
		copy->pools[i].dirty =
			duplicate(pool->dirty, sizeof(*pool->dirty) * pool->n_pgs, &ok);
	}
	if (ok)
		return copy;
	cfs_map_put(copy);
	return NULL;
}

int cfs_map_add_node(struct cfs_map *map, const struct cfs_map_node *node)
{
	struct cfs_map_node *nodes;

	if (cfs_map_node(map, node->id))
		return -EEXIST;
	if (map->n_nodes == CFS_MAP_NODES_MAX)
		return -ENOSPC;
	nodes = realloc(map->nodes, (map->n_nodes + 1) * sizeof(*nodes));
	if (!nodes)
		return -ENOMEM;
	map->nodes = nodes;
	nodes[map->n_nodes] = *node;
	return (int)map->n_nodes++;
}

static void forget_index(struct cfs_map *map)
{
	free(map->by_id);
	map->by_id = NULL;
}

int cfs_map_add_target(struct cfs_map *map, const struct cfs_target *target)
{
	struct cfs_target *targets;

	if (cfs_map_target(map, target->id))
		return -EEXIST;
	if (map->n_targets == cfs_map_targets_max(map))
		return -ENOSPC;
	forget_index(map);
	targets = realloc(map->targets, (map->n_targets + 1) * sizeof(*targets));
	if (!targets)
		return -ENOMEM;
	map->targets = targets;
	targets[map->n_targets] = *target;
	return (int)map->n_targets++;
}

void cfs_map_drop_target(struct cfs_map *map, uint32_t index)
{
	CFS_ASSERT(!cfs_map_uses(map, index));
	forget_index(map);
	memmove(&map->targets[index], &map->targets[index + 1],
		(--map->n_targets - index) * sizeof(*map->targets));
	for (struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			pool->rows[i] -= pool->rows[i] > index;
	for (uint32_t i = 0; i < map->n_moves; i++)
		map->moves[i].target -= map->moves[i].target > index;
}

void cfs_map_drop_node(struct cfs_map *map, uint32_t index)
{
	memmove(&map->nodes[index], &map->nodes[index + 1],
		(--map->n_nodes - index) * sizeof(*map->nodes));
	for (uint32_t i = 0; i < map->n_targets; i++) {
		CFS_ASSERT(map->targets[i].node != index);
		map->targets[i].node -= map->targets[i].node > index;
	}
}

uint32_t cfs_map_uses(const struct cfs_map *map, uint32_t index)
{
	uint32_t uses = 0;

	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			uses += pool->rows[i] == index;
	for (uint32_t i = 0; i < map->n_moves; i++)
		uses += map->moves[i].target == index;
	return uses;
}

void cfs_map_find_used(const struct cfs_map *map, bool used[CFS_MAP_TARGETS_MAX])
{
	memset(used, 0, map->n_targets * sizeof(*used));
	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			used[pool->rows[i]] = true;
	for (uint32_t i = 0; i < map->n_moves; i++)
		used[map->moves[i].target] = true;
}

void cfs_map_dirty_targets(struct cfs_map *map, const bool which[CFS_MAP_TARGETS_MAX])
{
	for (struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			if (!which || which[pool->rows[i]])
				pool->dirty[i / pool->width] = true;
}

bool cfs_map_allow_degraded(struct cfs_map *map)
{
	bool changed = false;

	cfs_map_summarize(map);
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		struct cfs_map_pool *pool = &map->pools[id];

		for (uint32_t i = 0; i < pool->n_pgs && !pool->complete; i++)
			if (!pool->dirty[i] && cfs_map_group_up(map, cfs_map_pg(map, id, i)) >=
						       cfs_map_write_quorum(map, id))
				changed = pool->dirty[i] = true;
	}
	return changed;
}

static void drop_move(struct cfs_map *map, uint32_t i)
{
	memmove(&map->moves[i], &map->moves[i + 1], (--map->n_moves - i) * sizeof(*map->moves));
}

void cfs_map_forget_moves(struct cfs_map *map, uint32_t index)
{
	for (uint32_t i = map->n_moves; i-- > 0;)
		if (map->moves[i].target == index)
			drop_move(map, i);
}

void cfs_map_drop_previous(struct cfs_map *map, uint32_t pg, uint32_t holders)
{
	const uint32_t first = cfs_map_first_move(map, pg);
	const uint32_t moves = holders >> map->pools[cfs_pg_pool(pg)].width;

	for (uint32_t i = CFS_MAP_PREVIOUS_MAX; i-- > 0;)
		if (moves >> i & 1)
			drop_move(map, first + i);
}

void cfs_map_clean(struct cfs_map *map, uint32_t pg)
{
	for (const uint32_t i = cfs_map_first_move(map, pg);
	     i < map->n_moves && map->moves[i].pg == pg;)
		drop_move(map, i);
	map->pools[cfs_pg_pool(pg)].dirty[cfs_map_row(map, pg)] = false;
}

static int add_move(struct cfs_map *map, struct cfs_move move)
{
	const uint32_t at = cfs_map_first_move(map, move.pg + 1);
	struct cfs_move *moves;

	if (map->n_moves == cfs_map_moves_max(map) ||
	    at - cfs_map_first_move(map, move.pg) == CFS_MAP_PREVIOUS_MAX)
		return -ENOSPC;
	moves = realloc(map->moves, (map->n_moves + 1) * sizeof(*moves));
	if (!moves)
		return -ENOMEM;
	map->moves = moves;
	memmove(&moves[at + 1], &moves[at], (map->n_moves++ - at) * sizeof(*moves));
	moves[at] = move;
	return 0;
}

/*
 * A group becomes clean only with all its targets up, so a full list of previous holders must not
 * tie it to one that is down. That one is forgotten if the targets that are up can be read.
 */
static bool must_forget(const struct cfs_map *map, uint32_t pg, const struct cfs_target *from)
{
	struct cfs_placement group;
	uint32_t slots_up = 0;

	CFS_ASSERT(cfs_map_locate(map, pg, &group));
	for (uint32_t i = 0; i < group.n_holders; i++)
		slots_up |= (uint32_t)group.holders[i].up << group.holders[i].slot;
	return !from->up && group.n_holders - group.width == CFS_MAP_PREVIOUS_MAX &&
	       (uint32_t)__builtin_popcount(slots_up) >= group.data;
}

bool cfs_map_add_previous(struct cfs_map *map, uint32_t pg, uint32_t slot, uint32_t id)
{
	const struct cfs_target *t = cfs_map_target(map, id);
	struct cfs_placement group;

	if (!t || t->state == CFS_TARGET_LOST || !cfs_map_locate(map, pg, &group) ||
	    slot >= group.width)
		return false;
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++)
		if (h->target == id && (h->slot == slot || group.pool == CFS_POOL_REPLICATED))
			return false;
	if (add_move(map, (struct cfs_move){ pg, (uint16_t)slot, (uint16_t)(t - map->targets) }))
		return false;
	map->pools[group.pool].dirty[cfs_map_row(map, pg)] = true;
	return true;
}

int cfs_map_move(struct cfs_map *map, uint32_t pg, uint32_t slot, uint32_t to_index)
{
	struct cfs_map_pool *pool = &map->pools[cfs_pg_pool(pg)];
	uint16_t *entry = &pool->rows[cfs_map_row(map, pg) * pool->width + slot];

	if (map->targets[*entry].state != CFS_TARGET_LOST &&
	    !must_forget(map, pg, &map->targets[*entry])) {
		const int rc = add_move(map, (struct cfs_move){ pg, (uint16_t)slot, *entry });

		if (rc)
			return rc;
	}
	for (uint32_t i = cfs_map_first_move(map, pg + 1); i-- > 0 && map->moves[i].pg == pg;) {
		const struct cfs_move *move = &map->moves[i];

		if (move->target == to_index &&
		    (move->slot == slot || cfs_pg_pool(pg) == CFS_POOL_REPLICATED))
			drop_move(map, i);
	}
	*entry = (uint16_t)to_index;
	pool->dirty[cfs_map_row(map, pg)] = true;
	return 0;
}

static int compare_moves(const void *a, const void *b)
{
	const struct cfs_move *x = a, *y = b;

	if (x->pg != y->pg)
		return x->pg < y->pg ? -1 : 1;
	return x->slot != y->slot ? x->slot - y->slot : x->target - y->target;
}

static bool double_table(void **table, size_t bytes)
{
	uint8_t *doubled = realloc(*table, 2 * bytes + 1);

	if (doubled) {
		memcpy(doubled + bytes, doubled, bytes);
		*table = doubled;
	}
	return doubled != NULL;
}

int cfs_map_split(struct cfs_map *map, enum cfs_pool_id id)
{
	struct cfs_map_pool *pool = &map->pools[id];
	const uint32_t old_parts = 1u << pool->split;
	const uint32_t n_moves = map->n_moves;
	void *rows = pool->rows, *dirty = pool->dirty, *moves = map->moves;
	bool ok;

	CFS_ASSERT(map->large && pool->n_pgs);
	if (pool->split == CFS_MAP_SPLIT_MAX || 2 * pool->n_pgs > CFS_MAP_ROWS_MAX ||
	    2 * n_moves > CFS_MAP_MOVES_MAX)
		return -ENOSPC;
	ok = double_table(&rows, sizeof(*pool->rows) * pool->n_pgs * pool->width) &&
	     double_table(&dirty, sizeof(*pool->dirty) * pool->n_pgs) &&
	     double_table(&moves, sizeof(*map->moves) * n_moves);
	pool->rows = rows;
	pool->dirty = dirty;
	map->moves = moves;
	if (!ok)
		return -ENOMEM;
	pool->n_pgs *= 2;
	pool->split++;
	for (uint32_t i = 0; i < n_moves; i++) {
		struct cfs_move *move = &map->moves[i];
		uint32_t row;

		if (cfs_pg_pool(move->pg) != id)
			continue;
		row = (move->pg >> CFS_PG_PART_SHIFT) % old_parts * cfs_pool_names(pool) +
		      cfs_pg_index(move->pg);
		move->pg = cfs_map_pg(map, id, row);
		map->moves[map->n_moves] = *move;
		map->moves[map->n_moves++].pg = cfs_map_pg(map, id, row + pool->n_pgs / 2);
	}
	qsort(map->moves, map->n_moves, sizeof(*map->moves), compare_moves);
	return 0;
}
