/* SPDX-License-Identifier: MIT */
/*
 * migration.h - raises a state that is below the previous release's format level.
 *
 * No shard leads below CFS_LEVEL_SERVED. Raft's leader of shard 0 first proposes the cluster map in
 * an entry of that level. That one entry is the whole migration, so a crash leaves the state before
 * or after it. An added shard follows with its first entry, once its view shows the level.
 */
#ifndef CFS_SERVER_CLUSTER_MIGRATION_H
#define CFS_SERVER_CLUSTER_MIGRATION_H

#include "base/version.h"
#include "placement/map.h"
#include "server/member/notes.h"
#include "server/meta/level.h"

#define CFS_LEVEL_SERVED ((enum cfs_level)CFS_PREVIOUS_LEVEL)

struct cfs_cluster_node;

struct cfs_migration {
	bool is_noted; /* in the state directory, as far as this process knows */
	uint64_t warned_ns;
};

bool cfs_migration_is_due(const struct cfs_cluster_node *n);
/* A running node of @map that is too old for it, a metadata server if there is one; or NULL. */
const struct cfs_map_node *cfs_migration_obstacle(const struct cfs_cluster_node *n,
						  const struct cfs_map *map);
/* On Raft's leader: whether it may propose @map in the raising entry now. */
bool cfs_migration_may_begin(struct cfs_cluster_node *n, const struct cfs_map *map);
/* Whenever the map is loaded: remembers that this server has seen a state to migrate. */
void cfs_migration_observe(struct cfs_cluster_node *n);
/* What the administrator must repeat, until the cluster is finalized. */
void cfs_migration_notes(const struct cfs_cluster_node *n, struct cfs_notes *notes);

#endif
