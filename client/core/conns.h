/* SPDX-License-Identifier: MIT */
/*
 * conns.h - a connection to a node that has said HELLO.
 *
 * Calls share theirs (conn_pool.h). Only the engine and the lock thread, which keep many requests in
 * flight by themselves, own one.
 *
 * Each shard has its own connections for metadata. Shard 0 also has its own for objects. The others
 * share those, which therefore outlive the session that opened them.
 */
#ifndef CFS_CLIENT_CONNS_H
#define CFS_CLIENT_CONNS_H

#include <claudefs/wire_shard.h>

#include "client/core/thread.h"

#define CFS_CONN_OPEN_MS 5000u /* for connecting and HELLO together */

/* What a request needs of a connection. */
struct cfs_conn_key {
	uint32_t node;
	enum cfs_conn_kind kind;
	uint64_t session;
};

/* For requests to @node as the leader of the session's shard. */
static inline struct cfs_conn_key cfs_leader_key(uint32_t node, uint64_t session)
{
	return (struct cfs_conn_key){ node,
				      cfs_shard_of(session) ? CFS_CONN_SHARD : CFS_CONN_CONTROL,
				      session };
}

/* Whether it is of the key's kind and shard, whatever the session. */
bool cfs_node_conn_serves(const struct cfs_node_conn *nc, const struct cfs_conn_key *key);
/* False if the connection was made for an earlier session or leader. */
bool cfs_node_conn_current(const struct cfs_node_conn *nc, uint64_t session);
/**
 * cfs_node_conn_open() - connect a closed @nc, and say HELLO by @by_ns.
 * @spare: see CFS_HELLO_SPARE
 * Return: 0, the server's status, or -errno. -EMFILE: half of cfs_sizing.sockets are in use.
 */
int cfs_node_conn_open(struct cfs_client *c, struct cfs_node_conn *nc,
		       const struct cfs_conn_key *key, bool spare, uint64_t by_ns);
/* The same for a connection that the caller cannot do without, and so beyond cfs_sizing.sockets. */
int cfs_node_conn_open_needed(struct cfs_client *c, struct cfs_node_conn *nc,
			      const struct cfs_conn_key *key, bool spare, uint64_t by_ns);
/* Of all clients in this process. */
unsigned cfs_conns_in_process(void);
void cfs_conns_reset_in_child(void);
/* @by_ns, or the earlier time at which a search for the leader gives up connecting to @node. */
uint64_t cfs_leader_deadline_ns(const struct cfs_client *c, uint32_t node, uint64_t by_ns);

/* Lists a connection that has said HELLO in the client's status, until cfs_link_entry_free(). */
struct cfs_link_entry *cfs_conns_publish(struct cfs_client *c, const struct cfs_rpc_conn *conn,
					 const char *use);

/* The CFS_HELLO_* of a connection to the leader. */
uint32_t cfs_client_hello_flags(const struct cfs_client *c, uint32_t shard);

#endif
