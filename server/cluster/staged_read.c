// SPDX-License-Identifier: MIT
/* staged_read.c - see staged_read.h. */
#include "server/cluster/staged_read.h"

#include "server/meta/staged.h"

static void leader_answered(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_staged_read *r = cfs_container_of(call, struct cfs_staged_read, call);
	uint32_t crcs[CFS_OBJECT_CRCS], len;

	if (err || reply->hdr.status || cfs_node_object_read(reply, crcs, NULL, &len) ||
	    len > CFS_STAGE_MAX || cfs_payload_verify(reply->payload, len, crcs) >= 0)
		r->done(r, NULL, 0);
	else
		r->done(r, reply->payload, len);
}

static bool ask_leader(struct cfs_node *n, struct cfs_staged_read *r)
{
	struct cfs_raft_stat raft;

	if (n->raft_leads || !n->raft)
		return false;
	cfs_raft_log_stat(n->raft, &raft);
	if (!raft.leader || !raft.leader_addr[0])
		return false;
	r->req.read =
		(struct cfs_obj_read_req){ .oid = r->oid, .len = cfs_cpu_to_le32(CFS_STAGE_MAX) };
	r->req.opts = (struct cfs_obj_read_opts){ .flags = cfs_cpu_to_le32(CFS_OBJ_READ_STAGED) };
	r->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_READ,
					  .body = &r->req,
					  .body_len = sizeof(r->req),
					  .done = leader_answered };
	return !cfs_peer_call(n->peers, raft.leader_addr, &r->call);
}

void cfs_staged_read(struct cfs_node *n, struct cfs_staged_read *r)
{
	struct cfs_staged staged;

	if (n->meta && !n->restoring && !cfs_meta_staged_get(n->meta, &r->oid, &staged))
		r->done(r, staged.data, staged.len);
	else if (!r->ask_leader || !ask_leader(n, r))
		r->done(r, NULL, 0);
}
