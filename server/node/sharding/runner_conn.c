// SPDX-License-Identifier: MIT
/* runner_conn.c - connections that the main reactor has authorised and handed to a runner. */
#include "server/node/sharding/runner_i.h"

#include "server/meta/ops.h"
#include "server/meta/shards.h"

#include <stdlib.h>

struct runner_conn {
	struct cfs_caller caller;
	struct cfs_port port;
	struct cfs_runner *runner;
	struct cfs_list link;
	struct cfs_link_entry *entry;
	struct cfs_runner_hello hello;
	struct cfs_mail mail;
	struct cfs_detached *detached;
};

static void free_conn(struct cfs_caller *caller)
{
	free(cfs_container_of(caller, struct runner_conn, caller));
}

/* A pool is created when the first layout names it; the request is repeated until then. */
static bool awaits_pool(struct cfs_runner *r, enum cfs_pool_id pool)
{
	if (pool == CFS_POOLS || r->host.map->pools[pool].n_pgs ||
	    !cfs_map_pool_possible(r->host.map, pool))
		return false;
	r->wanted_pools |= 1u << pool;
	return true;
}

static void on_client_request(struct runner_conn *c, struct cfs_msg *msg, uint16_t op)
{
	struct cfs_runner *r = c->runner;

	if (op == CFS_OP_MAP)
		cfs_host_reply_map(&r->host, &c->caller, msg);
	else if (op == CFS_OP_SHARD_ROUTE)
		cfs_directory_route(r->host.directory, &c->caller, msg, false);
	else if (!c->port.in_shard || !cfs_op_is_request(cfs_op_of(op)))
		cfs_caller_reply(&c->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
	else if (awaits_pool(r, cfs_port_layout(&c->port, msg)))
		cfs_caller_reply(&c->caller, &msg->hdr, CFS_E_GRACE, NULL, 0);
	else
		cfs_port_to_shard(&c->port, msg);
}

static void on_peer_msg(struct runner_conn *c, struct cfs_msg *msg, uint16_t op)
{
	const struct cfs_replica *r = &c->runner->replica;
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	const char *why = "";

	if (op == CFS_OP_RAFT) {
		if (cfs_raft_log_receive(r->raft, msg->body, len, msg->payload,
					 cfs_le32_to_cpu(msg->hdr.payload_len), &why))
			cfs_caller_refuse(&c->caller, why);
	} else if (op == CFS_OP_SHARD_MESSAGE) {
		if (cfs_meta_shard_life(r->meta))
			cfs_shard_receive(r->shard, msg->body, len);
	} else if (cfs_caller_admit(&c->caller, &msg->hdr)) {
		cfs_port_as_leader(&c->port, msg, cfs_runner_query);
	}
}

static void on_msg(struct cfs_conn *conn, struct cfs_msg *msg)
{
	const uint16_t op = cfs_le16_to_cpu(msg->hdr.opcode);
	struct runner_conn *c = conn->user;

	if (c->caller.closing || c->runner->host.phase != CFS_HOST_SERVING)
		return;
	if (cfs_link_entry_due(c->entry))
		cfs_link_entry_update(c->entry, conn->net->ops->describe(conn));
	if (msg->hdr.flags & CFS_MSG_REPLY) {
		if (c->hello.role == CFS_ROLE_CALLBACK &&
		    (op == CFS_OP_CB_BREAK || op == CFS_OP_CB_ASK))
			cfs_port_to_shard(&c->port, msg);
		else
			cfs_caller_refuse(&c->caller, "a reply to nothing");
	} else if (c->hello.role == CFS_ROLE_PEER) {
		on_peer_msg(c, msg, op);
	} else if (cfs_caller_admit(&c->caller, &msg->hdr)) {
		on_client_request(c, msg, op);
	}
}

static void on_close(struct cfs_conn *conn, int err)
{
	struct runner_conn *c = conn->user;

	cfs_port_ended(&c->port, err);
	cfs_list_del(&c->link);
	cfs_link_entry_free(c->entry);
	cfs_caller_put(&c->caller);
}

static const struct cfs_conn_handler handler = { .on_msg = on_msg, .on_close = on_close };

static void greet(struct runner_conn *c)
{
	const uint64_t session = cfs_le64_to_cpu(c->hello.hdr.session);
	const struct cfs_conn *conn = c->caller.conn;
	struct cfs_runner *r = c->runner;
	struct cfs_hello_rep rep;
	uint32_t status = 0;

	cfs_list_add_tail(&r->conns, &c->link);
	cfs_port_init(&c->port, &r->replica, &c->caller);
	if (conn->net->ops->describe)
		c->entry = cfs_link_table_add(cfs_service_links(r->host.service),
					      cfs_link_desc(conn->net->ops->describe(conn), "shard",
							    conn->peer, conn->who));
	if (c->hello.role != CFS_ROLE_PEER && !cfs_meta_shard_life(r->replica.meta))
		status = CFS_E_NOTLEADER;
	else if (session && cfs_shard_session_gone(r->replica.shard, session))
		status = CFS_E_BADSESSION;
	rep = cfs_port_hello_reply(&c->port);
	cfs_caller_reply(&c->caller, &c->hello.hdr, status, &rep,
			 status == CFS_E_NOTLEADER ? 0 : sizeof(rep));
	if (status)
		cfs_caller_close(&c->caller);
	else
		cfs_port_open(&c->port, session, c->hello.role, c->hello.flags);
}

static void arrived(struct cfs_mail *mail)
{
	struct runner_conn *c = cfs_container_of(mail, struct runner_conn, mail);
	struct cfs_runner *r = c->runner;

	if (r->host.phase != CFS_HOST_SERVING) {
		cfs_detached_free(c->detached);
		free(c);
	} else if (r->host.p.net->ops->adopt(r->host.p.net, c->detached, &handler, c,
					     &c->caller.conn)) {
		free(c);
	} else {
		greet(c);
	}
	atomic_fetch_sub(&r->mail, 1);
}

static struct runner_conn *conn_new(struct cfs_runner *r, const struct cfs_runner_hello *hello)
{
	struct runner_conn *c = malloc(sizeof(*c));

	if (c)
		*c = (struct runner_conn){
			.caller = { .reactor = r->host.reactor, .refs = 1, .free = free_conn },
			.runner = r,
			.hello = *hello,
			.mail.fn = arrived
		};
	return c;
}

void cfs_runner_adopt(struct cfs_runner *r, struct cfs_detached *conn,
		      const struct cfs_runner_hello *hello)
{
	struct runner_conn *c = conn_new(r, hello);

	if (!c) {
		cfs_detached_free(conn);
		return;
	}
	c->detached = conn;
	atomic_fetch_add(&r->mail, 1);
	cfs_clock_post(r->host.p.clock, &c->mail);
}

bool cfs_runner_take(struct cfs_runner *r, struct cfs_conn *conn,
		     const struct cfs_runner_hello *hello)
{
	struct runner_conn *c = conn->net == r->host.p.net ? conn_new(r, hello) : NULL;

	if (!c)
		return false;
	c->caller.conn = conn;
	conn->handler = &handler;
	conn->user = c;
	greet(c);
	return true;
}

void cfs_runner_conns_close(struct cfs_runner *r)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &r->conns)
		cfs_caller_close(&cfs_list_entry(pos, struct runner_conn, link)->caller);
}

void cfs_runner_conns_leave_shard(struct cfs_runner *r)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &r->conns)
		cfs_port_leave_shard(&cfs_list_entry(pos, struct runner_conn, link)->port);
}
