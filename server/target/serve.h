/* SPDX-License-Identifier: MIT */
/*
 * serve.h - answers OBJ_* messages. No data is copied: the store writes from the receive buffer,
 * and a reply is sent from the store's read buffer.
 */
#ifndef CFS_SERVER_TARGET_SERVE_H
#define CFS_SERVER_TARGET_SERVE_H

#include "server/reactor/opstat.h"
#include "server/target/request.h"

#define CFS_CALLER_READABLE 16u

/* An accepted connection, embedded by its owner. It outlives the socket while requests refer to it. */
struct cfs_caller {
	struct cfs_reactor *reactor;
	struct cfs_conn *conn; /* NULL: it has ended */
	bool is_server, closing;
	bool pinned; /* it is not reclaimed when idle; nor is a server's */
	unsigned refs;
	uint32_t in_flight;
	struct cfs_op_starts starts;
	/* what the metadata has confirmed for the connection's certificate */
	cfs_le64 sessions[CFS_SHARDS_MAX];
	struct cfs_oid readable[CFS_CALLER_READABLE];
	void (*free)(struct cfs_caller *caller);
};

void cfs_caller_put(struct cfs_caller *c);
void cfs_caller_close(struct cfs_caller *c);
/* Logs the peer's fault, once, and closes. */
void cfs_caller_refuse(struct cfs_caller *c, const char *why);
/* Counts a request. False if it exceeds the credits, which closes the connection. */
bool cfs_caller_admit(struct cfs_caller *c, const struct cfs_msg_hdr *req);
/* Counts a reply that the owner sends itself. */
void cfs_caller_answered(struct cfs_caller *c, const struct cfs_msg_hdr *reply);
/* Both are safe after the connection has ended. payload_done is always called. */
void cfs_caller_send(struct cfs_caller *c, struct cfs_send *send);
void cfs_caller_reply(struct cfs_caller *c, const struct cfs_msg_hdr *req, uint32_t status,
		      const void *body, uint32_t body_len);
/* Logs why a connection has ended, if that is unusual. */
void cfs_caller_ended(struct cfs_caller *c, int err);

static inline bool cfs_is_object_op(uint16_t opcode)
{
	return opcode >= CFS_OP_OBJ_WRITE && opcode <= CFS_OP_OBJ_DIGEST;
}
void cfs_serve_object(struct cfs_caller *c, struct cfs_msg *msg);
/* Whether the body of an ACCESS request is well-formed. */
bool cfs_access_is_valid(const struct cfs_msg *msg);

/* Whether there is a data reactor to take a connection. */
bool cfs_service_takes_conns(const struct cfs_service *s);
/* Moves a connection to one, which sends the reply to its HELLO. */
void cfs_service_adopt(struct cfs_service *s, struct cfs_detached *conn, bool is_server,
		       const struct cfs_msg_hdr *hello, const struct cfs_hello_rep *rep);

#endif
