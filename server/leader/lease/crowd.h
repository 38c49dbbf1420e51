/* SPDX-License-Identifier: MIT */
/*
 * crowd.h - many sessions change one directory at once (docs/internals/lease-protocol.md).
 *
 * Each change would recall every holder before any answer has narrowed a lease. So one request
 * leads, and the others follow: they wait without keys for those of its recalls that they would have
 * to repeat, and start again.
 */
#ifndef CFS_SERVER_LEADER_LEASE_CROWD_H
#define CFS_SERVER_LEADER_LEASE_CROWD_H

#include "server/leader/lease/recall.h"

/* Before a request builds its recalls: finds the directory in which it may lead. */
void crowd_choose(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp);
/* The followers of the recall's request wait for its answer. */
void crowd_share(struct shard_brk *b);
/* They no longer do. It must precede a change of b->op, and may be repeated. */
void crowd_unshare(struct cfs_shard *s, struct shard_brk *b);
/* Before a request takes its keys. */
enum verdict crowd_follow(struct cfs_shard *s, struct shard_op *op, const struct cfs_footprint *fp);
/* The request that a follower waits for, or NULL. */
const struct shard_op *crowd_leader(struct cfs_shard *s, const struct shard_op *op);

#endif
