// SPDX-License-Identifier: MIT
/* runner_query.c - the confirmed leader of an added shard answers other servers. */
#include "server/sharding/runner_i.h"

#include "server/cluster/s3.h"
#include "server/meta/staged.h"
#include "server/recovery/owners.h"
#include "server/replica/clients.h"
#include "server/s3/locate.h"

#include <errno.h>
#include <string.h>

static void read_staged(const struct cfs_port *port, const struct cfs_msg *msg)
{
	struct cfs_staged staged = { 0 };
	const int rc = cfs_meta_staged_get(port->replica->meta, msg->body, &staged);

	cfs_caller_reply(port->caller, &msg->hdr, (uint32_t)-rc, staged.data, rc ? 0 : staged.len);
}

static bool is_about_clients(const struct cfs_member_req *req)
{
	return cfs_le32_to_cpu(req->action) == CFS_MEMBER_CLIENT_LIST ||
	       cfs_le32_to_cpu(req->action) == CFS_MEMBER_CLIENT_EVICT;
}

void cfs_runner_query(struct cfs_port *port, struct cfs_msg *msg)
{
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	const uint16_t op = cfs_le16_to_cpu(msg->hdr.opcode);
	const struct cfs_replica *replica = port->replica;
	const struct cfs_runner *r = replica->arg;
	struct cfs_tier *tier = r->tiering ? r->tier : NULL;

	if (op == CFS_OP_SHARD_OBJECTS)
		cfs_owner_serve_objects(replica->meta, port->caller, msg);
	else if (op == CFS_OP_SHARD_STATES)
		cfs_owner_serve_states(replica->meta, tier, port->caller, msg);
	else if (op == CFS_OP_SHARD_STAGED && len == sizeof(struct cfs_oid))
		read_staged(port, msg);
	else if (op == CFS_OP_ACCESS && cfs_access_is_valid(msg))
		cfs_caller_reply(port->caller, &msg->hdr,
				 cfs_shard_access(replica->shard, msg->body), NULL, 0);
	else if (op == CFS_OP_MEMBER && len == sizeof(struct cfs_member_req) &&
		 is_about_clients(msg->body))
		cfs_replica_clients_request(replica, port->caller, &msg->hdr, msg->body);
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
