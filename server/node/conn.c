/* SPDX-License-Identifier: MIT */
/*
 * conn.c - connections to a node: HELLO first, in time; then each message to the member of shard 0,
 * unless the connection moves to another member or a data reactor. See node_i.h.
 */
#include "server/node/node_i.h"

#include <claudefs/wire_conn.h>
#include <claudefs/wire_tls.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "net/budget.h"
#include "server/node/enrol.h"
#include "tls/creds.h"
#include "base/errname.h"

static struct cfs_node *node_of(const struct node_conn *nc)
{
	return nc->conn.port.replica->arg;
}

/* ---- life ------------------------------------------------------------------------------------ */

static void free_conn(struct cfs_caller *caller)
{
	free(cfs_container_of(caller, struct node_conn, conn.caller));
}

static void hello_late(struct cfs_timer *t)
{
	cfs_caller_refuse(&cfs_container_of(t, struct node_conn, hello)->conn.caller, "no HELLO within 5 s");
}

static void on_open(struct cfs_conn *conn)
{
	struct cfs_node *n = conn->user;
	struct node_conn *nc = n->host.phase == CFS_HOST_SERVING || n->host.phase == CFS_HOST_STARTING ?
				       calloc(1, sizeof(*nc)) :
				       NULL;

	conn->user = nc;	/* NULL: a connection we do not want, until it has gone */
	if (!nc) {
		cfs_conn_close(conn);
		return;
	}
	cfs_member_conn_open(&nc->conn, &n->member, conn, free_conn);
	nc->hello.fn = hello_late;
	cfs_timer_set(n->host.p.clock, &nc->hello, cfs_clock_boot_ns(n->host.p.clock) + NODE_HELLO_NS);
}

/* it has ended, or moved on */
static void release(struct node_conn *nc, int err)
{
	struct cfs_node *n = node_of(nc);

	cfs_timer_cancel(n->host.p.clock, &nc->hello);
	if (nc->reporter[0])
		cfs_membership_on_disconnect(n->cluster.membership, nc->reporter);
	cfs_member_conn_ended(&nc->conn, err);
}

static void on_close(struct cfs_conn *conn, int err)
{
	if (conn->user)
		release(conn->user, err);
}

static void note_expiry(struct cfs_node *n, const struct cfs_identity *who)
{
	if (who && (!n->client_expiry || who->expires < n->client_expiry))
		n->client_expiry = who->expires;
}

void cfs_node_visit_clients(void *node, cfs_client_visit_fn *visit, void *arg)
{
	struct cfs_node *n = node;
	struct cfs_list *pos;

	if (!n->client_expiry || n->client_expiry > time(NULL) + CFS_CERT_RENEW_S)
		return;
	n->client_expiry = 0;
	cfs_list_for_each(pos, &n->member.conns) {
		const struct cfs_member_conn *c = cfs_list_entry(pos, struct cfs_member_conn, link);

		if (c->role != CFS_ROLE_CALLBACK || !c->caller.conn || !c->caller.conn->who)
			continue;
		note_expiry(n, c->caller.conn->who);
		visit(arg, c->caller.conn->who);
	}
}

/* ---- HELLO ----------------------------------------------------------------------------------- */

/* the other thread answers HELLO, so that the other end stays silent until the connection has moved */
static bool hand_over(struct node_conn *nc, const struct cfs_hello *hello)
{
	struct cfs_runner *runner = cfs_agent_runner(node_of(nc)->agent, cfs_hello_shard(hello->flags));
	const bool data = hello->flags & CFS_HELLO_DATA && (hello->role == CFS_ROLE_WORKER || hello->role == CFS_ROLE_PEER) &&
			  cfs_service_takes_conns(node_of(nc)->host.service) && !cfs_member_check_hello(&node_of(nc)->member, hello);
	struct cfs_conn *conn = nc->conn.caller.conn;

	if (runner && cfs_runner_take(runner, conn, hello)) {
		release(nc, 0);
		return true;
	}
	if (!conn->net->ops->detach || (cfs_hello_shard(hello->flags) ? !runner : !data))
		return false;
	nc->detaching = true;
	nc->hello_rep = cfs_port_hello_reply(&nc->conn.port);
	nc->moving = *hello;
	conn->net->ops->detach(conn);
	return true;
}

static void on_detach(struct cfs_conn *conn, struct cfs_detached *detached)
{
	struct node_conn *nc = conn->user;
	const uint32_t shard = cfs_hello_shard(nc->moving.flags);
	struct cfs_runner *runner = cfs_agent_runner(node_of(nc)->agent, shard);

	if (runner)
		cfs_runner_adopt(runner, detached, &nc->moving);
	else if (shard)
		cfs_detached_free(detached);
	else
		cfs_service_adopt(node_of(nc)->host.service, detached, nc->moving.role == CFS_ROLE_PEER, &nc->moving.hdr, &nc->hello_rep);
	release(nc, 0);
}

