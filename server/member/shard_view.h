/* SPDX-License-Identifier: MIT */
/*
 * shard_view.h - SHARD_REPORT: a node reports on its members of added shards, and the leader of
 * shard 0 answers with its view of all shards. See shard_table.h for the encoding.
 */
#ifndef CFS_SERVER_REPLICA_SHARD_VIEW_H
#define CFS_SERVER_REPLICA_SHARD_VIEW_H

#include "placement/map.h"
#include "server/member/shard_table.h"
#include "server/leader/budget.h"
#include "server/leader/trash.h"

#include <stdatomic.h>

enum cfs_member_phase {
	CFS_MEMBER_STARTING,
	CFS_MEMBER_FOLLOWING,
	CFS_MEMBER_LEADING,
	CFS_MEMBER_FAILED
};

/* What a shard's leader tells all other shards. */
struct cfs_shard_load {
	uint64_t volumes, inodes, objects, sessions, requests, state_bytes;
	uint64_t evictable_bytes, has_blobs;
	uint64_t garbage; /* changes when a sweep may find some */
	uint64_t full; /* its state cannot grow */
	uint64_t deletion_held; /* it was recovered, and that is not accepted yet */
	uint64_t short_of_space, frees_space;
	struct cfs_claim claim;
	/* It is not sent here, but with those of the others at the message's end. */
	struct cfs_trash_offer trash;
};

/* A journal that a recovery has written. It asks to replace all members of its shard. */
struct cfs_shard_seed {
	uint64_t life, generation; /* 0: none */
	uint64_t member, target, incarnation;
};

/* A life that is later than the entry's was added in a history that shard 0 has lost. */
static inline bool cfs_seed_supersedes(const struct cfs_shard_seed *seed,
				       const struct cfs_shard_entry *e)
{
	return (seed->life > e->life || (cfs_shard_exists(e) && seed->life == e->life)) &&
	       seed->generation > e->generation && seed->generation < UINT32_MAX &&
	       seed->member >= CFS_SHARDS_MAX && seed->member <= UINT32_MAX &&
	       seed->target <= UINT32_MAX;
}

struct cfs_member_report {
	uint64_t member;
	uint64_t phase; /* enum cfs_member_phase */
	uint64_t term, applied;
	struct cfs_shard_seed seed; /* of a member that is not listed yet */
	/* of a leader */
	uint64_t level; /* of its state, or 0 until it is founded */
	uint64_t retired, next_generation;
	uint64_t voters[CFS_SHARD_MEMBERS_MAX]; /* in its configuration; 0: none */
	uint64_t departed; /* a leaving member whose removal is committed, or 0 */
	uint64_t wanted_pools; /* a bit for each that a request waits for */
	struct cfs_shard_load load;
};

struct cfs_shard_report {
	uint64_t table_version; /* that the node has */
	uint64_t n_members, n_unknown;
	struct cfs_member_report members[CFS_SHARDS_MAX];
	struct cfs_journal_ref unknown[2 * CFS_SHARDS_MAX]; /* journals that this table lacks */
};

struct cfs_shard_status {
	uint64_t up;
	uint64_t leader, term; /* the last known */
	uint64_t successor; /* the member that should lead instead, or 0 */
	uint64_t running; /* a bit for each member of the entry */
	uint64_t floor;
	uint64_t budget;
	struct cfs_shard_load load; /* the last known */
};

/* Immutable once it is shared, so any thread may read it. */
struct cfs_shard_view {
	struct cfs_view_head {
		uint64_t table_version;
		uint64_t deletion_held;
		uint64_t s3, s3_tiered; /* of the metadata servers */
		uint64_t total_bytes, free_bytes;
		uint64_t n_targets; /* of `targets`, which only leaders get */
	} head;
	struct cfs_shard_table table; /* not sent to a node that has this version */
	struct cfs_shard_status status[CFS_SHARDS_MAX];
	uint64_t level; /* enum cfs_level; 0 until the leader has sent a view */
	uint64_t withheld_bytes; /* of the free space */
	uint64_t key_tag; /* server/s3/cluster_key.h */
	uint64_t rebuild_waits; /* for space; sent from level 6 on */
	uint64_t made_ns; /* not after it was asked for */
	_Atomic unsigned refs;
	struct cfs_target_report targets[]; /* by index in the map; zeros: no report */
};

size_t cfs_shard_report_encode(void *out, const struct cfs_shard_report *report);
/* Return: 0 or -EPROTO. */
[[nodiscard]] int cfs_shard_report_decode(const void *body, size_t len,
					  struct cfs_shard_report *ret);

/* NULL if out of memory. */
struct cfs_shard_view *cfs_shard_view_new(uint32_t n_targets);
/* Both accept NULL. */
struct cfs_shard_view *cfs_shard_view_get(struct cfs_shard_view *view);
void cfs_shard_view_put(struct cfs_shard_view *view);

/* The reply to @report; at most CFS_BODY_MAX bytes. */
size_t cfs_shard_view_encode(void *out, const struct cfs_shard_view *view,
			     const struct cfs_shard_report *report);
/* @known: the table that the report named. NULL if it is malformed, or if out of memory. */
struct cfs_shard_view *cfs_shard_view_decode(const void *body, size_t len,
					     const struct cfs_shard_table *known);

#endif
