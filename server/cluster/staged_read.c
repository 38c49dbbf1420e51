// SPDX-License-Identifier: MIT
/* staged_read.c - see staged_read.h. */
#include "server/cluster/staged_read.h"

#include "server/meta/staged.h"

#include <errno.h>

static int check_reply(struct cfs_msg *reply, uint32_t *ret_len)
{
	const uint32_t status = cfs_le32_to_cpu(reply->hdr.status);
	uint32_t crcs[CFS_OBJECT_CRCS];

	if (status == CFS_E_GRACE || status == ENOMEM)
		return -EAGAIN;
	if (status) /* A leader of an earlier release rejects the request in several ways. */
		return -ENOENT;
	if (cfs_node_object_read(reply, crcs, NULL, ret_len) || *ret_len > CFS_STAGE_MAX ||
	    cfs_payload_verify(reply->payload, *ret_len, crcs) >= 0)
		return -EAGAIN;
	return 0;
}

static void leader_answered(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct cfs_staged_read *r = cfs_container_of(call, struct cfs_staged_read, call);
	uint32_t len = 0;
	const int rc = err ? -EAGAIN : check_reply(reply, &len);

	r->done(r, rc, rc ? NULL : reply->payload, len);
}

static bool ask_leader(struct cfs_node *n, struct cfs_staged_read *r)
{
	struct cfs_raft_stat raft;

	cfs_raft_log_stat(n->raft, &raft);
	if (!raft.leader || raft.leader == raft.id || !raft.leader_addr[0])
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

/* False: this server's state does not have the object. */
static bool serve_from_state(struct cfs_staged_read *r)
{
	struct cfs_staged staged;

	if (!r->n->meta || r->n->restoring || cfs_meta_staged_get(r->n->meta, &r->oid, &staged))
		return false;
	r->done(r, 0, staged.data, staged.len);
	return true;
}

static void leadership_confirmed(struct cfs_raft_read *confirm, int err)
{
	struct cfs_staged_read *r = cfs_container_of(confirm, struct cfs_staged_read, confirm);

	if (err)
		r->done(r, -EAGAIN, NULL, 0);
	else if (!serve_from_state(r))
		r->done(r, -ENOENT, NULL, 0);
}

void cfs_staged_read(struct cfs_node *n, struct cfs_staged_read *r)
{
	r->n = n;
	if (serve_from_state(r))
		return;
	if (n->raft_leads) {
		r->confirm.done = leadership_confirmed;
		if (cfs_raft_log_read(n->raft, &r->confirm))
			r->done(r, -ENOENT, NULL, 0);
	} else if (!r->ask_leader || !n->raft || !ask_leader(n, r)) {
		r->done(r, -EAGAIN, NULL, 0);
	}
}
