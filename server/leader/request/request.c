// SPDX-License-Identifier: MIT
/* request.c - creates requests, answers them, and owns their reason to wait; see request.h. */
#include "base/limit.h"
#include "server/leader/request/request.h"
#include "server/meta/scrub.h"

CFS_LIMIT(BODY_BYTES_MAX, 256u << 20, 4 * CFS_BODY_MAX); /* bodies that they keep */

void shard_reply_hdr(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg_hdr *req,
		     uint32_t status, const void *body, uint32_t len)
{
	struct cfs_send msg = { .body = body, .body_len = len };
	int rc;

	if (!c)
		return;
	/* The reply may rest on a failed read. This member is about to stop, and another one has it. */
	if (cfs_meta_is_damaged(s->p.meta)) {
		status = CFS_E_GRACE;
		len = msg.body_len = 0;
	}
	s->reply_bytes += len;
	cfs_hdr_init_reply(&msg.hdr, req, status);
	msg.hdr.map_epoch = cfs_cpu_to_le64(s->map_epoch);
	rc = cfs_conn_send(c->conn, &msg);
	/* A client asks again after a broken connection. A full queue means that it ignores credits. */
	if (rc && rc != -EPIPE) {
		cfs_warn("%s: reply cannot be sent: %s: closing", c->conn->peer, strerror(-rc));
		cfs_conn_close(c->conn);
	}
}

/* ---- creation ---- */

/* The requests in progress may all wait for a recalled session, so that may exceed the bounds. */
static bool exceeds_bounds(const struct cfs_shard *s, const struct shard_conn *c, uint32_t len)
{
	const struct shard_sess *sess = c->sess;
	const uint64_t factor = sess && !cfs_list_empty(&sess->brks) ? 2 : 1;

	return s->op_pool.used >= factor * SHARD_OPS_MAX ||
	       s->op_bytes + len > factor * BODY_BYTES_MAX ||
	       (sess && sess->n_ops >= sess->n_slots + CFS_CREDITS_DEFAULT * sess->n_conns);
}

static struct shard_op *allocate(struct cfs_shard *s, const void *body, uint32_t len)
{
	void *owned = len > SHARD_OP_INLINE ? malloc(len) : NULL;
	struct shard_op *op = owned || len <= SHARD_OP_INLINE ? cfs_slab_get(&s->op_pool) : NULL;

	if (!op) {
		free(owned);
		return NULL;
	}
	op->owned = owned;
	op->body = owned ? owned : op->inl;
	op->len = len;
	if (len)
		memcpy(owned ? owned : op->inl, body, len);
	if (owned)
		s->op_bytes += len;
	return op;
}

struct shard_op *request_new(struct cfs_shard *s, struct shard_conn *c,
			     const struct cfs_msg_hdr *hdr, const void *body)
{
	const uint32_t len = cfs_le32_to_cpu(hdr->body_len);
	struct shard_op *op = c && exceeds_bounds(s, c, len) ? NULL : allocate(s, body, len);

	if (!op) {
		shard_reply_hdr(s, c, hdr, CFS_E_GRACE, NULL, 0);
		return NULL;
	}
	cfs_list_init(&op->sess_link);
	cfs_list_init(&op->conn_link);
	cfs_list_init(&op->wait_link);
	cfs_list_init(&op->q_link);
	cfs_list_init(&op->brks);
	cfs_list_init(&op->crowd.followers);
	cfs_list_init(&op->move_link);
	cfs_list_init(&op->presume_link);
	op->keys = op->ikeys;
	op->hdr = *hdr;
	op->opcode = cfs_le16_to_cpu(hdr->opcode);
	op->slot = CFS_SLOT_NONE;
	op->order = ++s->next_order;
	op->since_ns = s->now_ns;
	op->conn = c;
	op->sess = c ? c->sess : NULL;
	if (c)
		cfs_list_add_tail(&c->ops, &op->conn_link);
	if (op->sess) {
		cfs_list_add_tail(&op->sess->ops, &op->sess_link);
		op->sess->n_ops++;
	}
	return op;
}

struct shard_op *record_new(struct cfs_shard *s, uint16_t opcode, const void *body, uint32_t len)
{
	const struct cfs_msg_hdr hdr = { .opcode = cfs_cpu_to_le16(opcode),
					 .slot = cfs_cpu_to_le32(CFS_SLOT_NONE),
					 .body_len = cfs_cpu_to_le32(len) };
	struct shard_op *op = request_new(s, NULL, &hdr, body);

	if (op)
		cfs_list_add_tail(&s->own_ops, &op->sess_link);
	return op;
}

int record_log(struct cfs_shard *s, uint16_t opcode, uint64_t session, const void *body,
	       uint32_t len)
{
	struct shard_op *op = record_new(s, opcode, body, len);

	if (!op)
		return -ENOMEM;
	op->subject_session = session;
	request_expedite(s, op);
	return 0;
}

void request_drop_body(struct cfs_shard *s, struct shard_op *op)
{
	if (op->owned)
		s->op_bytes -= op->len;
	free(op->owned);
	op->owned = NULL;
	op->body = op->inl;
	op->len = 0;
}

