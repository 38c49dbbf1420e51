// SPDX-License-Identifier: MIT
/* peer_out.c - sends messages to other shards, and starts the records of junctions; see junction.h. */
#include "server/leader/volume/junction.h"

#include "base/limit.h"
#include "server/meta/scrub.h"
#include "server/meta/shards.h"

CFS_LIMIT(RECORDS_MAX, JUNCTION_RECORDS_MAX, 1);

/* A volume of shard 0 that is attached under /lost+found has both ends there. */
static void send_to_self(struct shard_peers *peers, const void *body, uint32_t len)
{
	void *copy = peers->n_loopback < CFS_ARRAY_SIZE(peers->loopback) ? malloc(len) : NULL;

	if (copy)
		peers->loopback[peers->n_loopback++] =
			(struct iovec){ memcpy(copy, body, len), len };
}

void peer_send(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct cfs_junction_msg out = *msg;
	uint32_t len;

	/* The message may rest on a failed read, and the receiver would log what follows from it. */
	if (cfs_meta_is_damaged(s->p.meta))
		return;
	out.shard = s->p.shard;
	out.life = cfs_meta_shard_life(s->p.meta);
	out.to_life = msg->life;
	len = cfs_junction_encode(&out, s->cb_out);
	if (msg->shard == s->p.shard)
		send_to_self(s->peers, s->cb_out, len);
	else if (s->p.send)
		s->p.send(s->p.arg, (uint32_t)msg->shard, s->cb_out, len);
}

/* A junction vouches for a shard that this leader's copy of the table may lack. */
bool peer_exists(struct cfs_shard *s, uint32_t shard)
{
	struct cfs_shard_ref ref;
	uint64_t life;

	if (!cfs_meta_newest_life(s->p.meta, CFS_SIDE_JUNCTION, shard, &life) &&
	    !peer_is_gone(s, shard, life))
		return true;
	return s->p.place && s->p.place(s->p.arg, shard, &ref) != -ENOENT;
}

/* ---- records ---- */

struct shard_op *peer_log(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	const uint16_t opcode = msg->kind < CFS_JUNCTION_REPLY ? CFS_LOG_ANCHOR : CFS_LOG_JUNCTION;
	struct shard_op *op = record_new(s, opcode, s->cb_out, cfs_junction_encode(msg, s->cb_out));

	if (!op)
		return NULL;
	op->status = EAGAIN; /* unless it is applied */
	s->peers->n_records++;
	request_schedule(s, op);
	return op;
}

static bool is_in_progress(const struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	struct cfs_junction_msg other;
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &s->own_ops) {
		const struct shard_op *op = cfs_list_entry(pos, struct shard_op, sess_link);

		if (peer_is_record(op) && cfs_junction_decode(op->body, op->len, &other) &&
		    other.kind == msg->kind && other.shard == msg->shard && other.id == msg->id &&
		    other.root == msg->root)
			return true;
	}
	return false;
}

/* During the grace period, not every lease that must be recalled is known. A new root has none. */
void peer_try_log(struct cfs_shard *s, const struct cfs_junction_msg *msg)
{
	if ((!s->grace || msg->kind == CFS_JUNCTION_CREATE) && s->peers->n_records < RECORDS_MAX &&
	    !is_in_progress(s, msg))
		(void)peer_log(s, msg);
}
