// SPDX-License-Identifier: MIT
/* pipeline.c - see pipeline.h. */
#include "client/core/pipeline.h"

#include "client/core/client.h"
#include "net/header.h"

#include <errno.h>
#include <string.h>

struct batch {
	size_t len;
	uint8_t bytes[8192];
};

void cfs_pipeline_queue(struct cfs_node_conn *nc, struct cfs_transfer *transfer)
{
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

static int send_batch(const struct cfs_node_conn *nc, struct batch *batch, uint64_t deadline_ns)
{
	const size_t len = batch->len;

	batch->len = 0;
	return len ? cfs_rpc_send_sealed(nc->conn, batch->bytes, len, deadline_ns) : 0;
}

static bool add_to_batch(struct batch *batch, struct cfs_msg_hdr *hdr, const struct cfs_call *call)
{
	if (call->payload_len || call->payload_file || call->n_body != 1 ||
	    sizeof(*hdr) + call->body->iov_len > sizeof(batch->bytes) - batch->len)
		return false;
	cfs_hdr_seal(hdr, call->body->iov_base, (uint32_t)call->body->iov_len, 0);
	memcpy(batch->bytes + batch->len, hdr, sizeof(*hdr));
	memcpy(batch->bytes + batch->len + sizeof(*hdr), call->body->iov_base, call->body->iov_len);
	batch->len += sizeof(*hdr) + call->body->iov_len;
	return true;
}

static int send_alone(const struct cfs_node_conn *nc, struct cfs_msg_hdr *hdr,
		      const struct cfs_call *call, uint64_t deadline_ns)
{
	cfs_rpc_lend(nc->conn, call->rep_payload, call->rep_payload_max);
	if (call->payload_file)
		return cfs_rpc_send_file(nc->conn, hdr, call->body, call->n_body,
					 call->payload_file, deadline_ns);
	return cfs_rpc_send(nc->conn, hdr, call->body, call->n_body, call->payload,
			    call->payload_len, deadline_ns);
}

int cfs_pipeline_send(struct cfs_node_conn *nc, uint64_t deadline_ns)
{
	struct batch batch;
	int rc = 0;

	batch.len = 0;
	while (!rc && !cfs_list_empty(&nc->queued) && nc->n_sent < nc->credits) {
		struct cfs_transfer *t = cfs_list_first(&nc->queued, struct cfs_transfer, link);
		struct cfs_msg_hdr hdr;

		cfs_list_del(&t->link);
		cfs_list_add_tail(&nc->sent, &t->link);
		nc->n_sent++;
		t->tag = ++*nc->last_tag;
		cfs_count(nc->c, rpc[t->call->opcode % CFS_RPC_OPS_MAX]);
		cfs_hdr_init(&hdr, t->call->opcode);
		hdr.tag = cfs_cpu_to_le64(t->tag);
		hdr.session = cfs_cpu_to_le64(t->session);
		hdr.map_epoch = cfs_cpu_to_le64(t->map_epoch);
		if (cfs_rpc_can_batch(nc->conn) && add_to_batch(&batch, &hdr, t->call))
			continue;
		rc = send_batch(nc, &batch, deadline_ns);
		if (!rc && (rc = send_alone(nc, &hdr, t->call, deadline_ns)) == -EMSGSIZE) {
			finish(nc, t, rc);
			rc = 0;
		}
	}
	return rc ? rc : send_batch(nc, &batch, deadline_ns);
}

/* ---- receiving ---- */

struct arrival {
	const struct cfs_node_conn *nc;
	struct cfs_transfer *transfer;
};

/* The reply to a call that was abandoned earlier is dropped. */
static void pick(struct cfs_rpc_reply *r)
{
	struct arrival *a = r->user;

	r->drop = true;
	for (struct cfs_list *at = a->nc->sent.next; r->drop && at != &a->nc->sent; at = at->next) {
		struct cfs_transfer *t = cfs_container_of(at, struct cfs_transfer, link);

		if (t->tag != cfs_le64_to_cpu(r->hdr.tag) || !(r->hdr.flags & CFS_MSG_REPLY))
			continue;
		a->transfer = t;
		r->drop = false;
		r->body = t->call->rep;
		r->body_max = t->call->rep_max;
		r->payload = t->call->rep_payload;
		r->payload_max = t->call->rep_payload_max;
	}
}

int cfs_pipeline_receive(struct cfs_node_conn *nc, bool wait, uint64_t deadline_ns)
{
	struct arrival a = { nc, NULL };
	struct cfs_rpc_reply r = { .pick = pick, .user = &a };
	const int rc = wait ? cfs_rpc_recv(nc->conn, &r, -1, deadline_ns) :
			      cfs_rpc_try_recv(nc->conn, &r, deadline_ns);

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
