// SPDX-License-Identifier: MIT
/* port.c - see port.h. */
#include "server/member/port.h"

#include "tls/creds.h"

#include <claudefs/wire_writer.h>
#include <claudefs/wire_atime.h>
#include <claudefs/wire_idle.h>
#include <claudefs/wire_owner.h>
#include <claudefs/wire_stall.h>
#include <claudefs/wire_silence.h>
#include <claudefs/wire_trash.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>

struct waiting {
	struct cfs_raft_read read;
	struct cfs_list link;
	struct cfs_port *port;
	struct cfs_msg *msg;
	cfs_port_serve_fn *serve;
};

static int shim_send(struct cfs_conn *shim, const struct cfs_send *send)
{
	struct cfs_port *port = cfs_container_of(shim, struct cfs_port, shim);
	struct cfs_caller *caller = shim->user;

	if (send->hdr.flags & CFS_MSG_REPLY && port->replied)
		port->replied(port, &send->hdr);
	if (send->hdr.flags & CFS_MSG_REPLY)
		cfs_caller_answered(caller, &send->hdr);
	return caller->conn && !caller->closing ? cfs_conn_send(caller->conn, send) : -EPIPE;
}

static void shim_close(struct cfs_conn *shim)
{
	cfs_caller_close(shim->user);
}

void cfs_port_init(struct cfs_port *port, struct cfs_replica *replica, struct cfs_caller *caller)
{
	static const struct cfs_net_ops ops = { .name = "port",
						.version = CFS_NET_OPS_VERSION,
						.send = shim_send,
						.conn_close = shim_close };

	*port = (struct cfs_port){ .replica = replica,
				   .caller = caller,
				   .net.ops = &ops,
				   .shim = { .net = &port->net, .user = caller } };
	memcpy(port->shim.peer, caller->conn->peer, sizeof(port->shim.peer));
	cfs_list_init(&port->waiting);
}

const struct cfs_rights *cfs_port_rights(const struct cfs_port *port)
{
	static const struct cfs_rights all;

	return port->caller->conn->who ? &port->caller->conn->who->rights : &all;
}

struct cfs_hello_rep cfs_port_hello_reply(const struct cfs_port *port)
{
	const struct cfs_rights *rights = cfs_port_rights(port);
	const uint64_t withheld = rights->read_only || rights->root_squash ? CFS_FEAT_DELEGATE : 0;
	const struct cfs_replica *r = port->replica;
	struct cfs_hello_rep rep = {
		.version = cfs_cpu_to_le32(CFS_WIRE_VERSION),
		.lease_ms = cfs_cpu_to_le32(r->host->p.lease_ms),
		.features = cfs_cpu_to_le64((CFS_FEAT_ALL & ~withheld) | CFS_FEAT_IDLE |
					    CFS_FEAT_STALL | CFS_FEAT_RESUME | CFS_FEAT_IF_OWNER |
					    CFS_FEAT_ATIMES | CFS_FEAT_WRITERS |
					    CFS_FEAT_RANGE_ALLOWANCES | CFS_FEAT_TRANSIENTS |
					    (r->host->p.bucket ? CFS_FEAT_S3 : 0)),
		.leader_epoch = cfs_cpu_to_le64(r->shard ? cfs_shard_leader_epoch(r->shard) : 0),
		.body_max = cfs_cpu_to_le32(CFS_BODY_MAX),
		.payload_max = cfs_cpu_to_le32(CFS_PAYLOAD_MAX),
		.credits = cfs_cpu_to_le32(CFS_CREDITS_DEFAULT),
		.boot = cfs_cpu_to_le32(r->host->p.boot),
	};

	memcpy(rep.cluster, r->host->cluster, sizeof(rep.cluster));
	return rep;
}

void cfs_port_open(struct cfs_port *port, uint64_t session, enum cfs_role role, uint32_t flags)
{
	struct cfs_shard *shard = port->replica->shard;

	port->session = session;
	port->shim.who = port->caller->conn->who;
	port->caller->is_server = role == CFS_ROLE_PEER;
	port->in_shard = shard && (role == CFS_ROLE_WORKER || role == CFS_ROLE_CALLBACK);
	if (!port->in_shard)
		return;
	cfs_shard_conn_open(shard, &port->shim, session, role);
	cfs_shard_conn_hello(shard, &port->shim, flags);
}

