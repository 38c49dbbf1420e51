/* SPDX-License-Identifier: MIT */
/*
 * rivals.h - the first start after a recovery (docs/internals/recovery.md).
 *
 * A recovery replaces only the generations that its command knew of. Before the server listens, and
 * so can fence anyone, it asks the other nodes for their maps, and fails if one follows another.
 * Main reactor only.
 */
#ifndef CFS_SERVER_CLUSTER_RIVALS_H
#define CFS_SERVER_CLUSTER_RIVALS_H

struct cfs_cluster_node;

/* The map is loaded. Calls @go_on, possibly inside and within 3 s, or makes the host fail. */
void cfs_rivals_check(struct cfs_cluster_node *n, void (*go_on)(void *arg));
void cfs_rivals_close(struct cfs_cluster_node *n);

#endif
