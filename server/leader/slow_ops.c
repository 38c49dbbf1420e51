// SPDX-License-Identifier: MIT
/* slow_ops.c - see slow_ops.h. */
#include "server/leader/slow_ops.h"

#include "server/leader/lease/crowd.h"
#include "server/leader/serve/serve.h"

#define CHAIN_MAX 16u /* requests that are followed to the one that blocks them all */

struct oldest {
	uint64_t now_ns, count;
	unsigned n;
	const struct shard_op *ops[CFS_SLOW_OPS_MAX];
};

static void consider(struct oldest *oldest, const struct shard_op *op)
{
	unsigned at = oldest->n;

	if (oldest->now_ns < op->since_ns + CFS_SLOW_OP_MS * CFS_NSEC_PER_MSEC ||
	    (op->wait == WAIT_LOCK && cfs_list_empty(&op->brks)))
		return;
	oldest->count++;
	if (oldest->n < CFS_SLOW_OPS_MAX)
		oldest->n++;
	for (; at && oldest->ops[at - 1]->since_ns > op->since_ns; at--)
		if (at < CFS_SLOW_OPS_MAX)
			oldest->ops[at] = oldest->ops[at - 1];
	if (at < CFS_SLOW_OPS_MAX)
		oldest->ops[at] = op;
}

static void find_oldest(const struct cfs_shard *s, struct oldest *oldest)
{
	struct cfs_list *owner, *pos;

	cfs_list_for_each(owner, &s->sess_list)
		cfs_list_for_each(pos, &cfs_list_entry(owner, struct shard_sess, link)->ops)
			consider(oldest, cfs_list_entry(pos, struct shard_op, sess_link));
	cfs_list_for_each(owner, &s->conn_list) {
		const struct shard_conn *conn = cfs_list_entry(owner, struct shard_conn, link);

		if (!conn->sess) /* it is opening one */
			cfs_list_for_each(pos, &conn->ops)
				consider(oldest, cfs_list_entry(pos, struct shard_op, conn_link));
	}
}

static struct cfs_slow_client client_of(const struct shard_sess *sess)
{
	return (struct cfs_slow_client){ sess ? sess->id : 0, sess ? sess->name : "" };
}

/* NULL unless @op waits for its turn. */
static const struct shard_op *predecessor(struct cfs_shard *s, const struct shard_op *op)
{
	const struct shard_op *first;

	if (op->wait == WAIT_KEY)
		return keys_blocker(s, op);
	if (op->wait == WAIT_CROWD)
		return crowd_leader(s, op);
	if (op->wait != WAIT_OPEN || !op->q)
		return NULL;
	first = cfs_list_first(&op->q->ops, struct shard_op, q_link);
	return first == op ? NULL : first;
}

static void explain_recall(const struct shard_op *op, struct cfs_slow_op *slow)
{
	const struct shard_brk *brk = cfs_list_first(&op->brks, struct shard_brk, op_link);
	const struct cfs_break_item *item = &brk->items[0];

	slow->cause = op->barrier ? CFS_SLOW_BARRIER : CFS_SLOW_RECALL;
	slow->holder = client_of(brk->sess);
	slow->ino = brk->ask_ino ?: cfs_le64_to_cpu(item->ino ?: item->dir);
}

static void explain(const struct cfs_shard *s, const struct shard_op *op, struct cfs_slow_op *slow)
{
	if (!cfs_list_empty(&op->brks)) {
		explain_recall(op, slow);
		return;
	}
	switch (op->wait) {
	case WAIT_OPEN: /* the first in the queue: its own session's lease is being recalled */
		slow->cause = CFS_SLOW_RECALL;
		slow->holder = client_of(op->sess);
		slow->ino = op->ino;
		break;
	case WAIT_PAUSE:
		slow->cause = CFS_SLOW_BARRIER;
		break;
	case WAIT_RANGES:
		slow->holder = client_of(range_blocker(s, op, &slow->ino));
		slow->cause = slow->holder.session ? CFS_SLOW_RANGE : CFS_SLOW_BARRIER;
		break;
	case WAIT_SHARD:
		slow->cause = CFS_SLOW_SHARD;
		slow->shard = op->intent ? (uint32_t)op->intent->msg.shard : s->p.shard;
		break;
	case WAIT_MARK:
	case WAIT_ATIME:
	case WAIT_BATCH:
	case WAIT_COMMIT:
		slow->cause = CFS_SLOW_COMMIT;
		break;
	case WAIT_NONE:
	case WAIT_TURN:
	case WAIT_KEY:
	case WAIT_RECALL:
	case WAIT_CROWD:
	case WAIT_LOCK:
		slow->cause = op->barrier ? CFS_SLOW_BARRIER : CFS_SLOW_LEADER;
		break;
	}
}

static struct cfs_slow_op describe(struct cfs_shard *s, const struct shard_op *op, uint64_t now_ns)
{
	struct cfs_slow_op slow = { .opcode = cfs_le16_to_cpu(op->hdr.opcode),
				    .age_ms = (now_ns - op->since_ns) / CFS_NSEC_PER_MSEC,
				    .client = client_of(op->sess),
				    .holder = client_of(NULL) };
	const struct shard_op *ahead;

	for (unsigned i = 0; i < CHAIN_MAX && (ahead = predecessor(s, op)); i++) {
		op = ahead;
		slow.queued = true;
	}
	explain(s, op, &slow);
	return slow;
}

static const struct shard_sess *first_absent(const struct cfs_shard *s)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->sess_list)
		if (!cfs_list_entry(pos, struct shard_sess, link)->reclaimed)
			return cfs_list_entry(pos, struct shard_sess, link);
	return NULL;
}

/* It has begun before any request that this leader holds. */
static void list_grace(const struct cfs_shard *s, uint64_t now_ns, struct cfs_slow_ops *slow)
{
	const uint64_t since_ns = s->grace_limit_ns - SHARD_GRACE_LIVES * s->lease_ns;

	if (!s->leader || !s->ready || !s->grace ||
	    now_ns < since_ns + CFS_SLOW_OP_MS * CFS_NSEC_PER_MSEC)
		return;
	slow->count++;
	slow->listed[slow->n_listed++] =
		(struct cfs_slow_op){ .opcode = CFS_OP_RECLAIM,
				      .age_ms = (now_ns - since_ns) / CFS_NSEC_PER_MSEC,
				      .client = client_of(NULL),
				      .cause = CFS_SLOW_GRACE,
				      .holder = client_of(first_absent(s)) };
}

void cfs_shard_slow_ops(struct cfs_shard *s, struct cfs_slow_ops *ret_slow)
{
	struct oldest oldest = { .now_ns = cfs_clock_boot_ns(s->p.clock) };

	if (s->op_pool.used)
		find_oldest(s, &oldest);
	ret_slow->count = oldest.count;
	ret_slow->n_listed = 0;
	list_grace(s, oldest.now_ns, ret_slow);
	for (unsigned i = 0; i < oldest.n && ret_slow->n_listed < CFS_SLOW_OPS_MAX; i++)
		ret_slow->listed[ret_slow->n_listed++] = describe(s, oldest.ops[i], oldest.now_ns);
}
