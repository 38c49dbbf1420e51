// SPDX-License-Identifier: MIT
/* member_query.c - the requests that every member serves, besides those of its shard's clients. */
#include "server/node/sharding/member_conn.h"

#include "server/cluster/health/shard_health.h"
#include "server/cluster/s3.h"
#include "server/member/clients.h"
#include "server/member/directory.h"
#include "server/meta/generation.h"
#include "server/meta/staged.h"
#include "server/recovery/owners.h"
#include "server/recovery/screen.h"
#include "server/s3/locate.h"

#include <errno.h>

static uint32_t body_len(const struct cfs_msg *msg)
{
	return cfs_le32_to_cpu(msg->hdr.body_len);
}

static void reply(const struct cfs_port *port, const struct cfs_msg *msg, uint32_t status)
{
	cfs_caller_reply(port->caller, &msg->hdr, status, NULL, 0);
}

/* ---- any member ---- */

static void on_raft(struct cfs_port *port, struct cfs_msg *msg)
{
	const char *why = "";

	if (!cfs_raft_log_receive(port->replica->raft, msg->body, body_len(msg), msg->payload,
				  cfs_le32_to_cpu(msg->hdr.payload_len), &why))
		return;
	cfs_warn("Raft message from %s: %s", port->caller->conn->peer, why);
	cfs_caller_refuse(port->caller, "malformed Raft message");
}

static void on_shard_message(struct cfs_port *port, struct cfs_msg *msg)
{
	if (port->replica->shard && cfs_member_is_founded(cfs_member_of(port->replica)))
		cfs_shard_receive(port->replica->shard, msg->body, body_len(msg));
}

static void on_map(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_host_reply_map(port->replica->host, port->caller, msg);
}

/* A new leader has no view, or an old one, until its coordinator publishes the table. */
static bool has_current_table(const struct cfs_replica *r)
{
	struct cfs_shard_table table;

	return !cfs_shard_table_read(r->meta, &table) &&
	       table.version == cfs_directory_view(r->host->directory)->table.version;
}

static void on_route(struct cfs_port *port, struct cfs_msg *msg)
{
	const struct cfs_replica *r = port->replica;
	const bool coordinates = !r->id && cfs_replica_leads(r) && cfs_raft_log_lease(r->raft);

	cfs_directory_route(r->host->directory, port->caller, msg,
			    coordinates && has_current_table(r));
}

/* ---- the confirmed leader, to other servers ---- */

/* NULL unless it runs. */
static struct cfs_s3_tier *tier_of(const struct cfs_port *port)
{
	const struct cfs_member *m = cfs_member_of(port->replica);

	return m->tiering ? m->tier : NULL;
}

static void on_objects(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_owner_serve_objects(port->replica->meta, port->caller, msg);
}

static void on_screen(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_screen_serve(port->replica->host, port->replica->meta, port->caller, msg);
}

static void on_states(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_owner_serve_states(port->replica->meta, tier_of(port), port->caller, msg);
}

static void on_staged(struct cfs_port *port, struct cfs_msg *msg)
{
	struct cfs_staged staged = { 0 };
	int rc;

	if (body_len(msg) != sizeof(struct cfs_oid)) {
		reply(port, msg, CFS_E_PROTO);
		return;
	}
	rc = cfs_meta_staged_get(port->replica->meta, msg->body, &staged);
	cfs_caller_reply(port->caller, &msg->hdr, (uint32_t)-rc, staged.data, rc ? 0 : staged.len);
}

static void on_access(struct cfs_port *port, struct cfs_msg *msg)
{
	struct cfs_access_rep rep = { .len = 0 };
	const uint32_t status = cfs_access_is_valid(msg) ?
					cfs_shard_access(port->replica->shard, msg->body, &rep) :
					CFS_E_PROTO;

	cfs_caller_reply(port->caller, &msg->hdr, status, &rep, rep.len ? sizeof(rep) : 0);
}

