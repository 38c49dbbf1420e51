/* SPDX-License-Identifier: MIT */
/* health_slow.h - `slow_operations` in the health report, and in the parts of added shards. */
#ifndef CFS_SERVER_CLUSTER_HEALTH_SLOW_H
#define CFS_SERVER_CLUSTER_HEALTH_SLOW_H

struct cfs_replica;
struct json_t;

/* Adds those of one shard. On its thread. */
void cfs_health_add_slow(const struct cfs_replica *r, struct json_t *report);
/* Keeps the oldest of both. The part of an older server has none. */
void cfs_health_merge_slow(struct json_t *report, const struct json_t *part);
/* Once all shards are merged: appends a line for each of the oldest to `warnings`. */
void cfs_health_warn_slow(struct json_t *report);

#endif
