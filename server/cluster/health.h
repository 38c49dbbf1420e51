/* SPDX-License-Identifier: MIT */
/*
 * health.h - the health of the cluster, as one report that every server in the quorum gives.
 *
 * The leader scans the extents of all files and asks the members which of the objects they hold.
 * Followers fetch its report once a second. Everything runs on the node's thread.
 */
#ifndef CFS_SERVER_CLUSTER_HEALTH_H
#define CFS_SERVER_CLUSTER_HEALTH_H

#include <claudefs/types.h>
#include <stdbool.h>
#include <stdint.h>

struct cfs_health;
struct cfs_msg;
struct cfs_node;
struct json_t;
struct node_conn;

/* NULL if out of memory. */
struct cfs_health *cfs_health_new(struct cfs_node *node);
void cfs_health_start(struct cfs_health *h);
/* Call it before the peer connections are closed. It and cfs_health_free() accept NULL. */
void cfs_health_close(struct cfs_health *h);
void cfs_health_free(struct cfs_health *h);

/* Whether this server leads, or is in contact with a leader. */
bool cfs_health_has_quorum(const struct cfs_health *h);
/* The report (docs/observability.md), which the caller owns. */
struct json_t *cfs_health_json(struct cfs_health *h);

/* Answer CFS_OP_HEALTH_PROBE and CFS_OP_HEALTH_REPORT. */
void cfs_health_on_probe(struct cfs_health *h, struct node_conn *nc, const struct cfs_msg *msg);
void cfs_health_on_report(struct cfs_health *h, struct node_conn *nc, const struct cfs_msg *msg);

/* Events on this server's replicas. @target is an index into the node's targets. */
void cfs_health_note_corrupt(struct cfs_health *h, unsigned target, const struct cfs_oid *oid);
void cfs_health_note_rewritten(struct cfs_health *h, unsigned target, const struct cfs_oid *oid);
void cfs_health_note_missing(struct cfs_health *h);
void cfs_health_note_scrub_pass(struct cfs_health *h);

#endif
