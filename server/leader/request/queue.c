// SPDX-License-Identifier: MIT
/* queue.c - the queues in which the OPENs of a file, and its lock requests, take their turns. */
#include "server/leader/request/request.h"

struct shard_inoq *inoq_find(const struct cfs_htable *t, uint64_t ino)
{
	return cfs_htable_find(t, ino, struct shard_inoq, node);
}

int inoq_join(struct cfs_htable *t, struct shard_op *op, uint64_t ino)
{
	struct shard_inoq *q = inoq_find(t, ino);
	struct cfs_list *pos;

	if (!q) {
		q = calloc(1, sizeof(*q));
		if (!q)
			return -ENOMEM;
		q->ino = ino;
		cfs_list_init(&q->ops);
		cfs_htable_add(t, &q->node, ino);
	}
	for (pos = q->ops.prev; pos != &q->ops; pos = pos->prev) {
		if (cfs_list_entry(pos, struct shard_op, q_link)->order < op->order)
			break;
	}
	cfs_list_add_head(pos, &op->q_link);
	op->q = q;
	return 0;
}

void inoq_leave(struct cfs_htable *t, struct shard_op *op)
{
	struct shard_inoq *q = op->q;

	if (!q)
		return;
	op->q = NULL;
	cfs_list_del(&op->q_link);
	if (cfs_list_empty(&q->ops)) {
		cfs_htable_del(t, &q->node);
		free(q);
	}
}

bool open_queued(struct cfs_shard *s, uint64_t ino)
{
	return s->openqs.n && inoq_find(&s->openqs, ino);
}

void open_kick(struct cfs_shard *s, uint64_t ino)
{
	struct shard_inoq *q = s->openqs.n ? inoq_find(&s->openqs, ino) : NULL;
	struct shard_op *op;

	if (!q)
		return;
	op = cfs_list_first(&q->ops, struct shard_op, q_link);
	if (op->wait == WAIT_OPEN)
		request_wake(s, op);
}
