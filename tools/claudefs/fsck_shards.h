/* SPDX-License-Identifier: MIT */
/*
 * fsck_shards.h - gives fsck the metadata of the added shards that have a journal on a target. Each
 * is rebuilt from its checkpoint and log in a scratch directory, so the member is not changed.
 */
#ifndef CFS_TOOLS_FSCK_SHARDS_H
#define CFS_TOOLS_FSCK_SHARDS_H

#include "ring/loop.h"
#include "server/config/config.h"
#include "server/meta/meta.h"
#include "server/store/store.h"

struct fsck_shards_params {
	struct cfs_loop *loop;
	const struct cfs_config *cfg;
	struct cfs_meta *root; /* shard 0, which knows the current members; NULL on a storage node */
	void (*check)(void *arg, uint32_t shard, struct cfs_meta *meta);
	void (*fault)(void *arg, uint32_t shard, const char *text);
	void *arg;
};

/* Calls `check` or `fault` for each member. */
void fsck_shards(const struct fsck_shards_params *params, struct cfs_store *store);

#endif
