/* SPDX-License-Identifier: MIT */
/*
 * target_ids.h - ids for new disks and nodes, which only the leader chooses.
 *
 * The id of a disk is *reserved* by a target in the map that is out and has never been seen, so the
 * log orders concurrent requests. It comes in like any target that returns. The ids of a joining
 * node are *granted*. The log records an id as *spent* before it is granted and before it leaves
 * the map.
 */
#ifndef CFS_SERVER_CLUSTER_TARGET_IDS_H
#define CFS_SERVER_CLUSTER_TARGET_IDS_H

#include "placement/map.h"

struct cfs_cluster_node;

/* Starts zeroed. A request that has been forgotten, as by a new leader, gets other ids. */
struct cfs_id_grants {
	uint64_t end; /* above all ids that were granted */
	uint64_t spent_ns; /* when ids that leave the map were last proposed as spent */
	unsigned count; /* of all grants; the latest are kept */
	struct cfs_id_grant {
		uint64_t request;
		uint32_t first, count;
	} latest[CFS_MAP_NODES_MAX];
};

static inline bool cfs_target_is_reserved(const struct cfs_target *t)
{
	return t->state == CFS_TARGET_OUT && !t->incarnation && !t->weight;
}

/* The reservation of the node with this index, or NULL. A node has one at most. */
const struct cfs_target *cfs_target_reservation(const struct cfs_map *map, uint32_t node);
/* Adds one to @map, with an id that is neither in use nor spent. Return: 0, -ENOSPC or -errno. */
int cfs_target_reserve(const struct cfs_cluster_node *n, struct cfs_map *map, uint32_t node);
/**
 * cfs_target_ids_grant() - @count new ids from @lowest on, which begin a block.
 * @request: the same for each repetition
 * Return: 0, -EAGAIN until the log has them, -ENOSPC or -errno.
 */
int cfs_target_ids_grant(const struct cfs_cluster_node *n, uint64_t request, uint32_t lowest,
			 uint32_t count, uint32_t *ret_first);
/* Whether these ids may leave the map. If not yet, it has the log record them as spent. */
bool cfs_target_ids_release(const struct cfs_cluster_node *n, const uint32_t *ids, uint32_t count);

#endif
