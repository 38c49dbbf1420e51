/* SPDX-License-Identifier: MIT */
/* capacity.h - how much data fits when each replica must be on a different server. */
#ifndef CFS_SERVER_CLUSTER_CAPACITY_H
#define CFS_SERVER_CLUSTER_CAPACITY_H

#include <stdint.h>

struct cfs_cluster_node;
struct cfs_map;
struct cfs_survey;

/**
 * cfs_capacity() - bytes that fit if writers spread them over all groups that still have space.
 * @free_bytes: of each server, at most CFS_MEMBERS_LISTED_MAX; consumed
 * @groups: for each placement group, a bit mask of the servers that hold a replica
 */
uint64_t cfs_capacity(uint64_t *free_bytes, const uint16_t *groups, uint32_t n_groups);

/* The same from the servers' last reports; UINT64_MAX if they set no bound, or are too many. */
uint64_t cfs_cluster_capacity(const struct cfs_map *map, const struct cfs_survey *survey);

/* What statfs(2) reports, for one copy of each object. */
void cfs_cluster_space(struct cfs_cluster_node *n, uint64_t *ret_total, uint64_t *ret_free);

#endif
