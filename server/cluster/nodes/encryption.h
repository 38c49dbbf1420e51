/* SPDX-License-Identifier: MIT */
/* encryption.h - what nodes report about encryption at rest, and what the leader makes of it. */
#ifndef CFS_SERVER_CLUSTER_ENCRYPTION_H
#define CFS_SERVER_CLUSTER_ENCRYPTION_H

#include "crypt/key_reading.h"
#include "server/cluster/cluster.h"

/* Further flags of a node's report. */
#define CFS_REPORT_KEY_FILE 0x10u /* one is configured */
#define CFS_REPORT_STATE_ON_LUKS 0x20u
#define CFS_REPORT_KEY_SHIFT 16 /* the upper half is the start of its current key's id */
/* A further flag of a target's report. */
#define CFS_TARGET_REPORT_ON_LUKS 64u

/* Starts zeroed. */
struct cfs_key_watch {
	uint64_t due_ns;
	struct cfs_key_reading *reading; /* on a helper thread, or NULL */
	uint32_t flags; /* for the report */
	char warning[CFS_KEY_WHY_MAX];
};
/* Reads the key file again every few seconds, and adds a note if it has a fault. */
void cfs_key_watch_update(struct cfs_key_watch *watch, const struct cfs_node_params *p,
			  struct cfs_notes *notes);
void cfs_key_watch_end(struct cfs_key_watch *watch);

/*
 * A cluster can require `encryption = required` of every node. The setting makes the node check its
 * own drives before it writes anything, which no verdict of another server could.
 */
bool cfs_encryption_is_required(const struct cfs_cluster_node *n);
/* Whether that rules out the node of this report. */
bool cfs_encryption_refuses(const struct cfs_cluster_node *n, const struct cfs_report *report);
/* On the leader: a node of @map that is not known to be up with the setting, or NULL. */
const struct cfs_map_node *cfs_encryption_find_plain(const struct cfs_cluster_node *n,
						     const struct cfs_map *map);
/* Whether the log entry of @map adds the requirement: at the founding, or on request. */
bool cfs_encryption_is_due(const struct cfs_cluster_node *n, const struct cfs_map *map);
/* For STATUS: what a further node needs. */
struct json_t *cfs_encryption_needs_json(const struct cfs_cluster_node *n);

/* On the leader: whether every other node has reported, or has had the time to. */
bool cfs_encryption_is_known(const struct cfs_cluster_node *n);
/* On the leader: the name of another node that has reported a key file, or NULL. */
const char *cfs_encryption_key_holder(const struct cfs_cluster_node *n);
/* On the leader: adds `encryption` to the health report, and appends to its warnings. */
void cfs_encryption_report(const struct cfs_cluster_node *n, struct json_t *report);

#endif
