// SPDX-License-Identifier: MIT
/* batch.c - see batch.h. */
#include "client/core/batch.h"

#include "client/core/client.h"

#include <stdlib.h>

#define SLICE_MS 250u

struct item {
	unsigned index; /* in the batch */
	struct iovec body[2];
	struct cfs_call call;
	struct cfs_mux *mux; /* NULL: it was not sent */
	struct cfs_mux_request request;
};

/* The requests for one shard. */
struct run {
	struct cfs_rpc_batch *batch;
	struct cfs_mux_wait how;
	unsigned n;
	struct item items[CFS_BATCH_MAX];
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

		if (now_ns >= run->how.deadline_ns)
			return -ETIMEDOUT;
		call.n_body = body_of(run->batch, run->items[i].index, body);
		call.timeout_ms =
			(uint32_t)((run->how.deadline_ns - now_ns) / CFS_NSEC_PER_MSEC + 1);
		rc = c->up->order(c, &call);
	}
	return rc;
}

static int queue_item(struct cfs_client *c, const struct cfs_conn_key *key, struct run *run,
		      struct item *item)
{
	struct cfs_mux *previous = item == run->items ? NULL : item[-1].mux;
	const uint64_t by_ns = cfs_leader_deadline_ns(c, key->node, run->how.deadline_ns);
	int rc = 0;

	if (previous && cfs_conn_pool_get_more(previous, key))
		item->mux = previous;
	else
		rc = cfs_conn_pool_get(c, key, by_ns, &item->mux);
	if (rc)
		return rc;
	item->call = (struct cfs_call){ .opcode = run->batch->opcode,
					.body = item->body,
					.n_body = body_of(run->batch, item->index, item->body) };
	item->request = (struct cfs_mux_request){
		.transfer = { .call = &item->call, .session = key->session }, .allocates = true
	};
	cfs_count(c, rpc[run->batch->opcode % CFS_RPC_OPS_MAX]);
	cfs_mux_queue(item->mux, &item->request);
	return 0;
}

static void send_all(struct cfs_mds *m, struct run *run)
{
	const struct cfs_conn_key key =
		cfs_leader_key(__atomic_load_n(&m->leader, __ATOMIC_ACQUIRE), cfs_mds_session(m));
	unsigned n = 0;

	if (!key.session || cfs_mds_state(m) != CFS_SESS_LIVE || !cfs_mds_live(m) ||
	    cfs_client_stopping(m->c))
		return;
	while (n < run->n && !queue_item(m->c, &key, run, &run->items[n]))
		n++;
	if (n)
		cfs_count(m->c, batches);
	for (struct item *item = run->items; item < run->items + n; item++)
		(void)cfs_mux_launch(item->mux, &item->request, &run->how);
}

/* False: there was no reply. */
static bool finish_item(struct run *run, struct item *item)
{
	int status = -ETIMEDOUT;

	if (item->mux) {
		(void)cfs_mux_await(item->mux, &item->request, &run->how);
		cfs_conn_pool_put(item->mux);
		status = item->request.rc;
	}
	run->batch->done(run->batch, item->index, status, item->call.rep, item->call.rep_len);
	free(item->call.rep);
	return status >= 0;
}

static uint32_t shard_of(const struct cfs_rpc_batch *batch, unsigned index)
{
	return cfs_shard_of(cfs_get_le64(batch->requests[index].fixed));
}

static bool run_shard(struct cfs_client *c, struct cfs_rpc_batch *batch, uint32_t shard)
{
	struct run run = { .batch = batch,
			   .how = { NULL, SLICE_MS,
				    cfs_boot_ns() + CFS_BATCH_MS * CFS_NSEC_PER_MSEC } };
	bool complete = true;

	for (unsigned i = 0; i < batch->n; i++)
		if (shard_of(batch, i) == shard)
			run.items[run.n++].index = i;
	if (!await_own_changes(c, &run))
		send_all(&c->mds[shard], &run);
	for (unsigned i = 0; i < run.n; i++)
		complete &= finish_item(&run, &run.items[i]);
	return complete;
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
