/* SPDX-License-Identifier: MIT */
/*
 * outsiders.h - running nodes that have data of this file system, but are not in the cluster map.
 * They joined in the part of the history that a recovery has lost. On the leader's main reactor.
 */
#ifndef CFS_SERVER_CLUSTER_OUTSIDERS_H
#define CFS_SERVER_CLUSTER_OUTSIDERS_H

#include "server/cluster/cluster.h"

#define CFS_OUTSIDERS_MAX 16u /* that are named at a time */

struct cfs_outsiders {
	unsigned count;
	const char *addrs[CFS_OUTSIDERS_MAX]; /* valid until the reactor goes on */
};

/* None unless there has been a recovery. */
struct cfs_outsiders cfs_outsiders_find(const struct cfs_cluster_node *n);
/* Whether the node at @addr is one, and a target of it has the id of a member's. */
bool cfs_outsider_conflicts(const struct cfs_cluster_node *n, const char *addr, uint32_t *ret_id);
/* Whether deletion may resume. Return: 0, EAGAIN, or EBUSY with a line in @why. */
int cfs_outsiders_check_accept(const struct cfs_cluster_node *n, char why[CFS_MEMBER_WHY_MAX]);

#endif
