// SPDX-License-Identifier: MIT
/* conn.c - the clients' connections. Followers know them too, because they may come to lead. */
#include "server/leader/session/session.h"

#include <claudefs/wire_atime.h>
#include <claudefs/wire_map_delta.h>

struct shard_conn *conn_find(struct cfs_shard *s, const struct cfs_conn *conn)
{
	return cfs_htable_find(&s->conns, (uintptr_t)conn, struct shard_conn, node);
}

struct shard_conn *conn_new(struct cfs_shard *s, struct cfs_conn *conn, uint64_t session,
			    uint32_t role)
{
	struct shard_conn *c = calloc(1, sizeof(*c));

	CFS_ASSERT(!conn_find(s, conn));
	if (!c)
		return NULL;
	c->conn = conn;
	c->session = session;
	c->role = role;
	cfs_list_init(&c->ops);
	cfs_list_init(&c->queued);
	cfs_list_init(&c->sess_link);
	cfs_list_add_tail(&s->conn_list, &c->link);
	cfs_htable_add(&s->conns, &c->node, (uintptr_t)conn);
	return c;
}

void cfs_shard_conn_hello(struct cfs_shard *s, struct cfs_conn *conn, uint32_t flags)
{
	struct shard_conn *c = conn_find(s, conn);

	if (!c)
		return;
	c->version = (uint16_t)(flags >> CFS_HELLO_VERSION_SHIFT);
	c->collects = flags & CFS_HELLO_COLLECTS;
	c->short_lease = flags & CFS_HELLO_SHORT_LEASE;
	c->answers = flags & CFS_HELLO_ANSWERS;
	c->resumes = flags & CFS_HELLO_RESUMES;
	c->reports_atimes = flags & CFS_HELLO_ATIMES;
	if (c->sess)
		c->sess->leases.collects |= c->collects;
}

void sess_unbind(struct shard_conn *c)
{
	if (!c->sess)
		return;
	if (c->sess->cb == c)
		c->sess->cb = NULL;
	if (c->sess->silence.resuming == c)
		c->sess->silence.resuming = NULL;
	cfs_list_del(&c->sess_link);
	c->sess->n_conns--;
	c->sess = NULL;
}

void conn_free(struct cfs_shard *s, struct shard_conn *c)
{
	while (!cfs_list_empty(&c->ops)) {
		struct shard_op *op = cfs_list_first(&c->ops, struct shard_op, conn_link);

		cfs_list_del(&op->conn_link);
		op->conn = NULL;
		if (cfs_op_of(op->opcode)->kind == CFS_OP_KIND_READ ||
		    cfs_op_of(op->opcode)->kind == CFS_OP_KIND_LEASE)
			request_cancel(s, op, CFS_E_GRACE);
	}
	sess_unbind(c);
	cfs_list_del(&c->link);
	cfs_htable_del(&s->conns, &c->node);
	free(c);
}
