/* SPDX-License-Identifier: MIT */
/* coordinator_i.h - what the coordinator's files share. Only the table outlives a leader. */
#ifndef CFS_SERVER_CLUSTER_COORDINATOR_I_H
#define CFS_SERVER_CLUSTER_COORDINATOR_I_H

#include "server/cluster/shards/coordinator.h"

/* For an election, or for all nodes to find a new leader of shard 0. */
#define SHARD_PATIENCE_NS (5 * CFS_NSEC_PER_SEC)

struct member_seen {
	uint64_t id, applied;
	enum cfs_member_phase phase;
	uint64_t heard_ns;
	uint64_t first_ns, last_ns; /* of its latest run; before that, when it was first listed */
};

struct shard_seen {
	uint64_t life, generation;
	struct cfs_shard_seed seed; /* the last that was offered */
	struct member_seen members[CFS_SHARD_MEMBERS_MAX]; /* as in the entry */
	struct cfs_member_report leader; /* the last from the highest term */
	uint64_t leader_ns;
	uint64_t floor;
	uint64_t due_index, next_due_index; /* a member below the first one lags */
	uint64_t budget, previous_budget, successor;
	uint64_t replaced_ns; /* a failed member */
	uint64_t asked_ns; /* to remove it */
	uint64_t spread_ns; /* when its racks were last reviewed */
};

struct cfs_coordinator {
	struct cfs_cluster_node *node;
	struct cfs_shard_table table; /* as applied */
	struct cfs_shard_table draft; /* for cfs_coordinator_propose() */
	bool proposing;
	bool previewing; /* the draft is not to be proposed */
	uint64_t since_ns, ticked_ns, saved_ns, due_ns, balanced_ns;
	struct shard_seen seen[CFS_SHARDS_MAX];
	unsigned n_unknown; /* reported, and not yet in a draft */
	struct cfs_journal_ref unknown[CFS_SHARDS_MAX * CFS_SHARD_MEMBERS_MAX];
};

enum member_condition {
	MEMBER_DOWN,
	MEMBER_FAILED,
	MEMBER_STARTING,
	MEMBER_LEARNER,
	MEMBER_LAGGING,
	MEMBER_FOLLOWER,
	MEMBER_LEADER
};

static inline uint64_t coordinator_now(const struct cfs_coordinator *c)
{
	return cfs_clock_boot_ns(c->node->host->p.clock);
}

/* coordinator.c */
bool cfs_coordinator_is_up(const struct cfs_coordinator *c, uint32_t shard);
/* Whether it has been without a leader for longer than an election takes. */
bool cfs_coordinator_is_down(const struct cfs_coordinator *c, uint32_t shard);
/* A new shard has lost a journal, and has no leader that could replace it. */
bool cfs_coordinator_cannot_form(const struct cfs_coordinator *c, uint32_t shard);
enum member_condition cfs_coordinator_condition(const struct cfs_coordinator *c, uint32_t shard,
						uint64_t index);
uint64_t cfs_coordinator_next_version(const struct cfs_coordinator *c);
/* Logs the draft, unless a table is on its way. */
void cfs_coordinator_propose(struct cfs_coordinator *c);

/* shard_plan.c; both work on the draft */
void cfs_shard_plan(struct cfs_coordinator *c);
/* Adds a member on @node or, if that is NULL, on the best one. False: no target is eligible. */
bool cfs_shard_plan_member(struct cfs_coordinator *c, uint32_t shard,
			   const struct cfs_map_node *node);
/* Adds members up to the wanted number, but never leaves two where there were fewer. */
void cfs_shard_plan_fill(struct cfs_coordinator *c, uint32_t shard);
/* Keeps the members in their racks, if they would otherwise move at once. */
void cfs_shard_plan_pin(struct cfs_coordinator *c, uint32_t shard);
void cfs_shard_plan_leaders(struct cfs_coordinator *c);

/* shard_journals.c */
void cfs_shard_take_unknown(struct cfs_coordinator *c, const struct cfs_shard_report *report);
/* Both add to the draft: the journals that were taken, and the members that it has dropped. */
void cfs_shard_record_unknown(struct cfs_coordinator *c);
void cfs_shard_record_former(struct cfs_coordinator *c);
/* Lets the unknown journals on @target be erased or, if that is NULL, all. */
void cfs_shard_give_up_unknown(struct cfs_shard_entry *e, const uint64_t *target);

/* shard_admin.c. Raises the map's number of shards to the draft's. Return: EAGAIN or ENOMEM. */
uint32_t cfs_shard_announce(const struct cfs_coordinator *c);

/* shard_budget.c */
void cfs_shard_divide_space(struct cfs_coordinator *c, uint64_t free_bytes);

#endif
