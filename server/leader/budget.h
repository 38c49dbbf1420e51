/* SPDX-License-Identifier: MIT */
/*
 * budget.h - a shard's part of the cluster's free space. Without a budget it may promise all of it.
 * All values are bytes of the pool that admit/space.c describes.
 */
#ifndef CFS_SERVER_SHARD_BUDGET_H
#define CFS_SERVER_SHARD_BUDGET_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_map;
struct cfs_shard;

struct cfs_budget {
	bool limited;
	bool stale; /* free space is no longer updated, so all new data counts as claimed */
	uint64_t limit; /* of its claim */
	uint64_t others_reserved; /* by fallocate on other shards */
};
void cfs_shard_set_budget(struct cfs_shard *s, const struct cfs_budget *budget);

struct cfs_claim {
	uint64_t claimed; /* reservations, grants, and commits that free space may not show yet */
	uint64_t reserved; /* of that */
	uint64_t wanted; /* beyond that, by a request that waits */
	uint64_t limit; /* in force */
};
struct cfs_claim cfs_shard_claim(struct cfs_shard *s);

/* Another shard is short of space: clients return their unused grants. As cfs_shard_room_coming(). */
bool cfs_shard_give_way(struct cfs_shard *s);

/* A writer or a rebuild needs more space than is free. Only that lets trash expire for space. */
void cfs_shard_space_is_awaited(struct cfs_shard *s);

/* For a shard whose own state has no map. */
void cfs_shard_set_map(struct cfs_shard *s, struct cfs_map *map);

#endif
