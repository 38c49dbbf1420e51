/* SPDX-License-Identifier: MIT */
/* map.c - lookups in the cluster map; see map.h. */
#include "placement/map.h"

#include "base/base.h"
#include "placement/map_feed.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#define FRAGMENT_MASK (UINT64_C(15) << CFS_OID_FRAGMENT_SHIFT)

struct cfs_map *cfs_map_get(struct cfs_map *map)
{
	if (map)
		atomic_fetch_add(&map->refs, 1);
	return map;
}

void cfs_map_put(struct cfs_map *map)
{
	if (!map || atomic_fetch_sub(&map->refs, 1) != 1)
		return;
	for (unsigned i = 0; i < CFS_POOLS; i++) {
		free(map->pools[i].rows);
		free(map->pools[i].dirty);
	}
	free(map->nodes);
	free(map->targets);
	free(map->moves);
	free(map->by_id);
	cfs_map_feed_free(map->feed);
	free(map);
}

static bool is_coded(const struct cfs_oid *oid)
{
	const enum cfs_pool_id pool = cfs_pg_pool(cfs_oid_pg(oid));

	return pool != CFS_POOL_REPLICATED && pool < CFS_POOLS;
}

struct cfs_oid cfs_oid_object(const struct cfs_oid *stored)
{
	struct cfs_oid oid = *stored;

	if (is_coded(stored))
		oid.seq &= cfs_cpu_to_le64(~FRAGMENT_MASK);
	return oid;
}

struct cfs_oid cfs_oid_stored(const struct cfs_oid *object, uint32_t slot)
{
	struct cfs_oid oid = cfs_oid_object(object);

	if (is_coded(object))
		oid.seq |= cfs_cpu_to_le64((uint64_t)(slot + 1) << CFS_OID_FRAGMENT_SHIFT);
	return oid;
}

uint32_t cfs_stored_len(const struct cfs_oid *object, uint32_t obj_len)
{
	return is_coded(object) ? cfs_fragment_len(cfs_pg_pool(cfs_oid_pg(object)), obj_len) :
				  obj_len;
}

bool cfs_holder_keeps(const struct cfs_holder *holder, const struct cfs_oid *stored)
{
	return cfs_oid_stored(stored, holder->slot).seq == stored->seq;
}

/* Stores index their objects by cfs_oid_hash(), so a group's objects must not agree in that. */
uint64_t cfs_oid_split_hash(const struct cfs_oid *oid)
{
	const struct cfs_oid object = cfs_oid_object(oid);

	return cfs_hash_u64(cfs_oid_hash(&object) + 1);
}

static uint32_t group_at(const struct cfs_oid *oid, uint32_t split)
{
	const uint32_t parts = 1u << split;

	if (!split)
		return cfs_oid_pg(oid);
	return cfs_oid_pg(oid) | (parts | ((uint32_t)cfs_oid_split_hash(oid) & (parts - 1)))
					 << CFS_PG_PART_SHIFT;
}

static uint32_t split_of(uint32_t pg)
{
	return 31 - (uint32_t)__builtin_clz(pg >> CFS_PG_PART_SHIFT | 1);
}

uint32_t cfs_map_group(const struct cfs_map *map, const struct cfs_oid *oid)
{
	const enum cfs_pool_id pool = cfs_pg_pool(cfs_oid_pg(oid));

	return group_at(oid, pool < CFS_POOLS ? map->pools[pool].split : 0);
}

bool cfs_group_has(uint32_t pg, const struct cfs_oid *oid)
{
	return group_at(oid, split_of(pg)) == pg;
}

static const struct cfs_map_pool *pool_of(const struct cfs_map *map, uint32_t pg)
{
	const struct cfs_map_pool *pool =
		cfs_pg_pool(pg) < CFS_POOLS ? &map->pools[cfs_pg_pool(pg)] : NULL;

	if (!pool || cfs_pg_index(pg) >= cfs_pool_names(pool))
		return NULL;
	return pg >> CFS_PG_PART_SHIFT >> pool->split == (pool->split != 0) ? pool : NULL;
}

bool cfs_map_has_group(const struct cfs_map *map, uint32_t pg)
{
	return pool_of(map, pg) != NULL;
}

static void add_holder(const struct cfs_map *map, struct cfs_placement *p, uint16_t index,
		       uint32_t slot)
{
	const struct cfs_target *t = &map->targets[index];

	p->holders[p->n_holders++] = (struct cfs_holder){
		.target = t->id, .index = index, .slot = (uint8_t)slot, .up = t->up
	};
}

