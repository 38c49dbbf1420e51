/* SPDX-License-Identifier: MIT */
/*
 * conns.h - a thread's connections to nodes: at most one of each kind per node, opened on demand.
 *
 * A thread has CFS_THREAD_CONNS slots. Before it opens a connection it closes those of its own that
 * have been idle for a minute, and its least recently used one if the slots are full or the client
 * has used half of RLIMIT_NOFILE. Those with requests in flight, and the leader's, stay open.
 *
 * Shard 0 has its own connections. Each other shard has its own for metadata, and they all share
 * those for objects, which therefore outlive the session that opened them.
 */
#ifndef CFS_CLIENT_CONNS_H
#define CFS_CLIENT_CONNS_H

#include "client/core/thread.h"

/* False if the connection was made for an earlier session or leader. */
bool cfs_node_conn_current(const struct cfs_node_conn *nc, uint64_t session);
/* The thread's connection if it is open and usable under @session, else NULL. */
struct cfs_node_conn *cfs_conns_find(struct cfs_thread *t, uint32_t node, enum cfs_conn_kind kind,
				     uint64_t session);
/* After cfs_conns_find() found none: connects and says HELLO by @by_ns. 0, CFS_E_* or -errno. */
int cfs_conns_open(struct cfs_thread *t, uint32_t node, enum cfs_conn_kind kind, uint64_t session,
		   uint64_t by_ns, struct cfs_node_conn **ret_nc);
/* The same into a free @slot that belongs to no thread. The caller then sets its last_tag. */
int cfs_node_conn_open(struct cfs_client *c, struct cfs_node_conn *slot, uint32_t node,
		       enum cfs_conn_kind kind, uint64_t session, uint64_t by_ns);

/* Lists a connection that has said HELLO in the client's status, until cfs_link_entry_free(). */
struct cfs_link_entry *cfs_conns_publish(struct cfs_client *c, const struct cfs_rpc_conn *conn,
					 const char *use);

/* The CFS_HELLO_* of a connection to the leader. */
uint32_t cfs_client_hello_flags(const struct cfs_client *c, uint32_t shard);

#endif
