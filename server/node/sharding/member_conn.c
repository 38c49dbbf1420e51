// SPDX-License-Identifier: MIT
/* member_conn.c - see member_conn.h. */
#include "server/node/sharding/member_conn.h"

#include "server/meta/ops.h"
#include "server/node/sharding/volume_events.h"

#include <errno.h>

void cfs_member_conn_open(struct cfs_member_conn *c, struct cfs_member *m, struct cfs_conn *conn,
			  void (*free_conn)(struct cfs_caller *caller))
{
	*c = (struct cfs_member_conn){ .caller = { .reactor = m->replica.host->reactor,
						   .conn = conn,
						   .pinned = true,
						   .refs = 1,
						   .free = free_conn } };
	cfs_port_init(&c->port, &m->replica, &c->caller);
	cfs_list_add_tail(&m->conns, &c->link);
	m->n_conns++;
}

void cfs_member_conn_ended(struct cfs_member_conn *c, int err)
{
	cfs_port_ended(&c->port, err);
	cfs_volume_events_end(c);
	cfs_list_del(&c->link);
	cfs_member_of(c->port.replica)->n_conns--;
	cfs_caller_put(&c->caller);
}

bool cfs_member_conn_is_live(const struct cfs_member_conn *c)
{
	const enum cfs_host_phase phase = c->port.replica->host->phase;

	return !c->caller.closing && (phase == CFS_HOST_SERVING || phase == CFS_HOST_STARTING);
}

/* ---- HELLO ---- */

uint32_t cfs_member_check_hello(const struct cfs_member *m, const struct cfs_hello *hello)
{
	const uint64_t session = cfs_le64_to_cpu(hello->hdr.session);
	const struct cfs_replica *r = &m->replica;

	if (hello->role != CFS_ROLE_PEER && !cfs_member_is_founded(m))
		return CFS_E_NOTLEADER;
	/* A connection that names no shard also carries object requests, with sessions of any. */
	if (!session || !r->shard || (!r->id && cfs_shard_of(session)))
		return 0;
	return cfs_shard_session_gone(r->shard, session) ? CFS_E_BADSESSION : 0;
}

void cfs_member_conn_greet(struct cfs_member_conn *c, const struct cfs_hello *hello)
{
	const uint32_t status = cfs_member_check_hello(cfs_member_of(c->port.replica), hello);
	const struct cfs_hello_rep rep = cfs_port_hello_reply(&c->port);

	/* A client reopens these when it needs them. */
	c->caller.pinned = hello->role != CFS_ROLE_WORKER || !hello->hdr.session;
	cfs_caller_reply(&c->caller, &hello->hdr, status, &rep,
			 status == CFS_E_NOTLEADER ? 0 : sizeof(rep));
	if (status) {
		cfs_caller_close(&c->caller); /* the reply goes out first */
		return;
	}
	c->greeted = true;
	c->role = hello->role;
	cfs_port_open(&c->port, cfs_le64_to_cpu(hello->hdr.session), hello->role, hello->flags);
}

/* ---- dispatching ---- */

/* A pool is created when the first layout names it; the request is repeated until then. */
static void to_shard(struct cfs_port *port, struct cfs_msg *msg)
{
	const enum cfs_pool_id pool = cfs_port_layout(port, msg);

	cfs_volume_events_request(cfs_container_of(port, struct cfs_member_conn, port), msg);
	if (pool != CFS_POOLS &&
	    cfs_member_of(port->replica)->hooks->awaits_pool(port->replica->arg, pool))
		cfs_caller_reply(port->caller, &msg->hdr, CFS_E_GRACE, NULL, 0);
	else
		cfs_port_to_shard(port, msg);
}

static const struct cfs_handler *search(const struct cfs_handler *table, uint16_t opcode,
					enum cfs_role role)
{
	for (const struct cfs_handler *h = table; h && h->serve; h++)
		if (opcode >= h->first_opcode && opcode <= h->last_opcode && h->flags & 1u << role)
			return h;
	return NULL;
}

/* NULL if the role has no such request. */
static const struct cfs_handler *find_handler(const struct cfs_member_conn *c, uint16_t opcode)
{
	static const struct cfs_handler shard = { .flags = CFS_FROM_CLIENT, .serve = to_shard };
	const struct cfs_handler *service;

	if (cfs_op_is_request(cfs_op_of(opcode)))
		return shard.flags & 1u << c->role ? &shard : NULL;
	service = search(cfs_member_of(c->port.replica)->hooks->services, opcode, c->role);
	return service ? service : search(cfs_member_handlers, opcode, c->role);
}

static bool lacks_log(const struct cfs_member_conn *c, const struct cfs_handler *h)
{
	return h->flags & CFS_NEEDS_LOG && !c->port.replica->raft;
}

static void take_reply(struct cfs_member_conn *c, struct cfs_msg *msg, uint16_t opcode)
{
	if (c->port.in_shard && c->role == CFS_ROLE_CALLBACK &&
	    (opcode == CFS_OP_CB_BREAK || opcode == CFS_OP_CB_ASK))
		cfs_port_to_shard(&c->port, msg);
	else
		cfs_caller_refuse(&c->caller, "a reply to nothing");
}

/* @h may be NULL. */
static void answer(struct cfs_member_conn *c, const struct cfs_handler *h, struct cfs_msg *msg)
{
	if (!h || lacks_log(c, h)) {
		cfs_debug("%s: opcode %u in role %u", c->caller.conn->peer,
			  cfs_le16_to_cpu(msg->hdr.opcode), c->role);
		cfs_caller_reply(&c->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
	} else if (h->flags & CFS_NOT_CONFINED && cfs_port_rights(&c->port)->dir[0]) {
		cfs_caller_reply(&c->caller, &msg->hdr, EACCES, NULL, 0);
	} else if (h->flags & CFS_NEEDS_LEADER) {
		cfs_port_as_leader(&c->port, msg, h->serve);
	} else {
		h->serve(&c->port, msg);
	}
}

void cfs_member_conn_dispatch(struct cfs_member_conn *c, struct cfs_msg *msg)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	const struct cfs_handler *h = find_handler(c, opcode);

	if (msg->hdr.flags & CFS_MSG_REPLY) {
		take_reply(c, msg, opcode);
	} else if (!h || !(h->flags & CFS_ONE_WAY)) {
		if (cfs_caller_admit(&c->caller, &msg->hdr))
			answer(c, h, msg);
	} else if (lacks_log(c, h)) {
		cfs_caller_refuse(&c->caller, "it takes this storage node for a metadata server");
	} else {
		h->serve(&c->port, msg);
	}
}