uint32_t cfs_map_first_move(const struct cfs_map *map, uint32_t pg)
{
	uint32_t low = 0, high = map->n_moves;

	while (low < high) {
		const uint32_t middle = (low + high) / 2;

		if (map->moves[middle].pg < pg)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool cfs_map_locate(const struct cfs_map *map, uint32_t pg, struct cfs_placement *ret)
{
	const struct cfs_map_pool *pool = pool_of(map, pg);

	if (!pool)
		return false;
	ret->pool = cfs_pg_pool(pg);
	ret->width = pool->width;
	ret->data = cfs_pool_code(ret->pool).data;
	ret->dirty = pool->dirty[cfs_map_row(map, pg)];
	ret->n_holders = 0;
	for (uint32_t slot = 0; slot < pool->width; slot++)
		add_holder(map, ret, pool->rows[cfs_map_row(map, pg) * pool->width + slot], slot);
	for (uint32_t i = cfs_map_first_move(map, pg); i < map->n_moves && map->moves[i].pg == pg;
	     i++)
		add_holder(map, ret, map->moves[i].target, map->moves[i].slot);
	return true;
}

bool cfs_group_only_moves(const struct cfs_placement *group)
{
	for (uint32_t i = 0; i < group->n_holders; i++)
		if (!group->holders[i].up)
			return false;
	return group->n_holders > group->width;
}

uint32_t cfs_map_group_up(const struct cfs_map *map, uint32_t pg)
{
	const struct cfs_map_pool *pool = &map->pools[cfs_pg_pool(pg)];
	uint32_t up = 0;

	for (uint32_t slot = 0; slot < pool->width; slot++)
		up += map->targets[pool->rows[cfs_map_row(map, pg) * pool->width + slot]].up;
	return up;
}

uint32_t cfs_map_write_quorum(const struct cfs_map *map, enum cfs_pool_id pool)
{
	if (pool == CFS_POOL_REPLICATED)
		return cfs_map_replicas(map) / 2 + 1;
	return cfs_pool_code(pool).data + 1;
}

enum cfs_group_access cfs_map_access(const struct cfs_map *map, uint32_t pg)
{
	const struct cfs_map_pool *pool = pool_of(map, pg);
	uint32_t up;

	if (!pool)
		return CFS_GROUP_UNWRITABLE;
	up = cfs_map_group_up(map, pg);
	if (up == pool->width)
		return CFS_GROUP_COMPLETE;
	if (!map->legacy && !pool->complete && pool->dirty[cfs_map_row(map, pg)] &&
	    up >= cfs_map_write_quorum(map, cfs_pg_pool(pg)))
		return CFS_GROUP_DEGRADED;
	return CFS_GROUP_UNWRITABLE;
}

bool cfs_map_writes_wait(const struct cfs_map *map)
{
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++)
		for (uint32_t row = 0; row < map->pools[id].n_pgs; row++)
			if (cfs_map_access(map, cfs_map_pg(map, id, row)) != CFS_GROUP_UNWRITABLE)
				return false;
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (cfs_target_is_awaited(&map->targets[i]))
			return true;
	return false;
}

/* Free space is accounted in replicas, which must therefore cost more than parity does. */
bool cfs_map_pool_possible(const struct cfs_map *map, enum cfs_pool_id pool)
{
	const struct cfs_code code = cfs_pool_code(pool);
	bool counted[CFS_MAP_NODES_MAX] = { false };
	uint32_t nodes = 0;

	if (map->pools[pool].n_pgs)
		return true;
	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++)
		if (t->up && t->state == CFS_TARGET_IN && t->weight && !counted[t->node]) {
			counted[t->node] = true;
			nodes++;
		}
	return map->erasure && cfs_map_replicas(map) > 1 && nodes >= code.data + code.parity;
}

void cfs_map_summarize(struct cfs_map *map)
{
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		struct cfs_map_pool *pool = &map->pools[id];

		pool->complete = false;
		for (uint32_t i = 0; i < pool->n_pgs && !pool->complete; i++)
			pool->complete =
				cfs_map_group_up(map, cfs_map_pg(map, id, i)) == pool->width;
	}
}

const struct cfs_target *cfs_map_target(const struct cfs_map *map, uint32_t id)
{
	for (uint32_t low = 0, high = map->n_targets; map->by_id && low < high;) {
		const uint32_t middle = (low + high) / 2;
		const struct cfs_target *t = &map->targets[map->by_id[middle]];

		if (t->id == id)
			return t;
		if (t->id < id)
			low = middle + 1;
		else
			high = middle;
	}
	for (uint32_t i = 0; !map->by_id && i < map->n_targets; i++)
		if (map->targets[i].id == id)
			return &map->targets[i];
	return NULL;
}

const struct cfs_map_node *cfs_map_node(const struct cfs_map *map, uint32_t id)
{
	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (map->nodes[i].id == id)
			return &map->nodes[i];
	return NULL;
}

bool cfs_rack_valid(const char *rack)
{
	const size_t len = strnlen(rack, CFS_RACK_BYTES);

	return len < CFS_RACK_BYTES &&
	       strspn(rack, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789._-") ==
		       len;
}
