/* SPDX-License-Identifier: MIT */
/*
 * port.h - an accepted connection's access to a replica. Reads wait here until the leadership is
 * confirmed, and the shard's replies are counted on their way out.
 */
#ifndef CFS_SERVER_REPLICA_PORT_H
#define CFS_SERVER_REPLICA_PORT_H

#include "server/member/replica.h"
#include "tls/rights.h"

struct cfs_port {
	struct cfs_replica *replica;
	struct cfs_caller *caller;
	struct cfs_net net;
	struct cfs_conn shim; /* what the shard sends to */
	struct cfs_list waiting;
	/* Sees each reply of the shard. The owner may set it after cfs_port_init(). */
	void (*replied)(struct cfs_port *port, const struct cfs_msg_hdr *reply);
	uint64_t session;
	bool in_shard;
};

void cfs_port_init(struct cfs_port *port, struct cfs_replica *replica, struct cfs_caller *caller);
const struct cfs_rights *cfs_port_rights(const struct cfs_port *port);
struct cfs_hello_rep cfs_port_hello_reply(const struct cfs_port *port);
/* After an accepted HELLO. The shard learns only of clients' connections. */
void cfs_port_open(struct cfs_port *port, uint64_t session, enum cfs_role role, uint32_t flags);

/* The pool that this request names as a file's layout; CFS_POOLS if it does not. */
enum cfs_pool_id cfs_port_layout(const struct cfs_port *port, const struct cfs_msg *msg);
/* A client's request, or its reply to a callback. */
void cfs_port_to_shard(struct cfs_port *port, struct cfs_msg *msg);
typedef void cfs_port_serve_fn(struct cfs_port *port, struct cfs_msg *msg);
/* Calls @serve once the replica is known to lead, or else answers the request itself. */
void cfs_port_as_leader(struct cfs_port *port, struct cfs_msg *msg, cfs_port_serve_fn *serve);

/* The shard is about to be replaced: closes the connection if the shard knows it. */
void cfs_port_leave_shard(struct cfs_port *port);
/* Instead of cfs_caller_ended(). */
void cfs_port_ended(struct cfs_port *port, int err);

#endif
