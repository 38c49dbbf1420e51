/* SPDX-License-Identifier: MIT */
/*
 * node_i.h - what the files of a node share.
 *
 *   node.c      composes the parts; start and stop
 *   root.c      ties the member of shard 0 (sharding/member.h) to the cluster
 *   conn.c      accepts connections, checks HELLO, and passes them to a member or a data reactor
 *   services.c  the requests that only shard 0 serves
 *   disks.c     whether the configured disks belong together
 *   status.c    STATUS
 */
#ifndef CFS_SERVER_NODE_NODE_I_H
#define CFS_SERVER_NODE_NODE_I_H

#include "base/list.h"
#include "server/cluster/events/events.h"
#include "server/node/backup.h"
#include "server/node/node.h"
#include "server/node/outdated.h"
#include "server/node/overview.h"
#include "server/node/sharding/agent.h"

#define NODE_HELLO_NS (5 * CFS_NSEC_PER_SEC)

/* a connection on the main reactor */
struct node_conn {
	struct cfs_member_conn conn;
	bool detaching;
	char reporter[CFS_ADDR_BYTES]; /* the node whose reports it carries, or "" */
	struct cfs_timer hello;
	struct cfs_hello moving; /* while it is detaching, to move to another thread */
	struct cfs_hello_rep hello_rep;
};

struct cfs_node {
	struct cfs_host host;
	struct cfs_cluster_node cluster;
	struct cfs_tasks tasks;
	struct cfs_shard_agent *agent;
	struct cfs_member member; /* of shard 0; never opened on a storage node */
	struct cfs_replica *root; /* its replica */
	struct cfs_timer timer; /* starting, or stopping */
	void (*stopped)(void *arg);
	bool stores_stopped;
	uint64_t born_ns, open_ns;
	struct cfs_overview overview;
	struct cfs_outdated outdated;
	struct cfs_ledger *ledger; /* usage.c; or NULL */
	uint64_t ledger_epoch;
	struct cfs_revocations *revocations; /* NULL: no TLS */
	time_t client_expiry; /* no client's certificate expires earlier; 0: none has one */
	bool enrolling; /* see enrol.h */
};

/* node.c. These two end the start: 0 or -errno with the host's `why`; and started() */
int cfs_node_listen(struct cfs_node *n);
void cfs_node_serve(struct cfs_node *n);

/* root.c */
void cfs_node_root_init(struct cfs_node *n);
/* blocking; 0, or -errno with the host's `why`. cfs_replica_start() then leads to cfs_node_serve() */
int cfs_node_root_open(struct cfs_node *n);

/* conn.c */
extern const struct cfs_conn_handler cfs_node_handler;
/* as struct cfs_cluster_hooks has it */
void cfs_node_visit_clients(void *node, cfs_client_visit_fn *visit, void *arg);

/* services.c */
extern const struct cfs_handler cfs_node_services[];

#endif
