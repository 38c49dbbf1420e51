// SPDX-License-Identifier: MIT
/* batch.c - see batch.h. */
#include "client/core/batch.h"

#include "client/core/client.h"

#include <string.h>

#define MESSAGE_MAX (sizeof(struct cfs_msg_hdr) + CFS_BATCH_FIXED_MAX + CFS_NAME_MAX)

struct run {
	struct cfs_rpc_batch *batch;
	struct cfs_thread *t;
	struct cfs_node_conn *nc;
	uint64_t first_tag, by_ns;
	unsigned n, n_sent, n_answered;
	unsigned indexes[CFS_BATCH_MAX]; /* in the batch, of one shard's requests */
	bool answered[CFS_BATCH_MAX];
};

/* Return: the number of parts. */
static unsigned body_of(const struct cfs_rpc_batch *batch, unsigned index, struct iovec *ret_body)
{
	const struct cfs_batch_request *r = &batch->requests[index];

	CFS_ASSERT(r->name_len <= CFS_NAME_MAX);
	ret_body[0] = (struct iovec){ (void *)(uintptr_t)r->fixed, batch->fixed_len };
	ret_body[1] = (struct iovec){ (void *)(uintptr_t)r->name, r->name_len };
	return r->name_len ? 2 : 1;
}

/* A request must not overtake this client's asynchronous changes of what it reads. */
static int await_own_changes(struct cfs_client *c, const struct run *run)
{
	int rc = 0;

	for (unsigned i = 0; i < run->n && !rc; i++) {
		const uint64_t now_ns = cfs_boot_ns();
		struct iovec body[2];
		struct cfs_call call = { .opcode = run->batch->opcode, .body = body };

		if (now_ns >= run->by_ns)
			return -ETIMEDOUT;
		call.n_body = body_of(run->batch, run->indexes[i], body);
		call.timeout_ms = (uint32_t)((run->by_ns - now_ns) / CFS_NSEC_PER_MSEC + 1);
		rc = c->up->order(c, &call);
	}
	return rc;
}

/* Return: the bytes of the message at @out. */
static size_t seal(struct cfs_msg_hdr *hdr, const struct iovec *body, unsigned n_body, uint8_t *out)
{
	size_t len = sizeof(*hdr);

	for (unsigned i = 0; i < n_body; i++) {
		memcpy(out + len, body[i].iov_base, body[i].iov_len);
		len += body[i].iov_len;
	}
	cfs_hdr_seal(hdr, out + sizeof(*hdr), (uint32_t)(len - sizeof(*hdr)), 0);
	memcpy(out, hdr, sizeof(*hdr));
	return len;
}

/* As many as the connection has credits for: in one write, or one by one over RDMA. */
static int send_more(struct run *run)
{
	const unsigned end = cfs_min(run->n, run->n_sent + run->nc->credits);
	struct cfs_rpc_conn *conn = run->nc->conn;
	uint8_t messages[CFS_BATCH_MAX * MESSAGE_MAX];
	size_t len = 0;
	int rc = 0;

	for (; run->n_sent < end && !rc; run->n_sent++) {
		struct cfs_msg_hdr hdr;
		struct iovec body[2];
		const unsigned n_body = body_of(run->batch, run->indexes[run->n_sent], body);

		cfs_hdr_init(&hdr, run->batch->opcode);
		hdr.tag = cfs_cpu_to_le64(run->first_tag + run->n_sent);
		hdr.session = cfs_cpu_to_le64(run->nc->session);
		cfs_count(run->t->c, rpc[run->batch->opcode % CFS_RPC_OPS_MAX]);
		if (!cfs_rpc_can_batch(conn))
			rc = cfs_rpc_send(conn, &hdr, body, n_body, NULL, 0, run->by_ns);
		else
			len += seal(&hdr, body, n_body, messages + len);
	}
	return len && !rc ? cfs_rpc_send_sealed(conn, messages, len, run->by_ns) : rc;
}

/* Replies to calls that the thread has given up may still arrive. */
static void pick(struct cfs_rpc_reply *r)
{
	const struct run *run = r->user;
	const uint64_t index = cfs_le64_to_cpu(r->hdr.tag) - run->first_tag;

	r->drop = index >= run->n_sent || run->answered[index] || !(r->hdr.flags & CFS_MSG_REPLY);
}

static int receive_one(struct run *run)
{
	struct cfs_rpc_reply r = {
		.pick = pick, .user = run, .body = cfs_thread_buf(run->t), .body_max = CFS_BODY_MAX
	};
	const int rc = cfs_rpc_recv(run->nc->conn, &r, -1, run->by_ns);
	unsigned index;

	if (rc || r.drop)
		return rc;
	index = (unsigned)(cfs_le64_to_cpu(r.hdr.tag) - run->first_tag);
	run->answered[index] = true;
	run->n_answered++;
	run->batch->done(run->batch, run->indexes[index], (int)cfs_le32_to_cpu(r.hdr.status),
			 r.body, r.body_len);
	return 0;
}

static int connect_leader(struct cfs_mds *m, struct run *run)
{
	const uint64_t session = cfs_mds_session(m);

	if (!session || cfs_mds_state(m) != CFS_SESS_LIVE || !cfs_mds_live(m) ||
	    cfs_client_stopping(m->c))
		return -EAGAIN;
	return cfs_node_conn(m->c, run->t, __atomic_load_n(&m->leader, __ATOMIC_ACQUIRE), session,
			     run->by_ns, &run->nc);
}

static uint32_t shard_of(const struct cfs_rpc_batch *batch, unsigned index)
{
	return cfs_shard_of(cfs_get_le64(batch->requests[index].fixed));
}

static bool run_shard(struct cfs_client *c, struct cfs_rpc_batch *batch, uint32_t shard)
{
	struct run run = { .batch = batch,
			   .t = cfs_thread_self(c),
			   .by_ns = cfs_boot_ns() + CFS_BATCH_MS * CFS_NSEC_PER_MSEC };
	int rc;

	for (unsigned i = 0; i < batch->n; i++)
		if (shard_of(batch, i) == shard)
			run.indexes[run.n++] = i;
	rc = await_own_changes(c, &run);
	if (!rc)
		rc = connect_leader(&c->mds[shard], &run);
	if (!rc)
		cfs_count(c, batches);
	run.first_tag = run.t->tag + 1;
	run.t->tag += run.n;
	while (!rc && run.n_answered < run.n)
		rc = run.n_answered == run.n_sent ? send_more(&run) : receive_one(&run);
	if (rc && run.nc) /* the unanswered requests hold its credits */
		cfs_node_conn_retire(run.nc);
	for (unsigned i = 0; i < run.n; i++)
		if (!run.answered[i])
			batch->done(batch, run.indexes[i], -ETIMEDOUT, NULL, 0);
	return !rc;
}

bool cfs_batch_run(struct cfs_client *c, struct cfs_rpc_batch *batch)
{
	uint64_t shards = 0;
	bool complete = true;

	CFS_ASSERT(batch->n <= CFS_BATCH_MAX && batch->fixed_len <= CFS_BATCH_FIXED_MAX &&
		   !cfs_op_mutates(batch->opcode));
	batch->break_gen = cfs_client_break_gen(c);
	for (unsigned i = 0; i < batch->n; i++)
		shards |= 1ULL << shard_of(batch, i);
	for (; shards; shards &= shards - 1)
		complete &= run_shard(c, batch, (uint32_t)__builtin_ctzll(shards));
	return complete;
}
