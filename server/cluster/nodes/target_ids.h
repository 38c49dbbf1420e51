/* SPDX-License-Identifier: MIT */
/*
 * target_ids.h - ids for new disks. An id is *reserved* by a target in the map that is out and has
 * never been seen, so the log orders concurrent requests. It comes in like any target that returns.
 */
#ifndef CFS_SERVER_CLUSTER_TARGET_IDS_H
#define CFS_SERVER_CLUSTER_TARGET_IDS_H

#include "placement/map.h"

struct cfs_cluster_node;

static inline bool cfs_target_is_reserved(const struct cfs_target *t)
{
	return t->state == CFS_TARGET_OUT && !t->incarnation && !t->weight;
}

/* The reservation of the node with this index, or NULL. A node has one at most. */
const struct cfs_target *cfs_target_reservation(const struct cfs_map *map, uint32_t node);
/* Adds one to @map, with an id that no member or waiting node has. Return: 0, -ENOSPC or -ENOMEM. */
int cfs_target_reserve(const struct cfs_cluster_node *n, struct cfs_map *map, uint32_t node);

#endif
