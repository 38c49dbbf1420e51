/* SPDX-License-Identifier: MIT */
/* route.h - which shard a request belongs to, and which nodes run that shard. */
#ifndef CFS_CLIENT_CORE_ROUTE_H
#define CFS_CLIENT_CORE_ROUTE_H

#include "client/core/client.h"

/* The shard of the first inode or object in the body, or call->shard if it has none. */
struct cfs_mds *cfs_call_mds(struct cfs_client *c, const struct cfs_call *call);

/* Node @failed does not lead the shard: selects the next candidate, unless another thread has. */
void cfs_mds_next_leader(struct cfs_mds *m, uint32_t failed);

/**
 * cfs_mds_locate() - update the members of a shard other than 0. Takes at most three seconds.
 * @cursor: kept by the caller, so that repeated calls ask all nodes in turn
 * Return: 0; -ENOENT if the leader of shard 0 knows no such shard; -EAGAIN without an answer.
 */
int cfs_mds_locate(struct cfs_mds *m, uint32_t *cursor);

#endif
