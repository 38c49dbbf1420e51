/* SPDX-License-Identifier: MIT */
/*
 * maintenance.h - while a node is in maintenance, its targets that are down are not marked out, so
 * their data is not rebuilt elsewhere. The map has the end in seconds of shard 0's elapsed time,
 * so it holds under the next leader too. Below level 3 it is a wall time, which is far larger.
 */
#ifndef CFS_SERVER_CLUSTER_MAINTENANCE_H
#define CFS_SERVER_CLUSTER_MAINTENANCE_H

#include "placement/map.h"

struct cfs_cluster_node;
struct json_t;

/* 0 if the node is not in maintenance. */
uint32_t cfs_maintenance_left_s(const struct cfs_map_node *node, const struct cfs_cluster_node *n);
/* 0 seconds end it. False if the node is so already, as for a repeated request. */
bool cfs_maintenance_set(struct cfs_map_node *node, uint32_t seconds,
			 const struct cfs_cluster_node *n);
/* Ends those that have run out. True if that changes the map. */
bool cfs_maintenance_expire(struct cfs_map *map, const struct cfs_cluster_node *n);

/* Adds "maintenance_seconds" and "maintenance_until" to a row of the node list. */
void cfs_maintenance_describe(const struct cfs_map_node *node, const struct cfs_cluster_node *n,
			      struct json_t *row);
/* Appends lines to the warnings of the health report. */
void cfs_maintenance_warn(const struct cfs_map *map, const struct cfs_cluster_node *n,
			  struct json_t *lines);

#endif
