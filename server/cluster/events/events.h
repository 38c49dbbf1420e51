/* SPDX-License-Identifier: MIT */
/*
 * events.h - a node's part in the event history (claudefs/wire_events.h). Metadata reactor only.
 *
 *   events.c    exchanges the events, stores them, and answers requests
 *   changes.c   derives events from the map and the health report
 *   finding.c   tells whether two lines of health reports are about the same thing
 *   commands.c  describes administrative requests
 */
#ifndef CFS_SERVER_CLUSTER_EVENTS_EVENTS_H
#define CFS_SERVER_CLUSTER_EVENTS_EVENTS_H

#include "server/cluster/cluster.h"

static inline struct cfs_event_source cfs_events_source(const struct cfs_cluster_node *n)
{
	return (struct cfs_event_source){ n->event_log, n->host };
}

/* Sets `events` and `event_log` of @n, once its cluster is known. Return: 0 or -ENOMEM. */
int cfs_events_open(struct cfs_cluster_node *n);
/* These three accept NULL. Free it after the peer connections and the shards have ended. */
void cfs_events_start(struct cfs_events *e);
void cfs_events_close(struct cfs_events *e);
void cfs_events_free(struct cfs_events *e);
/* Answers CFS_OP_EVENTS_ADD or CFS_OP_EVENTS_LIST. @e may be NULL. */
void cfs_events_serve(struct cfs_events *e, struct cfs_caller *caller, const struct cfs_msg *msg);
/*
 * A new array of the newest CFS_EVENTS_PAGE_MAX events, the newest first. It is for readers without
 * credentials, so it omits volume commands, which name users' files.
 */
struct json_t *cfs_events_newest_json(struct cfs_events *e);
/* Whether the command @id, which is not 0, is among the latest that were passed here. */
bool cfs_events_is_repeat(struct cfs_events *e, uint64_t id);

/* changes.c. Every metadata server follows the changes, so that a new leader knows what is new. */
struct cfs_event_baseline {
	struct cfs_map *map;
	char state[16];
	struct json_t *lines,
		*seen; /* by key: the findings in the history, and in the last report */
	unsigned leaderless; /* consecutive looks */
};
void cfs_changes_of_map(struct cfs_event_baseline *c, struct cfs_cluster_node *n);
/* Once a second. */
void cfs_changes_of_health(struct cfs_event_baseline *c, struct cfs_cluster_node *n);
void cfs_changes_clear(struct cfs_event_baseline *c);

/* commands.c: records the outcome of a request that changes something, unless it is to be repeated */
void cfs_events_command(const struct cfs_cluster_node *n, const struct cfs_caller *caller,
			const struct cfs_member_req *req, uint32_t status, const char *why);
void cfs_events_s3_command(const struct cfs_cluster_node *n, const struct cfs_caller *caller,
			   const struct cfs_msg *msg);

#endif
