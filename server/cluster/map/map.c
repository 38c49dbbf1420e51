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
	copy->n_nodes = map->n_nodes;
	copy->n_targets = map->n_targets;
	copy->n_moves = map->n_moves;
	copy->nodes = duplicate(map->nodes, map->n_nodes * sizeof(*map->nodes), &ok);
	copy->targets = duplicate(map->targets, map->n_targets * sizeof(*map->targets), &ok);
	copy->moves = duplicate(map->moves, map->n_moves * sizeof(*map->moves), &ok);
	for (unsigned i = 0; i < CFS_POOLS; i++) {
		const struct cfs_map_pool *pool = &map->pools[i];

		copy->pools[i] = *pool;
		copy->pools[i].rows = duplicate(pool->rows, sizeof(*pool->rows) * pool->n_pgs * pool->width, &ok);
		copy->pools[i].dirty = duplicate(pool->dirty, sizeof(*pool->dirty) * pool->n_pgs, &ok);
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

int cfs_map_add_target(struct cfs_map *map, const struct cfs_target *target)
{
	struct cfs_target *targets;

	if (cfs_map_target(map, target->id))
		return -EEXIST;
	if (map->n_targets == CFS_MAP_TARGETS_MAX)
		return -ENOSPC;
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
	memmove(&map->targets[index], &map->targets[index + 1], (--map->n_targets - index) * sizeof(*map->targets));
	for (struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			pool->rows[i] -= pool->rows[i] > index;
	for (uint32_t i = 0; i < map->n_moves; i++)
		map->moves[i].target -= map->moves[i].target > index;
}

void cfs_map_drop_node(struct cfs_map *map, uint32_t index)
{
	memmove(&map->nodes[index], &map->nodes[index + 1], (--map->n_nodes - index) * sizeof(*map->nodes));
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

void cfs_map_dirty_target(struct cfs_map *map, uint32_t index)
{
	for (struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			pool->dirty[i / pool->width] |= pool->rows[i] == index;
}

bool cfs_map_allow_degraded(struct cfs_map *map)
{
	bool changed = false;

	cfs_map_summarize(map);
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		struct cfs_map_pool *pool = &map->pools[id];

		for (uint32_t i = 0; i < pool->n_pgs && !pool->complete; i++)
			if (!pool->dirty[i] && cfs_map_group_up(map, cfs_pg_make(id, i)) >= cfs_map_write_quorum(map, id))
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

void cfs_map_clean(struct cfs_map *map, uint32_t pg)
{
	for (uint32_t i = map->n_moves; i-- > 0;)
		if (map->moves[i].pg == pg)
			drop_move(map, i);
	map->pools[cfs_pg_pool(pg)].dirty[cfs_pg_index(pg)] = false;
}

static int add_move(struct cfs_map *map, struct cfs_move move)
{
	uint32_t at = 0, of_group = 0;
	struct cfs_move *moves;

	for (; at < map->n_moves && map->moves[at].pg <= move.pg; at++)
		of_group += map->moves[at].pg == move.pg;
	if (map->n_moves == CFS_MAP_MOVES_MAX || of_group == CFS_MAP_PREVIOUS_MAX)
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

	if (!t || t->state == CFS_TARGET_LOST || !cfs_map_locate(map, pg, &group) || slot >= group.width)
		return false;
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++)
		if (h->target == id && (h->slot == slot || group.pool == CFS_POOL_REPLICATED))
			return false;
	if (add_move(map, (struct cfs_move){ (uint16_t)pg, (uint16_t)slot, (uint16_t)(t - map->targets) }))
		return false;
	map->pools[group.pool].dirty[cfs_pg_index(pg)] = true;
	return true;
}

int cfs_map_move(struct cfs_map *map, uint32_t pg, uint32_t slot, uint32_t to_index)
{
	struct cfs_map_pool *pool = &map->pools[cfs_pg_pool(pg)];
	uint16_t *entry = &pool->rows[cfs_pg_index(pg) * pool->width + slot];

	if (map->targets[*entry].state != CFS_TARGET_LOST && !must_forget(map, pg, &map->targets[*entry])) {
		const int rc = add_move(map, (struct cfs_move){ (uint16_t)pg, (uint16_t)slot, *entry });

		if (rc)
			return rc;
	}
	for (uint32_t i = map->n_moves; i-- > 0;) {
		const struct cfs_move *move = &map->moves[i];

		if (move->pg == pg && move->target == to_index && (move->slot == slot || cfs_pg_pool(pg) == CFS_POOL_REPLICATED))
			drop_move(map, i);
	}
	*entry = (uint16_t)to_index;
	pool->dirty[cfs_pg_index(pg)] = true;
	return 0;
}
