/* SPDX-License-Identifier: MIT */
/* failover.h - may a request to a target be abandoned, because its caller has somewhere else to go? */
#ifndef CFS_CLIENT_FAILOVER_H
#define CFS_CLIENT_FAILOVER_H

#include "client/core/rpc.h"

/*
 * True if nodes other than @node, not known to be in trouble, can do the job: another copy for a
 * read, another placement group for a write. Also for a deletion, whose object the servers collect.
 */
bool cfs_can_fail_over(struct cfs_client *c, const struct cfs_call *call, uint32_t node);

#endif
