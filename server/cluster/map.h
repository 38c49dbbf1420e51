/* SPDX-License-Identifier: MIT */
/*
 * map.h - building and changing the cluster map (placement/map.h): which targets get which groups.
 *
 * The map is part of shard 0's state (CFS_LOG_MAP). The map in use never changes: a new one
 * replaces it. Any thread.
 */
#ifndef CFS_SERVER_CLUSTER_MAP_H
#define CFS_SERVER_CLUSTER_MAP_H

#include "placement/map.h"

#define CFS_MAP_PGS_DEFAULT	64u

/*
 * a first map. pgs: how many groups have their first copy on each target; the other copies are on other servers' targets, as far as
 * there are any. replicas <= number of targets. 0, -EINVAL, -ENOMEM
 */
int cfs_map_create(const struct cfs_map_target *targets, uint32_t n_targets, const uint32_t *pgs,
		   uint32_t replicas, struct cfs_map **ret_map);
/*
 * one more target, with new groups of its own: the old ones are in the names of objects and stay as they are. It gets
 * n_pgs of them, or half of those that a map can still have. 0, -EEXIST, -ENOSPC (no group is left, or too few others stay), -ENOMEM
 */
int cfs_map_add(struct cfs_map *map, const struct cfs_map_target *target, uint32_t n_pgs);
/**
 * cfs_map_leave() - the targets of a server are to leave: others take their places in the groups, on other servers than the rest of the group,
 * each in proportion to what it has. They are marked, for what they hold is to be copied from them.
 * Return: 0; -ENOSPC: there are too few other servers, and the map is not what it was; -ENOMEM.
 */
int cfs_map_leave(struct cfs_map *map, const char *addr);
/* those that are marked and answer at `addr` are no more */
void cfs_map_drop(struct cfs_map *map, const char *addr);
/* more copies of each object: as cfs_map_leave() chooses them. `copies` > map->replicas. 0, -ENOSPC, -ENOMEM */
int cfs_map_widen(struct cfs_map *map, uint32_t copies);
/* do both have the same groups on the same targets? */
bool cfs_map_same_groups(const struct cfs_map *a, const struct cfs_map *b);
/* how many groups have their first copy there */
uint32_t cfs_map_pgs_of(const struct cfs_map *map, uint32_t id);

#endif
