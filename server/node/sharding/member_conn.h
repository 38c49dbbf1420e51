/* SPDX-License-Identifier: MIT */
/*
 * member_conn.h - a member's accepted connections, and the dispatcher of their messages. The main
 * reactor accepts every connection for shard 0, checks its HELLO, and may pass it to another member.
 */
#ifndef CFS_SERVER_SHARDING_MEMBER_CONN_H
#define CFS_SERVER_SHARDING_MEMBER_CONN_H

#include "server/member/port.h"
#include "server/node/sharding/member.h"

/* A HELLO whose version, cluster and role the node has checked. */
struct cfs_hello {
	struct cfs_msg_hdr hdr;
	enum cfs_role role;
	uint32_t flags;
};

/* Embedded by the member's owner, which also has the connection's handler. */
struct cfs_member_conn {
	struct cfs_list link;
	struct cfs_caller caller;
	struct cfs_port port;
	struct cfs_volume_command *commands; /* volume_events.h */
	bool greeted;
	enum cfs_role role; /* once it is greeted */
};

/* Who may send a request, and when it is served. */
enum cfs_handler_flags {
	CFS_FROM_WORKER = 1 << CFS_ROLE_WORKER,
	CFS_FROM_CALLBACK = 1 << CFS_ROLE_CALLBACK,
	CFS_FROM_ADMIN = 1 << CFS_ROLE_ADMIN,
	CFS_FROM_PEER = 1 << CFS_ROLE_PEER,
	CFS_FROM_CLIENT = CFS_FROM_WORKER | CFS_FROM_CALLBACK,
	CFS_FROM_ANY = CFS_FROM_CLIENT | CFS_FROM_ADMIN | CFS_FROM_PEER,
	CFS_ONE_WAY = 1 << 8, /* it has no reply, and takes no credit */
	CFS_NEEDS_LOG = 1 << 9, /* a storage node refuses it for shard 0 */
	CFS_NEEDS_LEADER = 1 << 10, /* it waits until the leadership is confirmed */
	CFS_NOT_CONFINED = 1 << 11, /* the reply names other clients and files */
};

/* A table of these ends with a zeroed one. The first that fits the opcode and the role is used. */
struct cfs_handler {
	uint16_t first_opcode, last_opcode;
	enum cfs_handler_flags flags;
	cfs_port_serve_fn *serve;
};
#define CFS_HANDLER(opcode, flags, serve) { (opcode), (opcode), (flags), (serve) }

/* member_query.c */
extern const struct cfs_handler cfs_member_handlers[];

/* @free_conn gets `caller` once the connection has ended and no request refers to it. */
void cfs_member_conn_open(struct cfs_member_conn *c, struct cfs_member *m, struct cfs_conn *conn,
			  void (*free_conn)(struct cfs_caller *caller));
/* The status with which the member answers: 0, CFS_E_NOTLEADER or CFS_E_BADSESSION. */
uint32_t cfs_member_check_hello(const struct cfs_member *m, const struct cfs_hello *hello);
/* Answers HELLO. A refusal closes the connection. */
void cfs_member_conn_greet(struct cfs_member_conn *c, const struct cfs_hello *hello);
/* False if the connection is closing or its host is ending: its messages are dropped. */
bool cfs_member_conn_is_live(const struct cfs_member_conn *c);
/* A message on a live connection that has been greeted. */
void cfs_member_conn_dispatch(struct cfs_member_conn *c, struct cfs_msg *msg);
/* It has ended, or moved to another thread. This may free it. */
void cfs_member_conn_ended(struct cfs_member_conn *c, int err);

#endif
