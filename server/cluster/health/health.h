/* SPDX-License-Identifier: MIT */
/*
 * health.h - the health of the cluster, as one report that every server in the quorum gives.
 *
 * The leader makes it from the nodes' reports and from what recovery has counted. Followers fetch
 * it once a second. Everything runs on the metadata reactor.
 */
#ifndef CFS_SERVER_CLUSTER_HEALTH_H
#define CFS_SERVER_CLUSTER_HEALTH_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_caller;
struct cfs_health;
struct cfs_msg;
struct cfs_cluster_node;
struct json_t;

/* NULL if out of memory. */
struct cfs_health *cfs_health_new(struct cfs_cluster_node *node);
void cfs_health_start(struct cfs_health *h);
/* Call it before the peer connections are closed. It and cfs_health_free() accept NULL. */
void cfs_health_close(struct cfs_health *h);
void cfs_health_free(struct cfs_health *h);

/* Whether this server leads, or is in contact with a leader. */
bool cfs_health_has_quorum(const struct cfs_health *h);
/* A node is stopping, so a follower must not repeat the leader's earlier `healthy`. */
void cfs_health_node_stops(struct cfs_health *h);
/* The report (docs/reference/observability.md), which the caller owns. */
struct json_t *cfs_health_json(struct cfs_health *h);
/* A warning that names the volumes of a shard without a quorum, for its removal by force. */
struct json_t *cfs_health_shard_loss(const struct cfs_health *h, uint32_t shard);
/* Answers CFS_OP_HEALTH_REPORT. */
void cfs_health_on_report(struct cfs_health *h, struct cfs_caller *caller,
			  const struct cfs_msg *msg);
/* On the leader, adds the last reports of the added shards to a cfs_tier_json(). */
void cfs_health_merge_s3(const struct cfs_health *h, struct json_t *status);
/* Likewise to a cfs_shard_held_json(). */
void cfs_health_merge_held(const struct cfs_health *h, struct json_t *rows);

#endif
