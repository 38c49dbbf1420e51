/* SPDX-License-Identifier: MIT */
/* overview.h - the document behind the status page. */
#ifndef CFS_SERVER_NODE_OVERVIEW_H
#define CFS_SERVER_NODE_OVERVIEW_H

#include "server/reactor/peer.h"

struct cfs_node;
struct json_t;

/* The leader's last answer to one question. */
struct cfs_overview_copy {
	struct cfs_peer_call call;
	struct cfs_member_req req;
	bool calling;
	uint64_t asked_ns, value_ns;
	struct json_t *value; /* NULL: none */
	struct json_t *rows; /* of the pages so far */
};

struct cfs_overview {
	struct cfs_overview_copy nodes, targets, clients, shards, health, usage;
};

/* After the peer connections have ended. */
void cfs_overview_free(struct cfs_overview *o);

/* On the node's thread. Return: JSON text that the caller frees, or NULL if out of memory. */
char *cfs_node_overview(struct cfs_node *n, bool with_jobs);
/* The same for the metrics: the status document, and on the leader the load. */
char *cfs_node_measurements(struct cfs_node *n, bool with_jobs);

#endif
