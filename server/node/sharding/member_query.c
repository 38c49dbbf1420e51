// SPDX-License-Identifier: MIT
/* runner_query.c - the confirmed leader of an added shard answers other servers. */
#include "server/node/sharding/runner_i.h"

#include "server/cluster/s3.h"
#include "server/meta/generation.h"
#include "server/meta/staged.h"
#include "server/recovery/owners.h"
#include "server/member/clients.h"
#include "server/s3/locate.h"

#include <errno.h>
#include <string.h>

static void read_staged(const struct cfs_port *port, const struct cfs_msg *msg)
{
	struct cfs_staged staged = { 0 };
	const int rc = cfs_meta_staged_get(port->replica->meta, msg->body, &staged);

	cfs_caller_reply(port->caller, &msg->hdr, (uint32_t)-rc, staged.data, rc ? 0 : staged.len);
}

static void serve_admin(const struct cfs_port *port, const struct cfs_msg *msg)
{
	const struct cfs_member_req *req = msg->body;
	struct cfs_runner *r = port->replica->arg;

	switch (cfs_le32_to_cpu(req->action)) {
	case CFS_MEMBER_CLIENT_LIST:
	case CFS_MEMBER_CLIENT_EVICT:
		cfs_replica_clients_request(&r->replica, port->caller, &msg->hdr, req);
		break;
	case CFS_MEMBER_BACKUP_OPEN:
	case CFS_MEMBER_BACKUP_READ:
		cfs_backup_serve(&r->backup, &r->replica, port->caller, msg);
		break;
	case CFS_MEMBER_ACCEPT: /* repeated until the coordinator sees no hold */
		if (cfs_meta_awaits_accept(r->replica.meta))
			(void)cfs_shard_propose(r->replica.shard, CFS_LOG_ACCEPT, "", 0);
		cfs_caller_reply(port->caller, &msg->hdr, EAGAIN, NULL, 0);
		break;
	default:
		cfs_caller_reply(port->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
	}
}

void cfs_runner_query(struct cfs_port *port, struct cfs_msg *msg)
{
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	const uint16_t op = cfs_le16_to_cpu(msg->hdr.opcode);
	const struct cfs_replica *replica = port->replica;
	const struct cfs_runner *r = replica->arg;
	struct cfs_s3_tier *tier = r->tiering ? r->tier : NULL;

	if (op == CFS_OP_SHARD_OBJECTS)
		cfs_owner_serve_objects(replica->meta, port->caller, msg);
	else if (op == CFS_OP_SHARD_STATES)
		cfs_owner_serve_states(replica->meta, tier, port->caller, msg);
	else if (op == CFS_OP_SHARD_STAGED && len == sizeof(struct cfs_oid))
		read_staged(port, msg);
	else if (op == CFS_OP_ACCESS && cfs_access_is_valid(msg))
		cfs_caller_reply(port->caller, &msg->hdr,
				 cfs_shard_access(replica->shard, msg->body), NULL, 0);
	else if (op == CFS_OP_MEMBER && len == sizeof(struct cfs_member_req))
		serve_admin(port, msg);
	else if (op == CFS_OP_SHARD_LOCATE)
		cfs_locate_serve(replica->meta, tier, port->caller, msg);
	else if (op == CFS_OP_S3)
		cfs_s3_serve(replica, tier, port->caller, msg);
	else if (op == CFS_OP_HEALTH_REPORT)
		cfs_host_reply_json(port->caller, &msg->hdr,
				    cfs_shard_health_report(r->health, tier, msg->body, len));
	else
		cfs_caller_reply(port->caller, &msg->hdr, CFS_E_PROTO, NULL, 0);
}
