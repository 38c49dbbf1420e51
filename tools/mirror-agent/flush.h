/* SPDX-License-Identifier: MIT */
/*
 * flush.h - has the clients write back their data in a tree, on all its shards at once.
 *
 * A shard answers when its slowest client has. The requests therefore run in threads of their own,
 * which may outlast the flush's owner.
 */
#ifndef CFS_MIRROR_FLUSH_H
#define CFS_MIRROR_FLUSH_H

#include "tools/mirror-agent/agent.h"

struct cfs_tree_flush;

/* @shards has a bit for each. NULL without memory. */
struct cfs_tree_flush *cfs_flush_start(struct cfs_agent *agent, uint64_t tree, uint64_t shards,
				       bool lossless);
/* Until all shards have answered, @wake_fd is readable, or @timeout_ms have passed. */
void cfs_flush_wait(const struct cfs_tree_flush *flush, int wake_fd, uint64_t timeout_ms);
/* That of CFS_MIRROR_FLUSH, or -EINPROGRESS. It is 0 for other shards, and for a NULL @flush. */
int cfs_flush_result(const struct cfs_tree_flush *flush, uint32_t shard);
/* Cancels what is left of it. @flush may be NULL. */
void cfs_flush_end(struct cfs_tree_flush *flush);

#endif
