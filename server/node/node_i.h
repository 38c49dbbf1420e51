/* SPDX-License-Identifier: MIT */
/*
 * node_i.h - what the files of a node share.
 *
 *   node.c    composes the parts; start and stop
 *   root.c    the replica of shard 0, its leader's jobs, and how it is tied to the cluster
 *   conn.c    connections: HELLO, and who answers which opcode
 *   disks.c   whether the configured disks belong together
 *   status.c  STATUS
 */
#ifndef CFS_SERVER_NODE_NODE_I_H
#define CFS_SERVER_NODE_NODE_I_H

#include "base/list.h"
#include "server/cluster/cluster.h"
#include "server/node/backup.h"
#include "server/node/node.h"
#include "server/node/overview.h"
#include "server/recovery/compact.h"
#include "server/recovery/destage.h"
#include "server/recovery/purge.h"
#include "server/member/port.h"
#include "server/node/sharding/agent.h"

#define NODE_HELLO_NS		(5 * CFS_NSEC_PER_SEC)

/* a connection on the main reactor */
struct node_conn {
	struct cfs_list link;
	struct cfs_node *n;
	struct cfs_caller caller;
	struct cfs_port port;
	bool ready;
	uint32_t role;
	char reporter[CFS_ADDR_BYTES];	/* the node whose reports it carries, or "" */
	struct cfs_timer hello;
	struct cfs_runner_hello moving;	/* while it moves to another thread */
	struct cfs_hello_rep hello_rep;
};

struct cfs_node {
	struct cfs_host host;
	struct cfs_backup backup;
	struct cfs_cluster_node cluster;
	struct cfs_tasks tasks;
	struct cfs_shard_agent *agent;
	struct cfs_replica replica, *root;	/* of shard 0; never opened on a storage node */
	/* what its leader does */
	struct cfs_purge purge;
	struct cfs_compact *compact;
	struct cfs_destage *destage;
	struct cfs_timer timer;		/* starting, or stopping */
	void (*stopped)(void *arg);
	bool stores_stopped;
	uint64_t born_ns, open_ns;
	struct cfs_overview overview;
	struct cfs_revocations *revocations;	/* NULL: no TLS */
	bool enrolling;			/* see enrol.h */
	struct cfs_list conns;
	unsigned n_conns;
};

/* node.c. These two end the start: 0 or -errno with the host's `why`; and started() */
int cfs_node_listen(struct cfs_node *n);
void cfs_node_serve(struct cfs_node *n);

/* root.c */
void cfs_node_root_init(struct cfs_node *n);
/* blocking; 0, or -errno with the host's `why` */
int cfs_node_root_open(struct cfs_node *n);
/* goes on to cfs_node_serve(), or fails the host */
void cfs_node_root_start(struct cfs_node *n);
void cfs_node_root_notes(const struct cfs_node *n, struct cfs_notes *notes);
void cfs_node_root_stop(struct cfs_node *n);
const char *cfs_node_root_busy(const struct cfs_node *n);
void cfs_node_root_abandon(struct cfs_node *n);
void cfs_node_root_free(struct cfs_node *n);

/* conn.c */
extern const struct cfs_conn_handler cfs_node_handler;
void cfs_node_conns_close(struct cfs_node *n);
/* closes those that the root's shard knows */
void cfs_node_conns_leave_shard(struct cfs_node *n);
/* as struct cfs_cluster_hooks has it */
void cfs_node_visit_clients(void *node, cfs_client_visit_fn *visit, void *arg);

#endif