static enum cfs_conn_class class_of(const struct cfs_hello *hello)
{
	if (hello->role == CFS_ROLE_PEER)
		return CFS_CLASS_PEER;
	if (hello->role == CFS_ROLE_ADMIN)
		return CFS_CLASS_ADMIN;
	if (hello->flags & CFS_HELLO_SPARE)
		return CFS_CLASS_SPARE;
	return hello->hdr.session ? CFS_CLASS_SESSION : CFS_CLASS_MOUNT;
}

/* health reports this, so it is not logged */
static bool turn_away(struct node_conn *nc, const struct cfs_hello *hello)
{
	if (!nc->conn.caller.conn->net->ops->set_idle || cfs_conn_budget_admits(class_of(hello)))
		return false;
	cfs_caller_reply(&nc->conn.caller, &hello->hdr, hello->hdr.session ? CFS_E_GRACE : EUSERS, NULL, 0);
	cfs_caller_close(&nc->conn.caller);
	return true;
}

static void on_hello(struct node_conn *nc, const struct cfs_msg *msg)
{
	static const uint8_t any[16];
	uint64_t session = cfs_le64_to_cpu(msg->hdr.session);
	struct cfs_node *n = node_of(nc);
	const struct cfs_identity *who = nc->conn.caller.conn->who;
	struct cfs_hello_req req;
	struct cfs_hello hello;
	struct cfs_cursor c;
	uint32_t status = 0, role, flags;
	bool outdated = false;

	cfs_cursor_init(&c, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	cfs_take_struct(&c, &req);
	if (cfs_cursor_end(&c)) {
		cfs_caller_reply(&nc->conn.caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
		cfs_caller_refuse(&nc->conn.caller, "malformed HELLO");
		return;
	}
	role = cfs_le32_to_cpu(req.role);
	flags = cfs_le32_to_cpu(req.flags);
	if (cfs_le32_to_cpu(req.version_min) > CFS_WIRE_VERSION ||
	    cfs_le32_to_cpu(req.version_max) < CFS_WIRE_VERSION)
		status = CFS_E_VERSION;
	else if (memcmp(req.cluster, any, sizeof(any)) &&
		 memcmp(req.cluster, n->host.cluster, sizeof(any)))
		status = CFS_E_CLUSTER;
	else if (cfs_le64_to_cpu(req.features) & ~CFS_FEAT_ALL || role < CFS_ROLE_WORKER || role > CFS_ROLE_PEER ||
		 (session && role != CFS_ROLE_WORKER && role != CFS_ROLE_CALLBACK))
		status = CFS_E_PROTO;
	else if (role == CFS_ROLE_PEER && who && who->role < CFS_CERT_SERVER)
		status = EACCES;
	else if (role == CFS_ROLE_PEER && memcmp(req.cluster, n->host.cluster, sizeof(any)))
		status = CFS_E_CLUSTER;
	else if (role != CFS_ROLE_PEER) /* servers send no version: their reports have it */
		outdated = cfs_outdated_refuses(&n->outdated, nc->conn.caller.conn->peer, flags, cfs_clock_boot_ns(n->host.p.clock));
	if (outdated)
		status = CFS_E_VERSION;
	hello = (struct cfs_hello){ msg->hdr, (enum cfs_role)role, flags };
	if (!status && (turn_away(nc, &hello) || hand_over(nc, &hello)))
		return;
	if (!status && !cfs_hello_shard(flags)) {
		cfs_timer_cancel(n->host.p.clock, &nc->hello);
		if (role == CFS_ROLE_CALLBACK)
			note_expiry(n, who);
		cfs_member_conn_greet(&nc->conn, &hello);
		return;
	}
	if (status && !outdated)
		cfs_info("HELLO of %s refused with %s", nc->conn.caller.conn->peer, cfs_error_name(status));
	cfs_caller_reply(&nc->conn.caller, &msg->hdr, status ? status : CFS_E_NOTLEADER, NULL, 0);
	cfs_caller_close(&nc->conn.caller);		/* the answer goes out first */
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	uint16_t op = cfs_le16_to_cpu(msg->hdr.opcode);
	struct node_conn *nc = conn->user;

	if (!nc || !cfs_member_conn_is_live(&nc->conn))
		return;
	if (nc->conn.greeted || msg->hdr.flags & CFS_MSG_REPLY)
		cfs_member_conn_dispatch(&nc->conn, msg);
	else if (op == CFS_OP_HELLO && !nc->detaching)
		on_hello(nc, msg);
	else if (op == CFS_OP_ENROL && !nc->detaching)
		cfs_enrol_serve(node_of(nc), &nc->conn.caller, msg);
	else
		cfs_caller_refuse(&nc->conn.caller, "no HELLO first");
}

const struct cfs_conn_handler cfs_node_handler = { .on_open = on_open,
						   .on_msg = on_msg,
						   .on_close = on_close,
						   .on_detach = on_detach };
