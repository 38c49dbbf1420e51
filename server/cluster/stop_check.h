/* SPDX-License-Identifier: MIT */
/* stop_check.h - whether the cluster can spare a node: the leader's answer to ok-to-stop. */
#ifndef CFS_SERVER_CLUSTER_STOP_CHECK_H
#define CFS_SERVER_CLUSTER_STOP_CHECK_H

#include "server/cluster/cluster.h"

/*
 * @node: of the current map. An approval rests only on reports that have arrived since the question,
 * and on writes and probes that the other nodes have made since then.
 * Return: 0; EAGAIN: ask again; or EPERM with static text in @ret_why.
 */
int cfs_stop_check(struct cfs_cluster_node *n, const struct cfs_map_node *node,
		   const char **ret_why);

#endif
