/* SPDX-License-Identifier: MIT */
/*
 * wire_names.h - a node's host name. Every node sends it to every metadata server when it starts,
 * and again every ten seconds. The reply has no body.
 */
#ifndef CLAUDEFS_WIRE_NAMES_H
#define CLAUDEFS_WIRE_NAMES_H

#include <claudefs/wire_map.h>

#define CFS_OP_NODE_NAME 145
#define CFS_HOST_NAME_BYTES 72u /* with the NUL */

struct cfs_node_name_req {
	char addr[CFS_ADDR_BYTES];
	char host[CFS_HOST_NAME_BYTES]; /* letters, digits, '.', '-' and '_'; empty: it has none */
};
_Static_assert(sizeof(struct cfs_node_name_req) == 128, "cfs_node_name_req");

#endif
