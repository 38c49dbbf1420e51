/* SPDX-License-Identifier: MIT */
/*
 * coordinator.h - the leader of shard 0 maintains the shard table and the view of all shards.
 *
 *   coordinator.c    reports, views, and the table in the log
 *   shard_plan.c     which nodes run a shard, and which of them leads
 *   shard_journals.c former members, and journals that the table cannot account for
 *   shard_budget.c   divides the free space
 *   shard_admin.c    what an administrator changes and is shown
 */
#ifndef CFS_SERVER_CLUSTER_COORDINATOR_H
#define CFS_SERVER_CLUSTER_COORDINATOR_H

#include "server/cluster/cluster.h"
#include "server/member/directory.h"

/* For free(). NULL if out of memory. */
struct cfs_coordinator *cfs_coordinator_new(struct cfs_cluster_node *node);
/* Before this server starts to lead, and after each entry while it does. Return: 0 or -errno. */
int cfs_coordinator_lead(struct cfs_coordinator *c);
int cfs_coordinator_applied(struct cfs_coordinator *c);

/* All others are for the leader. This one is due four times a second once a shard has been added. */
void cfs_coordinator_tick(struct cfs_coordinator *c);
/* Whether a tick is due even if no shard has been added. */
bool cfs_coordinator_has_news(const struct cfs_coordinator *c);
void cfs_coordinator_take_report(struct cfs_coordinator *c, const struct cfs_shard_report *report);
/* Answers SHARD_REPORT, once the leadership is confirmed. */
void cfs_coordinator_serve(struct cfs_coordinator *c, struct cfs_caller *caller,
			   const struct cfs_msg *msg);

const struct cfs_shard_table *cfs_coordinator_table(const struct cfs_coordinator *c);

/* Whether an administrator has taken the member's target @t out of use. */
static inline bool cfs_member_must_leave(const struct cfs_shard_member *m,
					 const struct cfs_target *t)
{
	return t->state >= CFS_TARGET_REMOVED ||
	       (t->state == CFS_TARGET_DRAINED && !(m->flags & CFS_MEMBER_DEDICATED));
}

/* Whether the administrator has put the shard on drained nodes. */
static inline bool cfs_shard_is_dedicated(const struct cfs_shard_entry *e)
{
	for (uint64_t i = 0; i < e->n_members; i++)
		if (e->members[i].flags & (CFS_MEMBER_DEDICATED | CFS_MEMBER_AWAITS_DEDICATED))
			return true;
	return false;
}

/* A bit for each shard with a member on @node of @map or, if that is NULL, on @target. */
uint64_t cfs_coordinator_shards_on(const struct cfs_coordinator *c, const struct cfs_map *map,
				   const struct cfs_map_node *node, uint32_t target);
/* Of those, the first that has no quorum without that member; 0: none; -EAGAIN: not known yet. */
int cfs_coordinator_depends_on(const struct cfs_coordinator *c, const struct cfs_map_node *node,
			       uint32_t target);

struct cfs_raft_group {
	unsigned voters, count;
	uint32_t targets[CFS_SHARD_MEMBERS_MAX]; /* with the journals of the voters that are current */
};
/* Of an added shard. */
struct cfs_raft_group cfs_coordinator_group(const struct cfs_coordinator *c, uint32_t shard);
/* The same once its leaving members have left, and its new ones vote. */
struct cfs_raft_group cfs_coordinator_next_group(const struct cfs_coordinator *c, uint32_t shard);
/* Whether @node has a running member that does not vote yet. */
bool cfs_coordinator_has_learner(const struct cfs_coordinator *c, uint32_t shard,
				 const struct cfs_map_node *node);

/* Whether the target, or its node, has reported too little free space for a new member. */
bool cfs_coordinator_lacks_space(const struct cfs_coordinator *c, uint32_t shard, uint32_t target);

/* The first running added shard that holds deletion; 0: none; -EAGAIN: not known yet. */
int cfs_coordinator_held_shard(const struct cfs_coordinator *c);

/* The first added shard that is not down, and has not reported the cluster's format level; or 0. */
uint32_t cfs_coordinator_shard_below_level(const struct cfs_coordinator *c);

/* shard_admin.c */
/* The status of a request with an enum cfs_shard_action, with a line or the reply in @why. */
uint32_t cfs_shard_admin(struct cfs_coordinator *c, const struct cfs_member_req *req,
			 char why[CFS_MEMBER_WHY_MAX]);
/* The same without the change. @ret_table is what it would lead to, valid until the next call. */
uint32_t cfs_shard_preview(struct cfs_coordinator *c, const struct cfs_member_req *req,
			   char why[CFS_MEMBER_WHY_MAX], const struct cfs_shard_table **ret_table);
/* An array with a row for each shard. */
struct json_t *cfs_shards_json(const struct cfs_coordinator *c, bool with_members);

#endif
