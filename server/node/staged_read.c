// SPDX-License-Identifier: MIT
/* staged_read.c - see staged_read.h. */
#include "server/node/staged_read.h"

#include "server/node/node_i.h"
#include "server/meta/scrub.h"
#include "server/meta/staged.h"
#include "server/target/fetch.h"

#include <errno.h>

struct staged_read {
	struct cfs_job job;
	struct cfs_node *node;
	struct cfs_staged_query *query;
	struct cfs_raft_read confirm;
	struct cfs_peer_call call;
	struct cfs_shard_call shard_call;
	struct {
		struct cfs_obj_read_req read;
		struct cfs_obj_read_opts opts;
	} req;
};

static void finish(struct staged_read *r, int err, const uint8_t *data, uint32_t len)
{
	r->query->done(r->query, err, data, len);
	cfs_job_free(&r->job);
}

static void leader_answered(struct cfs_peer_call *call, int err, struct cfs_msg *reply)
{
	struct staged_read *r = cfs_container_of(call, struct staged_read, call);
	struct cfs_obj_read_rep rep = { 0 };
	uint32_t crcs[CFS_OBJECT_CRCS];

	if (!err)
		err = cfs_object_reply(reply, &rep, crcs);
	if (!err && !rep.off && cfs_le32_to_cpu(rep.len) <= CFS_STAGE_LARGE_MAX)
		finish(r, 0, reply->payload, cfs_le32_to_cpu(rep.len));
	else
		finish(r, err == -ENOENT ? err : -EAGAIN, NULL, 0);
}

static bool ask_leader(struct staged_read *r)
{
	char leader[CFS_ADDR_BYTES];

	r->req.read = (struct cfs_obj_read_req){ .oid = r->query->oid,
						 .len = cfs_cpu_to_le32(CFS_STAGE_LARGE_MAX) };
	r->req.opts = (struct cfs_obj_read_opts){ .flags = cfs_cpu_to_le32(CFS_OBJ_READ_STAGED) };
	r->call = (struct cfs_peer_call){ .opcode = CFS_OP_OBJ_READ,
					  .body = &r->req,
					  .body_len = sizeof(r->req),
					  .done = leader_answered };
	return cfs_cluster_leader_addr(&r->node->cluster, leader) &&
	       !cfs_peer_call(r->node->host.peers, leader, &r->call);
}

static void shard_answered(struct cfs_shard_call *call, const struct cfs_msg *reply)
{
	struct staged_read *r = cfs_container_of(call, struct staged_read, shard_call);
	const uint32_t status = reply ? cfs_le32_to_cpu(reply->hdr.status) : EAGAIN;

	if (reply && !status && cfs_le32_to_cpu(reply->hdr.body_len) <= CFS_STAGE_LARGE_MAX)
		finish(r, 0, reply->body, cfs_le32_to_cpu(reply->hdr.body_len));
	else
		finish(r, status == ENOENT ? -ENOENT : -EAGAIN, NULL, 0);
}

/* False: the object is of shard 0. */
static bool ask_shard(struct staged_read *r)
{
	const uint32_t shard = cfs_shard_of(cfs_le64_to_cpu(r->query->oid.owner));

	if (!shard)
		return false;
	r->shard_call = (struct cfs_shard_call){ .shard = shard,
						 .opcode = CFS_OP_SHARD_STAGED,
						 .body = &r->query->oid,
						 .body_len = sizeof(r->query->oid),
						 .done = shard_answered };
	if (cfs_directory_lacks(r->node->host.directory, shard))
		finish(r, -ENOENT, NULL, 0);
	else if (!cfs_directory_call(r->node->host.directory, &r->shard_call))
		finish(r, -EAGAIN, NULL, 0);
	return true;
}

/* False: this server's state does not have the object. */
static bool serve_from_state(struct staged_read *r)
{
	struct cfs_staged staged;

	if (!r->node->root->meta || r->node->root->restoring ||
	    cfs_meta_staged_get(r->node->root->meta, &r->query->oid, &staged))
		return false;
	finish(r, 0, staged.data, staged.len);
	return true;
}

static void leadership_confirmed(struct cfs_raft_read *confirm, int err)
{
	struct staged_read *r = cfs_container_of(confirm, struct staged_read, confirm);

	if (err || !serve_from_state(r))
		finish(r, err || cfs_meta_is_damaged(r->node->root->meta) ? -EAGAIN : -ENOENT, NULL,
		       0);
}

void cfs_staged_read(void *node, struct cfs_staged_query *query)
{
	struct cfs_node *n = node;
	struct staged_read *r = cfs_job_new(cfs_service_main(n->host.service), sizeof(*r), NULL);

	if (!r) {
		query->done(query, -EAGAIN, NULL, 0);
		return;
	}
	r->node = n;
	r->query = query;
	r->confirm.done = leadership_confirmed;
	if (ask_shard(r) || serve_from_state(r))
		return;
	if (n->root->raft_leads) {
		if (cfs_raft_log_read(n->root->raft, &r->confirm))
			finish(r, -ENOENT, NULL, 0);
	} else if (!query->ask_leader || !ask_leader(r)) {
		finish(r, -EAGAIN, NULL, 0);
	}
}
