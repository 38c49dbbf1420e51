/* SPDX-License-Identifier: MIT */
/*
 * fence.h - keeps metadata from before a forced recovery out of use (docs/internals/recovery.md).
 *
 * A metadata server that meets a later generation than its log's notes that in its state directory
 * and its disks' labels, and stops its log at once. Its reports fence the other members for a
 * moment, and then it exits. Other nodes ignore servers of earlier generations.
 * Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_FENCE_H
#define CFS_SERVER_CLUSTER_FENCE_H

#include <claudefs/wire_recover.h>
#include <stdbool.h>

#define CFS_FENCE_FILE "fenced"
#define CFS_FENCE_TEXT                                                                      \
	"has metadata from before a forced recovery: run 'claudefs cluster rejoin' on it, " \
	"which discards that metadata and keeps the file data"

struct cfs_cluster_node;

/* The newest that the node's disks, map or log have. */
uint32_t cfs_fence_generation(const struct cfs_cluster_node *n);
/* The generation that has fenced the server with this state directory; 0: none. */
uint32_t cfs_fence_read(int state_fd, const uint8_t cluster[16]);
/* The log has been read. Return: 0, or -ESTALE with one line in the host's `why`. */
int cfs_fence_check_log(struct cfs_cluster_node *n);
/* Another node of this file system has that generation. True if this server is fenced. */
bool cfs_fence_meet(struct cfs_cluster_node *n, uint32_t generation);
void cfs_fence_tick(struct cfs_cluster_node *n);

#endif
