/* SPDX-License-Identifier: MIT */
/* disks.h - a node's own disks. */
#ifndef CFS_SERVER_CLUSTER_DISKS_H
#define CFS_SERVER_CLUSTER_DISKS_H

struct cfs_node;
struct cfs_notes;

void cfs_disks_notes(struct cfs_node *n, struct cfs_notes *notes);

#endif