enum cfs_pool_id cfs_port_layout(const struct cfs_port *port, const struct cfs_msg *msg)
{
	struct cfs_setattr_req req;

	if (cfs_le16_to_cpu(msg->hdr.opcode) != CFS_OP_SETATTR ||
	    cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(req) || cfs_port_rights(port)->read_only ||
	    !cfs_replica_leads(port->replica))
		return CFS_POOLS;
	memcpy(&req, msg->body, sizeof(req));
	if (cfs_le32_to_cpu(req.valid) != CFS_SA_LAYOUT || cfs_le32_to_cpu(req.mode) >= CFS_POOLS)
		return CFS_POOLS;
	return (enum cfs_pool_id)cfs_le32_to_cpu(req.mode);
}

static void drop(struct waiting *w)
{
	cfs_list_del(&w->link);
	cfs_msg_free(w->msg);
	free(w);
}

static void confirmed(struct cfs_raft_read *read, int err)
{
	struct waiting *w = cfs_container_of(read, struct waiting, read);

	if (err)
		cfs_caller_reply(w->port->caller, &w->msg->hdr, CFS_E_NOTLEADER, NULL, 0);
	else
		w->serve(w->port, w->msg);
	drop(w);
}

void cfs_port_as_leader(struct cfs_port *port, struct cfs_msg *msg, cfs_port_serve_fn *serve)
{
	struct waiting *w;

	if (!cfs_replica_leads(port->replica)) {
		cfs_caller_reply(port->caller, &msg->hdr, CFS_E_NOTLEADER, NULL, 0);
		return;
	}
	if (cfs_raft_log_lease(port->replica->raft)) {
		serve(port, msg);
		return;
	}
	w = calloc(1, sizeof(*w));
	if (w)
		*w = (struct waiting){ .read.done = confirmed,
				       .port = port,
				       .msg = cfs_msg_take(msg),
				       .serve = serve };
	if (!w || !w->msg) {
		free(w);
		cfs_caller_reply(port->caller, &msg->hdr, ENOMEM, NULL, 0);
		return;
	}
	cfs_list_add_tail(&port->waiting, &w->link);
	if (cfs_raft_log_read(port->replica->raft, &w->read))
		confirmed(&w->read, 0);
}

static void deliver(struct cfs_port *port, struct cfs_msg *msg)
{
	if (!port->caller->closing)
		cfs_shard_msg(port->replica->shard, &port->shim, msg);
}

/* The log decides on a mutation and on a resumption, and a shard that does not lead says so itself. */
void cfs_port_to_shard(struct cfs_port *port, struct cfs_msg *msg)
{
	if (port->replica->shard &&
	    (msg->hdr.flags & CFS_MSG_REPLY || cfs_le16_to_cpu(msg->hdr.opcode) == CFS_OP_RESUME ||
	     cfs_op_mutates(cfs_le16_to_cpu(msg->hdr.opcode)) || !cfs_replica_leads(port->replica)))
		deliver(port, msg);
	else
		cfs_port_as_leader(port, msg, deliver);
}

void cfs_port_leave_shard(struct cfs_port *port)
{
	if (!port->in_shard)
		return;
	if (port->replica->shard)
		cfs_shard_conn_close(port->replica->shard, &port->shim);
	port->in_shard = false;
	cfs_caller_close(port->caller);
}

void cfs_port_ended(struct cfs_port *port, int err)
{
	const struct cfs_replica *r = port->replica;
	struct cfs_list *pos, *next;

	/* A connection can name any session in its HELLO. */
	if (err == -CFS_TLS_E_REVOKED && port->in_shard && port->session && cfs_replica_leads(r) &&
	    cfs_meta_session_principal(r->meta, port->session) == cfs_port_rights(port)->principal)
		cfs_shard_evict(r->shard, port->session);
	if ((!err || err == -ECONNRESET || err == -EPIPE) && !port->caller->closing &&
	    port->in_shard && r->shard)
		cfs_shard_conn_hung_up(r->shard, &port->shim);
	cfs_caller_ended(port->caller, err);
	cfs_list_for_each_safe(pos, next, &port->waiting) {
		struct waiting *w = cfs_list_entry(pos, struct waiting, link);

		cfs_raft_log_read_cancel(&w->read);
		drop(w);
	}
	cfs_port_leave_shard(port);
}