static void serve_admin(struct cfs_port *port, struct cfs_msg *msg)
{
	const struct cfs_member_req *req = msg->body;
	struct cfs_replica *r = port->replica;

	if (body_len(msg) != sizeof(*req)) {
		reply(port, msg, CFS_E_PROTO);
		return;
	}
	switch (cfs_le32_to_cpu(req->action)) {
	case CFS_MEMBER_CLIENT_LIST:
	case CFS_MEMBER_CLIENT_EVICT:
		cfs_replica_clients_request(r, port->caller, &msg->hdr, req);
		break;
	case CFS_MEMBER_BACKUP_OPEN:
	case CFS_MEMBER_BACKUP_READ:
	case CFS_MEMBER_BACKUP_COMMIT:
		cfs_backup_serve(&cfs_member_of(r)->backup, r, port->caller, msg);
		break;
	case CFS_MEMBER_ACCEPT: /* repeated until the coordinator sees no hold */
		if (cfs_meta_awaits_accept(r->meta))
			(void)cfs_shard_propose(r->shard, CFS_LOG_ACCEPT, "", 0);
		reply(port, msg, EAGAIN);
		break;
	default:
		reply(port, msg, CFS_E_PROTO);
	}
}

/* A member that has opened an image goes on serving it after a handover. */
static void on_admin(struct cfs_port *port, struct cfs_msg *msg)
{
	const struct cfs_member_req *req = msg->body;

	if (body_len(msg) == sizeof(*req) && req->addr[1] == CFS_BACKUP_IS_HERE &&
	    cfs_le32_to_cpu(req->action) == CFS_MEMBER_BACKUP_READ)
		serve_admin(port, msg);
	else
		cfs_port_as_leader(port, msg, serve_admin);
}

static void on_locate(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_locate_serve(port->replica->meta, tier_of(port), port->caller, msg);
}

static void on_s3(struct cfs_port *port, struct cfs_msg *msg)
{
	cfs_s3_serve(port->replica, tier_of(port), port->caller, msg);
}

static void on_health(struct cfs_port *port, struct cfs_msg *msg)
{
	struct cfs_member *m = cfs_member_of(port->replica);

	if (!m->health)
		m->health = cfs_shard_health_new(&m->replica);
	cfs_host_reply_json(port->caller, &msg->hdr,
			    m->health ? cfs_shard_health_report(m->health, tier_of(port), msg->body,
								body_len(msg)) :
					NULL);
}

#define PEER_TO_LEADER (CFS_FROM_PEER | CFS_NEEDS_LOG | CFS_NEEDS_LEADER)

const struct cfs_handler cfs_member_handlers[] = {
	CFS_HANDLER(CFS_OP_RAFT, CFS_FROM_PEER | CFS_ONE_WAY | CFS_NEEDS_LOG, on_raft),
	CFS_HANDLER(CFS_OP_SHARD_MESSAGE, CFS_FROM_PEER | CFS_ONE_WAY, on_shard_message),
	CFS_HANDLER(CFS_OP_MAP, CFS_FROM_ANY, on_map),
	CFS_HANDLER(CFS_OP_SHARD_ROUTE, CFS_FROM_ANY, on_route),
	CFS_HANDLER(CFS_OP_SHARD_OBJECTS, PEER_TO_LEADER, on_objects),
	CFS_HANDLER(CFS_OP_SHARD_SCREEN, PEER_TO_LEADER, on_screen),
	CFS_HANDLER(CFS_OP_SHARD_STATES, PEER_TO_LEADER, on_states),
	CFS_HANDLER(CFS_OP_SHARD_STAGED, PEER_TO_LEADER, on_staged),
	CFS_HANDLER(CFS_OP_SHARD_LOCATE, PEER_TO_LEADER, on_locate),
	CFS_HANDLER(CFS_OP_ACCESS, PEER_TO_LEADER, on_access),
	CFS_HANDLER(CFS_OP_MEMBER, CFS_FROM_PEER | CFS_NEEDS_LOG, on_admin),
	CFS_HANDLER(CFS_OP_S3, PEER_TO_LEADER, on_s3),
	CFS_HANDLER(CFS_OP_HEALTH_REPORT, PEER_TO_LEADER, on_health),
	{ 0 },
};
