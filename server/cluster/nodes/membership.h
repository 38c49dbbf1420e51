/* SPDX-License-Identifier: MIT */
/*
 * membership.h - a metadata server's view of all nodes, and the leader's upkeep of the cluster map.
 *
 *   membership.c  takes the reports, and proposes each next map
 *   map_update.c  what the reports change in a map: addresses, new targets, up, down and out
 *   admission.h   which nodes and targets the leader trusts
 *   admin.c       what an administrator changes; admin_list.c what one is shown
 *
 * members_i.h covers the part of this that concerns Raft's own configuration.
 */
#ifndef CFS_SERVER_CLUSTER_MEMBERSHIP_H
#define CFS_SERVER_CLUSTER_MEMBERSHIP_H

#include "server/cluster/migration.h"
#include "server/cluster/nodes/roster.h"
#include "server/cluster/nodes/target_ids.h"

struct cfs_cluster_node;
struct json_t;

struct cfs_membership {
	struct cfs_cluster_node *node;
	struct cfs_roster roster;
	struct cfs_survey survey; /* see cfs_membership_survey() */
	uint64_t surveyed_epoch; /* 0: outdated */
	uint64_t ticked_ns;
	struct cfs_migration migration;
	/* the leader's */
	uint64_t proposed_index; /* of the map that is on its way through the log; 0: none */
	uint64_t planned_epoch, next_plan_ns, warned_ns;
	uint64_t replan_ns; /* when planned_epoch is planned again, because moves were held back */
	bool planned_in_pause; /* the last plan has left out rebalancing */
	uint64_t quarantine_paused_ns; /* until then */
	uint64_t inventory; /* that every target is proven to be complete for (admission.h), or 0 */
	struct cfs_stop_question {
		uint64_t asked_ns, repeated_ns; /* asked_ns 0: none is open */
		uint64_t waits_until_ns; /* for an answer, so rebalancing starts no moves */
		uint64_t commit; /* when it was asked */
		uint32_t challenge; /* see cfs_vitals_challenge() */
	} stop_question;
	struct cfs_removal { /* an empty target leaves the map before the request is repeated */
		uint32_t target;
		uint64_t until_ns;
	} removal;
	struct cfs_id_grants grants;
	bool wants_encryption; /* while `cluster enable encryption` proposes a map */
	uint32_t n_down;
	struct cfs_down_target {
		uint32_t id;
		uint64_t since_ns;
		uint64_t out_ns; /* when its data is rebuilt elsewhere; 0: never */
	} down[CFS_MAP_TARGETS_MAX];
};

/* NULL if out of memory. */
struct cfs_membership *cfs_membership_new(struct cfs_cluster_node *n);
void cfs_membership_free(struct cfs_membership *ms);

/* Four times a second. */
void cfs_membership_tick(struct cfs_membership *ms);
/* Fills in all of @reply but the leader's address. */
void cfs_membership_on_report(struct cfs_membership *ms, const struct cfs_report *report,
			      struct cfs_report_reply *reply);
/* The connection that brought this node's reports has ended. */
void cfs_membership_on_disconnect(struct cfs_membership *ms, const char *addr);
/* Of the node's current map, with this server's own report up to date. */
const struct cfs_survey *cfs_membership_survey(struct cfs_membership *ms);
/* Whether the reports tell of a failure, a return or damage that map and recovery have yet to take in. */
bool cfs_membership_is_ahead(struct cfs_membership *ms);
/* Raft has made this server the leader, or no longer. */
void cfs_membership_reset(struct cfs_membership *ms);

/**
 * cfs_membership_update() - as Raft's leader, proposes a new map if one is due.
 * Return: 0 if the current one is right; -EAGAIN if one is on its way or cannot be made yet; another
 * -errno, possibly with a line in the node's `why`.
 */
int cfs_membership_update(struct cfs_membership *ms);
/* Proposes an edited copy as the next epoch. Return: 0, -EAGAIN or another -errno. */
int cfs_membership_propose(struct cfs_membership *ms, struct cfs_map *map);
/* The same, in a log entry that raises the format level to @level. */
int cfs_membership_propose_at(struct cfs_membership *ms, struct cfs_map *map, enum cfs_level level);
/* A node of @map that is down or cannot follow @level, or NULL. */
const struct cfs_map_node *cfs_membership_below(struct cfs_membership *ms,
						const struct cfs_map *map, enum cfs_level level);
/* Starts to create the pool if that is enabled and possible. True while the caller should wait. */
bool cfs_membership_awaits_pool(struct cfs_membership *ms, enum cfs_pool_id pool);

/* map_update.c */
/* Return: 1 if it has changed the map, 0, -EAGAIN if a first map lacks a report, or -errno. */
int cfs_map_update(struct cfs_membership *ms, struct cfs_map *map);
/* On a follower: notes since when targets are down, so that an election delays no rebuild. */
void cfs_map_watch_down(struct cfs_membership *ms);
/* The weight of a target of this size. */
uint32_t cfs_size_weight(const struct cfs_target_report *t);
/* Adds a node with its targets. Return: 0, -EEXIST if an id is taken, -ENOSPC or -ENOMEM. */
int cfs_map_admit(struct cfs_map *map, const struct cfs_report *report);
/* Whether @t has the journal of a node that is configured with `dedicated_journal`. */
bool cfs_target_is_dedicated(const struct cfs_map *map, const struct cfs_survey *survey,
			     const struct cfs_target *t);
/* Whether no group has or had data on the node. */
bool cfs_map_node_is_empty(const struct cfs_map *map, const struct cfs_map_node *node);

/* admin_list.c: JSON arrays, which the caller owns */
struct json_t *cfs_membership_nodes_json(struct cfs_membership *ms);
struct json_t *cfs_membership_targets_json(struct cfs_membership *ms);
/* The paged reply to CFS_MEMBER_TARGET_LIST. */
struct json_t *cfs_membership_targets_page(struct cfs_membership *ms, uint64_t from);

#endif
