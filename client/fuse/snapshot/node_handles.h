/* SPDX-License-Identifier: MIT */
/*
 * node_handles.h - the client's own open files and directories, for requests that name only a node.
 *
 * A handle keeps read-ahead and the position in a listing from one request to the next. At most
 * 1,024 are open, each until it has been idle for 5 s. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_SNAPSHOT_NODE_HANDLES_H
#define CFS_CLIENT_FUSE_SNAPSHOT_NODE_HANDLES_H

#include "client/fs/op.h"

struct cfs_node_handles;

/* Returns 0 or -ENOMEM. */
int cfs_node_handles_create(struct cfs_node_handles **ret_table);
/* After cfs_node_handles_close_all(). */
void cfs_node_handles_destroy(struct cfs_node_handles *table);

/* Never waits. NULL if the node is not open; otherwise the caller ends with cfs_fh_put(). */
struct cfs_fh *cfs_node_handles_get(struct cfs_node_handles *table, uint64_t ino, bool is_dir);
/*
 * Opens the node for reading, if necessary. The handle is valid until the request has been served.
 * @flags: O_DIRECTORY, O_DIRECT or 0. Returns 0 or an errno.
 */
int cfs_node_handles_use(struct cfs_node_handles *table, struct cfs_op *op, uint64_t ino, int flags,
			 struct cfs_fh **ret_fh);
void cfs_node_handles_close_idle(struct cfs_node_handles *table, struct cfs_client *c);
void cfs_node_handles_close_all(struct cfs_node_handles *table, struct cfs_client *c);
unsigned cfs_node_handles_count(const struct cfs_node_handles *table);

#endif
