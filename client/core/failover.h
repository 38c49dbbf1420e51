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

typedef bool cfs_is_recalled_fn(struct cfs_client *c, uint64_t ino);
/*
 * The calling thread now fetches the data of @ino, and a recall of that file ends its waits for
 * targets that do not answer. With NULL for @is_recalled, it has finished.
 */
void cfs_fetch_yields_to(struct cfs_client *c, cfs_is_recalled_fn *is_recalled, uint64_t ino);

#endif
