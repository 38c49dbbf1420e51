// SPDX-License-Identifier: MIT
/* dispatch.c - checks a client's message, and answers it or starts a request. */
#include "server/leader/pipeline.h"

#include <claudefs/wire_owner.h>

#include "base/test_assert.h"

static bool is_lock_cancel(const struct cfs_msg *msg)
{
	return cfs_le16_to_cpu(msg->hdr.opcode) == CFS_OP_LOCK &&
	       cfs_le32_to_cpu(msg->hdr.body_len) == sizeof(struct cfs_lock_req) &&
	       ((const struct cfs_lock_req *)msg->body)->kind == CFS_LOCK_CANCEL;
}

/* The session of the connection, if the message names that one and it is not ending. */
static struct shard_sess *msg_session(struct cfs_shard *s, struct shard_conn *c,
				      const struct cfs_msg *msg)
{
	uint64_t id = cfs_le64_to_cpu(msg->hdr.session);
	struct shard_sess *sess;

	if (!c->sess && id) {
		sess = access_session(s, c, id);
		if (sess)
			sess_bind(s, sess, c);
	}
	return c->sess && c->sess->id == id && !c->sess->fencing ? c->sess : NULL;
}

/*
 * A session that has missed the grace period still trusts leases that have ended. A new grant would
 * make its RECLAIM confirm them, and with them its outdated cache.
 */
static bool must_reclaim(const struct shard_conn *c)
{
	return c->sess && !c->sess->reclaimed && (c->resumes || c->sess->n_inherited);
}

/* With all marks known, nothing that is absent can contradict a read. The stages check the inode. */
static bool may_read_in_grace(const struct cfs_shard *s, const struct shard_conn *c,
			      uint16_t opcode)
{
	return cfs_op_of(opcode)->kind == CFS_OP_KIND_READ && cfs_op_of(opcode)->in_views &&
	       c->sess->reclaimed && s->n_absent == s->n_absent_marked;
}

/* Why the shard or the session cannot take the request now, or 0. */
static uint32_t find_refusal(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);

	if (!s->leader)
		return CFS_E_NOTLEADER;
	if (!s->ready)
		return CFS_E_GRACE;
	/* The entry that ends a session may yet be lost, and the client could then learn no outcome. */
	if (opcode != CFS_OP_SESSION_OPEN && !msg_session(s, c, msg))
		return c->sess && c->sess->id == cfs_le64_to_cpu(msg->hdr.session) ?
			       CFS_E_GRACE :
			       CFS_E_BADSESSION;
	if (!cfs_op_of(opcode)->in_grace &&
	    (must_reclaim(c) || (s->grace && !may_read_in_grace(s, c, opcode))))
		return CFS_E_GRACE;
	if (opcode == CFS_OP_MKNODE && share_delays_open(s, c->sess))
		return CFS_E_GRACE;
	return opcode == CFS_OP_SESSION_OPEN ? 0 : silence_admit(s, c, opcode);
}

/* The length of the body without a cfs_if_owner. */
static uint32_t logged_len(const struct cfs_msg *msg)
{
	const uint32_t len = cfs_le32_to_cpu(msg->hdr.body_len);
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	struct cfs_setxattr_req req;
	uint64_t own = len;

	if (opcode == CFS_OP_SETATTR) {
		own = sizeof(struct cfs_setattr_req);
	} else if (opcode == CFS_OP_SETXATTR && len >= sizeof(req)) {
		memcpy(&req, msg->body, sizeof(req));
		own = sizeof(req) + (uint64_t)cfs_le32_to_cpu(req.name_len) +
		      cfs_le32_to_cpu(req.value_len);
	}
	return len == own + sizeof(struct cfs_if_owner) ? (uint32_t)own : len;
}

/* A @denial of its access is the answer unless the mutation is a repetition. */
static void start_mutation(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg,
			   uint32_t denial)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	const bool has_slot = opcode != CFS_OP_SESSION_OPEN && opcode != CFS_OP_SESSION_CLOSE;
	struct cfs_msg_hdr hdr = msg->hdr;
	struct shard_op *op;

	if (has_slot && !reply_slot_is_free(s, c, msg))
		return;
	hdr.body_len = cfs_cpu_to_le32(logged_len(msg));
	op = request_new(s, c, &hdr, msg->body);
	if (!op)
		return;
	op->has_if_owner = hdr.body_len != msg->hdr.body_len;
	if (op->has_if_owner)
		op->if_owner = cfs_get_le32((const uint8_t *)msg->body + op->len);
	if (has_slot) {
		op->slot = cfs_le32_to_cpu(op->hdr.slot);
		c->sess->slots[op->slot].op = op;
	} else {
		op->hdr.slot = cfs_cpu_to_le32(CFS_SLOT_NONE);
	}
	if (opcode == CFS_OP_COMMIT && !denial)
		break_alive(s, c->sess);
	pipeline_start(s, op, denial);
}

/* Most reads need not wait, and never get a request object. */
static void start_read(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg,
		       const struct route *route)
{
	struct shard_op *op;

	if (route->stages & IN(READ) && read_at_once(s, c, msg))
		return;
	op = request_new(s, c, &msg->hdr, msg->body);
	if (op)
		pipeline_start(s, op, 0);
}

static void route_request(struct cfs_shard *s, struct shard_conn *c, struct cfs_msg *msg)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	const struct route *route = route_of(opcode);
	const uint32_t denial = access_admit(s, c, msg);

	/* An answered cancellation leaves no such waiter, so it must see all that have arrived. */
	CFS_TEST_ASSERT(!is_lock_cancel(msg) || !fair_holds_back(c->sess, CFS_OP_LOCK));
	if (is_lock_cancel(msg))
		lock_cancel(s, c, msg);
	else if (cfs_op_mutates(opcode))
		start_mutation(s, c, msg, denial);
	else if (denial)
		shard_reply_hdr(s, c, &msg->hdr, denial, NULL, 0);
	else if (route->serve)
		route->serve(s, c, msg);
	else if (opcode < CFS_LOG_FENCE && route->stages)
		start_read(s, c, msg, route);
	else
		shard_reply_hdr(s, c, &msg->hdr, CFS_E_PROTO, NULL, 0);
}

static void accept_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	const uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	struct cfs_msg copy = *msg; /* The check of its access may rewrite the body. */

	s->st.requests++;
	if (opcode != CFS_OP_HEARTBEAT && !cfs_op_mutates(opcode))
		s->request_ns = s->now_ns;
	route_request(s, c, &copy);
}

/* False if the message has been answered, or its connection closed. */
static bool passes_checks(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	uint32_t refusal;

	if (c->outdated) {
		cfs_conn_close(c->conn);
		return false;
	}
	if (sess_idle_report(s, c, msg) || sess_stall_report(s, c, msg) ||
	    silence_leaving(s, c, msg))
		return false;
	refusal = find_refusal(s, c, msg);
	if (refusal)
		shard_reply_hdr(s, c, &msg->hdr, refusal, NULL, 0);
	return !refusal;
}

void dispatch_request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	if (passes_checks(s, c, msg))
		fair_submit(s, c, msg, accept_request);
}

/* Its session may have ended or fallen silent meanwhile. */
void dispatch_queued(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	if (passes_checks(s, c, msg))
		accept_request(s, c, msg);
}
