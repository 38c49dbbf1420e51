// SPDX-License-Identifier: MIT
/* pipeline.c - see pipeline.h. */
#include "client/core/pipeline.h"

#include "base/limit.h"
#include "client/core/client.h"
#include "net/direct.h"
#include "net/header.h"

#include <errno.h>
#include <string.h>

CFS_LIMIT(SEND_MAX, 64u, 1); /* transfers at a time */

struct batch {
	size_t len;
	uint8_t bytes[8192];
};

void cfs_pipeline_queue(struct cfs_node_conn *nc, struct cfs_transfer *transfer)
{
	CFS_ASSERT(cfs_transfer_fits(transfer));
	transfer->call->rep_len = transfer->call->rep_payload_len = 0;
	cfs_list_add_tail(&nc->queued, &transfer->link);
	nc->in_flight++;
}

static void finish(struct cfs_node_conn *nc, struct cfs_transfer *transfer, int rc)
{
	cfs_list_del(&transfer->link);
	nc->n_sent--;
	nc->in_flight--;
	transfer->done(transfer, rc);
}

/* ---- sending ---- */

static size_t body_bytes(const struct cfs_call *call)
{
	size_t bytes = 0;

	for (unsigned i = 0; i < call->n_body; i++)
		bytes += call->body[i].iov_len;
	return bytes;
}

bool cfs_transfer_fits(const struct cfs_transfer *transfer)
{
	const struct cfs_call *call = transfer->call;

	return call->n_body <= CFS_RPC_IOV_MAX && body_bytes(call) <= CFS_BODY_MAX &&
	       (call->payload_file ? call->payload_file->len : call->payload_len) <=
		       CFS_PAYLOAD_MAX;
}

static int send_batch(struct cfs_rpc_conn *conn, struct batch *batch, uint64_t deadline_ns)
{
	const size_t len = batch->len;

	batch->len = 0;
	return len ? cfs_rpc_send_sealed(conn, batch->bytes, len, deadline_ns) : 0;
}

static bool add_to_batch(struct batch *batch, struct cfs_msg_hdr *hdr, const struct cfs_call *call)
{
	const size_t bytes = body_bytes(call);
	uint8_t *start = batch->bytes + batch->len, *at;

	if (call->payload_len || call->payload_file ||
	    sizeof(*hdr) + bytes > sizeof(batch->bytes) - batch->len)
		return false;
	at = start + sizeof(*hdr);
	for (unsigned i = 0; i < call->n_body; i++)
		if (call->body[i].iov_len)
			at = mempcpy(at, call->body[i].iov_base, call->body[i].iov_len);
	cfs_hdr_seal(hdr, start + sizeof(*hdr), (uint32_t)bytes, 0);
	memcpy(start, hdr, sizeof(*hdr));
	batch->len += sizeof(*hdr) + bytes;
	return true;
}

static int send_alone(struct cfs_rpc_conn *conn, struct cfs_msg_hdr *hdr,
		      const struct cfs_call *call, uint64_t deadline_ns)
{
	cfs_rpc_lend(conn, call->rep_payload, call->rep_payload_max);
	if (call->payload_file)
		return cfs_rpc_send_file(conn, hdr, call->body, call->n_body, call->payload_file,
					 deadline_ns);
	return cfs_rpc_send(conn, hdr, call->body, call->n_body, call->payload, call->payload_len,
			    deadline_ns);
}

static struct cfs_msg_hdr header_of(const struct cfs_transfer *t)
{
	struct cfs_msg_hdr hdr;

	cfs_hdr_init(&hdr, t->call->opcode);
	hdr.tag = cfs_cpu_to_le64(t->tag);
	hdr.session = cfs_cpu_to_le64(t->session);
	hdr.map_epoch = cfs_cpu_to_le64(t->map_epoch);
	hdr.status = cfs_cpu_to_le32(t->user);
	if (t->slot) {
		hdr.slot = cfs_cpu_to_le32(t->slot->slot);
		hdr.seq = cfs_cpu_to_le64(t->slot->seq);
	}
	return hdr;
}

