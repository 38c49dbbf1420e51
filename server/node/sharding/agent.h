/* SPDX-License-Identifier: MIT */
/*
 * agent.h - runs the members that the shard table assigns to this node, and reports on them. It
 * starts one only by a view from the confirmed leader of shard 0, after that leader has accepted the
 * node's disks. It restarts a failed member, with backoff. Main reactor only.
 */
#ifndef CFS_SERVER_SHARDING_AGENT_H
#define CFS_SERVER_SHARDING_AGENT_H

#include "server/cluster/cluster.h"
#include "server/node/sharding/runner.h"

struct cfs_shard_agent;

/* NULL if out of memory. */
struct cfs_shard_agent *cfs_agent_new(struct cfs_cluster_node *node);
void cfs_agent_start(struct cfs_shard_agent *a);
/* NULL unless this node serves the shard now. */
struct cfs_runner *cfs_agent_runner(const struct cfs_shard_agent *a, uint32_t shard);
bool cfs_agent_has_members(const struct cfs_shard_agent *a);
/* Whether a member has its journal open on this target. */
bool cfs_agent_uses_target(const struct cfs_shard_agent *a, uint32_t target);
/* How many connections the members have accepted. */
unsigned cfs_agent_connections(const struct cfs_shard_agent *a);
void cfs_agent_notes(const struct cfs_shard_agent *a, struct cfs_notes *notes);

/* Each does to all members what runner.h describes. */
void cfs_agent_checkpoint(const struct cfs_shard_agent *a);
bool cfs_agent_retire(const struct cfs_shard_agent *a);
void cfs_agent_stop(struct cfs_shard_agent *a);
bool cfs_agent_busy(const struct cfs_shard_agent *a);
void cfs_agent_abandon(const struct cfs_shard_agent *a);
/* Accepts NULL. */
void cfs_agent_free(struct cfs_shard_agent *a);

#endif
