/* SPDX-License-Identifier: MIT */
/* big_map.h - grows a cluster map with the real planner, as a leader whose backfill takes no time. */
#ifndef CFS_SELFTESTS_LIB_BIG_MAP_H
#define CFS_SELFTESTS_LIB_BIG_MAP_H

#include "base/base.h"
#include "server/cluster/map/planner.h"

#include <stdio.h>
#include <string.h>

/* Consecutive nodes are in different racks. */
static inline void big_map_add_node(struct cfs_map *map, uint32_t drives, uint32_t mib,
				    uint32_t racks)
{
	struct cfs_map_node node = { .id = map->n_nodes * 64 };
	const uint32_t index = map->n_nodes;

	snprintf(node.addr, sizeof(node.addr), "10.0.%u.%u:9510", index / 256, index % 256);
	snprintf(node.rack, sizeof(node.rack), "r%u", index % racks);
	CFS_ASSERT(cfs_map_add_node(map, &node) >= 0);
	for (uint32_t i = 0; i < drives; i++) {
		const struct cfs_target target = { .id = node.id + i,
						   .node = index,
						   .weight = mib,
						   .incarnation = 1,
						   .up = true };

		CFS_ASSERT(cfs_map_add_target(map, &target) >= 0);
	}
}

static inline void big_map_clean(struct cfs_map *map)
{
	map->n_moves = 0;
	for (struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		if (pool->n_pgs)
			memset(pool->dirty, 0, pool->n_pgs * sizeof(*pool->dirty));
}

/* False if nothing has changed. */
static inline bool big_map_step(struct cfs_map *map)
{
	const bool enlarges = cfs_plan_needs_large(map, 0);
	int rc;

	map->large |= enlarges;
	rc = cfs_plan(map, true);
	CFS_ASSERT(rc >= 0);
	map->epoch++;
	return rc || enlarges;
}

#endif
