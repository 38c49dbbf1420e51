// SPDX-License-Identifier: MIT
/*
 * peer.c - see junction.h. A parent's request succeeds only through the log, so a
 * deposed leader cannot grant one. Whatever cannot be handled now is dropped: the sender repeats it.
 */
#include "server/meta/shards.h"
#include "server/meta/volume/trash.h"
#include "server/leader/admit/slices.h"
#include "server/leader/volume/junction.h"

/* ---- a parent's requests ---- */

static void reply(struct cfs_shard *s, const struct cfs_junction_msg *request, uint32_t status,
		  uint64_t root)
{
	const uint32_t parent = (uint32_t)request->shard;
	struct cfs_junction_msg msg = { .kind = CFS_JUNCTION_REPLY,
					.shard = parent,
					.life = request->life,
					.id = request->id,
					.floor = cfs_meta_peer_ceiling(s->p.meta, parent),
					.root = root,
					.request = request->kind,
					.value = status };
	struct cfs_junction_end anchor;
	struct cfs_attr attr;

	if (!status && request->kind == CFS_JUNCTION_SEAL &&
	    !cfs_meta_getattr(s->p.meta, root, &attr))
		msg.dir = (cfs_le32_to_cpu(attr.uid) + 1ull) |
			  (cfs_meta_trash_outlives(s->p.meta, root) ? CFS_SEAL_LEAVES_TRASH : 0);
	if (!status && request->kind == CFS_JUNCTION_ADOPT) {
		if (cfs_meta_next_end(s->p.meta, CFS_SIDE_ANCHOR, parent, root, &anchor) ||
		    anchor.root != root)
			return;
		msg.dir = anchor.place.dir;
		msg.tail = (const uint8_t *)anchor.place.path;
		msg.tail_len = anchor.place.path_len;
	}
	peer_send(s, &msg);
}

static void serve(struct cfs_shard *s, const struct cfs_junction_msg *request)
{
	shard_space(s);
	if (request->kind == CFS_JUNCTION_CREATE && s->state_full)
		reply(s, request, ENOSPC, 0);
	else
		peer_try_log(s, request);
}

void peer_op_done(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_junction_msg msg;

	if (!s->peers)
		return;
	if (op->intent)
		intent_leave(s, op);
	s->peers->n_records -= peer_is_record(op);
	transit_op_done(s, op);
	enrol_op_done(s, op);
	inquiry_op_done(s, op);
	if (op->opcode != CFS_LOG_ANCHOR || op->status == EAGAIN ||
	    !cfs_junction_decode(op->body, op->len, &msg))
		return;
	if (msg.kind <= CFS_JUNCTION_RELEASE)
		reply(s, &msg, op->status, op->peer_result);
	if (msg.kind == CFS_JUNCTION_MOVE) {
		sweep_answer(s, &msg);
		return;
	}
	/* The root has a new place, or has survived its release or the abort of its creation. */
	if (op->peer_result &&
	    (msg.kind >= CFS_JUNCTION_RELEASE || (msg.kind == CFS_JUNCTION_ABORT && !msg.root)))
		audit_restart(s);
}

void peer_receive(struct cfs_shard *s, const void *body, uint32_t len)
{
	struct cfs_junction_msg msg;

	if (!cfs_junction_decode(body, len, &msg))
		return;
	if (msg.kind >= CFS_JUNCTION_COVER && msg.kind <= CFS_JUNCTION_COVERED)
		cover_receive(s, &msg);
	if (msg.kind >= CFS_JUNCTION_REPORT && msg.kind <= CFS_JUNCTION_RECALL)
		slices_receive(s, &msg);
	if (msg.kind == CFS_JUNCTION_QUESTION || msg.kind == CFS_JUNCTION_ANSWER)
		inquiry_receive(s, &msg);
	if (msg.kind == CFS_JUNCTION_TRIM)
		trim_receive(s, &msg);
	if (msg.to_life != cfs_meta_shard_life(s->p.meta))
		return;
	if (msg.kind >= CFS_JUNCTION_CREATE && msg.kind < CFS_JUNCTION_REPLY)
		serve(s, &msg);
	else if (msg.kind == CFS_JUNCTION_REPLY && msg.request == CFS_JUNCTION_MOVE)
		sweep_reply(s, &msg);
	else if (msg.kind == CFS_JUNCTION_REPLY)
		intent_reply(s, &msg);
	else if (msg.kind == CFS_JUNCTION_AUDIT_JUNCTIONS || msg.kind == CFS_JUNCTION_AUDIT_ANCHORS)
		audit_answer(s, &msg);
	else if (msg.kind == CFS_JUNCTION_VERDICTS)
		audit_verdicts(s, &msg);
	else if (msg.kind == CFS_JUNCTION_ENROL || msg.kind == CFS_JUNCTION_ENROLLED)
		enrol_receive(s, &msg);
}

/* ---- leadership ---- */

static void clear_loopback(struct shard_peers *peers)
{
	while (peers->n_loopback)
		free(peers->loopback[--peers->n_loopback].iov_base);
}

void peer_tick(struct cfs_shard *s)
{
	struct shard_peers *peers = s->peers;

	for (unsigned i = 0; i < peers->n_loopback; i++)
		peer_receive(s, peers->loopback[i].iov_base, (uint32_t)peers->loopback[i].iov_len);
	clear_loopback(peers);
	intent_tick(s);
	transit_tick(s);
	audit_tick(s);
	enrol_tick(s);
	inquiry_tick(s);
	trim_tick(s);
}

int peer_start(struct cfs_shard *s)
{
	s->peers = calloc(1, sizeof(*s->peers));
	if (!s->peers)
		return -ENOMEM;
	cfs_list_init(&s->peers->intents);
	cfs_list_init(&s->peers->inquiries.list);
	sweep_start(s);
	/* A restored shard may repeat an epoch. */
	s->peers->leadership = s->peers->next_tag = cfs_hash_u64(s->epoch) ^ s->last_ns;
	return enrol_start(s) ?: intent_load_all(s);
}

void peer_stop(struct cfs_shard *s)
{
	if (!s->peers)
		return;
	intent_drop_all(s);
	sweep_stop(s);
	enrol_stop(s);
	inquiry_stop(s);
	clear_loopback(s->peers);
	free(s->peers);
	s->peers = NULL;
}
