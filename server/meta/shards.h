/* SPDX-License-Identifier: MIT */
/*
 * shards.h - the replicated life cycle of shards: the table on shard 0, and the founding and
 * retirement of each other shard. Format level 2. cfs_shard_propose() accepts the three records.
 */
#ifndef CFS_SERVER_META_SHARDS_H
#define CFS_SERVER_META_SHARDS_H

#include "server/meta/meta.h"

/* On shard 0. The body replaces the table, which is opaque but for its first le64, the version. */
#define CFS_LOG_SHARDS 0x1010u
#define CFS_SHARD_TABLE_BYTES_MAX (64u << 10)

/*
 * On other shards; only the first one takes effect. Shard ids are reused, so it advances the inode
 * and session counters to @generation (generation.h).
 */
#define CFS_LOG_FOUND 0x1011u
struct cfs_found_rec {
	cfs_le64 life; /* not 0 */
	cfs_le32 generation;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_found_rec) == 16, "cfs_found_rec");

/*
 * No body. Takes effect only without volumes, open intents, unlinked open files and tree jobs. New
 * volumes are then refused.
 */
#define CFS_LOG_RETIRE 0x1012u

/* @out holds CFS_SHARD_TABLE_BYTES_MAX. Return: 0, -ENOENT if there is no table, or -errno. */
int cfs_meta_shard_table(struct cfs_meta *m, void *out, uint32_t *ret_len);

/* These take constant time. */
uint64_t cfs_meta_shard_table_version(const struct cfs_meta *m); /* 0 without a table */
uint64_t cfs_meta_shard_life(const struct cfs_meta *m); /* 0 before CFS_LOG_FOUND */
bool cfs_meta_shard_retired(const struct cfs_meta *m);
uint64_t cfs_meta_shard_volumes(const struct cfs_meta *m); /* including nested ones, and `/` */

/* Reports the paths of up to @max junctions to @shard. Return: how many there are, or -errno. */
int cfs_meta_junctions(struct cfs_meta *m, uint32_t shard, unsigned max,
		       void (*fn)(void *arg, const char *path), void *arg);

#endif
