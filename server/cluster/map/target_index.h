/* SPDX-License-Identifier: MIT */
/* target_index.h - finds a map's targets by id in constant time, for passes over all of them. */
#ifndef CFS_SERVER_CLUSTER_TARGET_INDEX_H
#define CFS_SERVER_CLUSTER_TARGET_INDEX_H

#include "placement/map.h"

#define CFS_TARGET_INDEX_SLOTS (2 * CFS_MAP_TARGETS_MAX)

/* It knows the targets that the map had when it was made, until one is dropped. */
struct cfs_target_index {
	const struct cfs_map *map;
	uint16_t slots[CFS_TARGET_INDEX_SLOTS]; /* 1 + an index into map->targets; 0: free */
};

void cfs_target_index_init(struct cfs_target_index *index, const struct cfs_map *map);
/* NULL if there is none with that id. */
const struct cfs_target *cfs_target_index_find(const struct cfs_target_index *index, uint32_t id);

#endif