int cfs_transfers_send(struct cfs_rpc_conn *conn, struct cfs_transfer *const *transfers, unsigned n,
		       uint64_t deadline_ns)
{
	struct batch batch;
	int rc = 0;

	batch.len = 0;
	for (unsigned i = 0; i < n && !rc; i++) {
		struct cfs_msg_hdr hdr = header_of(transfers[i]);

		if (cfs_rpc_can_batch(conn) && add_to_batch(&batch, &hdr, transfers[i]->call))
			continue;
		rc = send_batch(conn, &batch, deadline_ns);
		if (!rc)
			rc = send_alone(conn, &hdr, transfers[i]->call, deadline_ns);
	}
	return rc ? rc : send_batch(conn, &batch, deadline_ns);
}

int cfs_pipeline_send(struct cfs_node_conn *nc, uint64_t deadline_ns)
{
	struct cfs_transfer *transfers[SEND_MAX_FULL];
	unsigned n = 0;

	while (n < SEND_MAX && !cfs_list_empty(&nc->queued) && nc->n_sent < nc->credits) {
		struct cfs_transfer *t = cfs_list_first(&nc->queued, struct cfs_transfer, link);

		cfs_list_del(&t->link);
		cfs_list_add_tail(&nc->sent, &t->link);
		nc->n_sent++;
		t->tag = ++nc->last_tag;
		cfs_count(nc->c, rpc[t->call->opcode % CFS_RPC_OPS_MAX]);
		transfers[n++] = t;
	}
	return cfs_transfers_send(nc->conn, transfers, n, deadline_ns);
}

/* ---- receiving ---- */

struct arrival {
	const struct cfs_node_conn *nc;
	struct cfs_transfer *transfer;
};

struct cfs_transfer *cfs_transfer_find(const struct cfs_list *sent, const struct cfs_msg_hdr *hdr)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, sent) {
		struct cfs_transfer *t = cfs_list_entry(pos, struct cfs_transfer, link);

		if (t->tag == cfs_le64_to_cpu(hdr->tag) && hdr->flags & CFS_MSG_REPLY)
			return t;
	}
	return NULL;
}

void cfs_transfer_place(const struct cfs_transfer *transfer, struct cfs_rpc_reply *reply)
{
	reply->body = transfer->call->rep;
	reply->body_max = transfer->call->rep_max;
	reply->payload = transfer->call->rep_payload;
	reply->payload_max = transfer->call->rep_payload_max;
}

static void pick(struct cfs_rpc_reply *r)
{
	struct arrival *a = r->user;

	a->transfer = cfs_transfer_find(&a->nc->sent, &r->hdr);
	r->drop = !a->transfer;
	if (a->transfer)
		cfs_transfer_place(a->transfer, r);
}

int cfs_pipeline_receive(struct cfs_node_conn *nc, uint64_t deadline_ns)
{
	struct arrival a = { nc, NULL };
	struct cfs_rpc_reply r = { .pick = pick, .user = &a };
	const int rc = cfs_rpc_try_recv(nc->conn, &r, deadline_ns);

	if (rc || !a.transfer)
		return rc;
	a.transfer->call->rep_len = r.body_len;
	a.transfer->call->rep_payload_len = r.payload_len;
	finish(nc, a.transfer, (int)cfs_le32_to_cpu(r.hdr.status));
	return 1;
}

static void move_all(struct cfs_list *to, struct cfs_list *from)
{
	while (!cfs_list_empty(from)) {
		struct cfs_list *first = from->next;

		cfs_list_del(first);
		cfs_list_add_tail(to, first);
	}
}

/* Until the connection is closed, an RDMA device may write to the transfers' buffers. */
void cfs_pipeline_end(struct cfs_node_conn *nc, int rc)
{
	struct cfs_list failed;

	cfs_list_init(&failed);
	move_all(&failed, &nc->sent);
	move_all(&failed, &nc->queued);
	if (nc->in_flight)
		cfs_node_conn_close(nc);
	else
		cfs_node_conn_retire(nc);
	while (!cfs_list_empty(&failed)) {
		struct cfs_transfer *t = cfs_list_first(&failed, struct cfs_transfer, link);

		cfs_list_del(&t->link);
		t->done(t, rc);
	}
}
