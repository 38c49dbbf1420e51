/* SPDX-License-Identifier: MIT */
/*
 * snapshot_nodes.h - keeps a directory of a deleted snapshot stale when its number is reused.
 *
 * A mount or a working directory can hold such a node for ever, and requests carry no generation.
 * The kernel fetches the directory's attributes before it uses the node again, so that is where
 * the generation is compared. Thread-safe; a daemon has one mount.
 */
#ifndef CFS_CLIENT_FUSE_SNAPSHOT_NODES_H
#define CFS_CLIENT_FUSE_SNAPSHOT_NODES_H

#include <claudefs/types.h>
#include <stdbool.h>

/* For each entry that the kernel is given. It then discards a node of another generation itself. */
void cfs_snapshot_node_given(const struct cfs_attr *attr);
/* Whether the kernel's node with that number belongs to an earlier snapshot. */
bool cfs_snapshot_node_is_stale(const struct cfs_attr *attr);

#endif