int request_add_holder(struct shard_op *op, uint64_t session)
{
	for (unsigned i = 0; i < op->n_holders; i++) {
		if (op->holders[i] == session)
			return 0;
	}
	if (op->n_holders == op->cap_holders) {
		unsigned cap = op->cap_holders ? op->cap_holders * 2u : 4u;
		uint64_t *h = cap > UINT16_MAX ? NULL : realloc(op->holders, cap * sizeof(*h));

		if (!h)
			return -ENOMEM;
		op->holders = h;
		op->cap_holders = (uint16_t)cap;
	}
	op->holders[op->n_holders++] = session;
	return 0;
}

/* ---- verdicts ---- */

enum verdict request_park(struct cfs_shard *s, struct shard_op *op, enum wait_reason reason,
			  struct cfs_list *list)
{
	CFS_ASSERT(op->wait == WAIT_NONE && reason != WAIT_NONE && !op->imposed);
	CFS_ASSERT(reason != WAIT_RECALL || op->pending);
	op->wait = reason;
	s->waits_by_reason[op->barrier && (reason == WAIT_RECALL || reason == WAIT_TURN) ?
				   WAIT_PAUSE :
				   reason]++;
	if (list)
		cfs_list_add_tail(list, &op->wait_link);
	return VERDICT_WAIT;
}

/* The extra nanosecond keeps the timer out of the loop's present turn. */
static void arm_next_turn(struct cfs_shard *s)
{
	if (!cfs_list_empty(&s->yielded) && !cfs_timer_armed(&s->turn_timer))
		cfs_timer_set(s->p.clock, &s->turn_timer, s->now_ns + 1);
}

enum verdict request_yield(struct cfs_shard *s, struct shard_op *op)
{
	const enum verdict verdict = request_park(s, op, WAIT_TURN, &s->yielded);

	arm_next_turn(s);
	return verdict;
}

enum verdict request_fail(struct shard_op *op, uint32_t status)
{
	CFS_ASSERT(status);
	op->status = status;
	return VERDICT_FAIL;
}

enum verdict request_answer(struct cfs_shard *s, struct shard_op *op, uint32_t status,
			    const void *body, uint32_t len)
{
	shard_reply_hdr(s, op->conn, &op->hdr, status, body, len);
	return VERDICT_DONE;
}

enum verdict request_verdict(struct shard_op *op, uint32_t status)
{
	if (!status)
		return VERDICT_NEXT;
	return status == CFS_E_GRACE ? VERDICT_RETRY : request_fail(op, status);
}

/* ---- the end of a wait ---- */

void request_schedule(struct cfs_shard *s, struct shard_op *op)
{
	CFS_ASSERT(op->wait == WAIT_NONE && cfs_list_empty(&op->wait_link));
	cfs_list_add_tail(&s->run, &op->wait_link);
}

void request_expedite(struct cfs_shard *s, struct shard_op *op)
{
	CFS_ASSERT(op->wait == WAIT_NONE && cfs_list_empty(&op->wait_link));
	cfs_list_add_tail(&s->urgent, &op->wait_link);
}

/* An OPEN keeps its place in its file's queue. */
static void end_wait(struct cfs_shard *s, struct shard_op *op)
{
	if (op->wait == WAIT_KEY)
		keys_unwait(s, op);
	if (op->wait == WAIT_LOCK) {
		inoq_leave(&s->lockqs, op);
		s->st.lock_waiters--;
		op->since_ns = s->now_ns; /* That wait does not make it a slow operation. */
	}
	cfs_list_del(&op->wait_link);
	op->wait = WAIT_NONE;
}

/* After a wait for a key, the pipeline wakes the next waiter once this one has tried. */
void request_wake(struct cfs_shard *s, struct shard_op *op)
{
	if (op->wait == WAIT_NONE)
		return;
	CFS_ASSERT(!request_is_logged(op));
	end_wait(s, op);
	request_schedule(s, op);
}

void request_unpark(struct cfs_shard *s, struct shard_op *op)
{
	const uint64_t ino = op->wait_ino, hash = op->wait_hash;

	end_wait(s, op);
	op->wait_ino = op->wait_hash = 0;
	if (ino) /* It will not try that key, so the next waiter does. */
		keys_kick(s, ino, hash);
}

void request_next_turn(struct cfs_shard *s)
{
	if (!cfs_list_empty(&s->yielded))
		request_wake(s, cfs_list_first(&s->yielded, struct shard_op, wait_link));
	arm_next_turn(s);
}

/* ---- verdicts from other events ---- */

void request_detach(struct cfs_shard *s, struct shard_op *op)
{
	request_unpark(s, op);
	if (op->q) {
		inoq_leave(&s->openqs, op);
		open_kick(s, op->ino);
	}
	keys_release(s, op);
	if (op->sess) {
		if (op->slot != CFS_SLOT_NONE && op->sess->slots[op->slot].op == op)
			op->sess->slots[op->slot].op = NULL;
		op->sess->n_ops--;
	}
	cfs_list_del(&op->sess_link);
	cfs_list_del(&op->conn_link);
	cfs_list_del(&op->presume_link);
	op->sess = NULL;
	op->conn = NULL;
}

void request_cancel(struct cfs_shard *s, struct shard_op *op, uint32_t status)
{
	op->imposed = request_answer(s, op, status, NULL, 0);
	request_detach(s, op);
	request_expedite(s, op);
}

void request_refuse(struct cfs_shard *s, struct shard_op *op, uint32_t status)
{
	CFS_ASSERT(!request_is_logged(op) && !op->imposed);
	request_unpark(s, op);
	op->imposed = request_fail(op, status);
	request_expedite(s, op);
}
