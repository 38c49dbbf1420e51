/* SPDX-License-Identifier: MIT */
/*
 * lockwait.c - file locks: LOCK requests that wait, deadlocks, cancelling.
 *
 * Locks are replicated state; who waits is the leader's memory, for its client repeats the request if the
 * leader changes. A LOCK holds the key (inode, LOCK_KEY), so the test against the applied
 * state still holds when its record is applied; one that finds a conflict lets go of the key and waits until
 * any lock of the inode has changed. What is granted is logged with the slot it came with.
 *
 * Where another session has the inode's lock lease (docs/internals/lease-protocol.md) it is asked to return that, and the request waits in the same queue:
 * so nobody gets the lease meanwhile, and the holder's list of locks, once it is applied, wakes it.
 */
#include "server/leader/serve/serve.h"

#include <claudefs/wire_proxy.h>

#define LOCK_KEY 1u /* as name_hash; those of names begin at 3 */

static bool lock_req(const struct shard_op *op, struct cfs_lock_req *ret_req)
{
	if (op->len != sizeof(*ret_req))
		return false;
	memcpy(ret_req, op->body, sizeof(*ret_req));
	return true;
}

/* a list of locks that its session has given out, or the end of leases */
static bool tells(const struct shard_op *op)
{
	struct cfs_lock_req first;

	if (op->len < sizeof(first))
		return false;
	memcpy(&first, op->body, sizeof(first));
	return first.flags & CFS_LF_TELL;
}

/* it is applied: who waits for one of these inodes may look again */
void lock_told(struct cfs_shard *s, const struct shard_op *op)
{
	struct cfs_lock_req req;

	for (uint32_t at = 0; tells(op) && at + sizeof(req) <= op->len; at += sizeof(req)) {
		memcpy(&req, (const uint8_t *)op->body + at, sizeof(req));
		if (req.kind == CFS_LOCK_RETURN && req.ino)
			lock_recheck(s, cfs_le64_to_cpu(req.ino));
	}
}

/* nor may its requester have the lease: others want locks there, too */
static void want_no_lease(struct shard_op *op)
{
	CFS_ASSERT(op->len == sizeof(struct cfs_lock_req) && op->body == op->inl);
	op->inl[offsetof(struct cfs_lock_req, flags)] &= (uint8_t)~CFS_LF_LEASE;
}

/* To the end of its inode's queue. Waiters leave half of the requests to those who hold the locks. */
static enum verdict queue_up(struct cfs_shard *s, struct shard_op *op)
{
	if (s->st.lock_waiters >= SHARD_OPS_MAX / 2 || inoq_join(&s->lockqs, op, op->ino))
		return VERDICT_RETRY;
	s->st.lock_waiters++;
	return request_park(s, op, WAIT_LOCK, NULL);
}

/* if another session has the lock lease of the inode, `op` waits until it has returned that, and holds no key */
static enum verdict await_lease(struct cfs_shard *s, struct shard_op *op)
{
	const uint8_t kind = ((const uint8_t *)op->body)[offsetof(struct cfs_lock_req, kind)];
	struct shard_sess *holder;
	uint64_t id;
	int rc;

	if (cfs_meta_lock_lease(s->p.meta, op->ino, kind, &id) || id == op->sess->id) {
		break_drop_op(s, op); /* its list came before its answer */
		return VERDICT_NEXT;
	}
	keys_release(s, op);
	want_no_lease(op);
	if (revoke_locks(s, op, &(struct cfs_lock_holder){ .session = id }, 1))
		return queue_up(s, op);
	holder = sess_find(s, id);
	rc = !holder ? -ESRCH : cfs_list_empty(&op->brks) ? break_locks(s, op, holder, op->ino, CFS_BRK_LOCKS) : 0;
	return rc ? VERDICT_RETRY : queue_up(s, op);
}

/*
 * Tells the kernel's NFS servers among the holders that their lock is wanted. A request that does not
 * wait awaits their answers, once; its own client has looked already. A waiter tells them again
 * after each half lease time, because an NFS client can die later.
 */
static enum verdict tell_gateways(struct cfs_shard *s, struct shard_op *op, bool waits,
				  const struct cfs_lock_holder *holders, int n)
{
	const bool is_due = !op->lock_wanted_ns || (waits && s->now_ns >= op->lock_wanted_ns);
	const struct shard_sess *told = NULL;

	for (int i = 0; i < n; i++) {
		struct shard_sess *sess = sess_find(s, holders[i].session);

		if (holders[i].pid != CFS_PID_KNFSD || !sess || sess == told)
			continue;
		if (is_due && s->now_ns < sess->deadline_ns && (waits || sess != op->sess))
			(void)break_locks(s, waits ? NULL : op, sess, op->ino, CFS_BRK_WANTED);
		told = sess;
	}
	if (told && is_due)
		op->lock_wanted_ns = s->now_ns + s->lease_ns / 2;
	if (told && waits && !s->lock_wanted_ns)
		s->lock_wanted_ns = op->lock_wanted_ns;
	if (!op->pending)
		return VERDICT_NEXT;
	keys_release(s, op);
	return request_park(s, op, WAIT_RECALL, NULL);
}

/* does `who` stand in the list? else it is put at its end, if there is room */
static bool seen(struct cfs_lock_holder *list, unsigned *n, const struct cfs_lock_holder *who)
{
	for (unsigned i = 0; i < *n; i++) {
		if (list[i].session == who->session && list[i].owner == who->owner)
			return true;
	}
	if (*n < SHARD_LOCK_CHAIN_MAX)
		list[(*n)++] = *who;
	return false;
}

/* add to the list whoever (session, owner) waits for */
static void follow(struct cfs_shard *s, struct cfs_lock_holder *list, unsigned *n, const struct cfs_lock_holder *who)
{
	struct cfs_lock_holder in_the_way[SHARD_LOCK_BLOCKERS];
	struct shard_sess *sess = sess_find(s, who->session);
	struct cfs_lock_req req;
	struct cfs_list *pos;
	int k;

	if (!sess)
		return;
	cfs_list_for_each(pos, &sess->ops) {
		const struct shard_op *op = cfs_list_entry(pos, struct shard_op, sess_link);

		if (op->wait != WAIT_LOCK || !lock_req(op, &req) || !req.wait || req.space != CFS_LOCK_POSIX ||
		    cfs_le64_to_cpu(req.owner) != who->owner)
			continue;
		k = cfs_meta_lock_blockers(s->p.meta, sess->id, &req, in_the_way, SHARD_LOCK_BLOCKERS);
		for (int i = 0; i < k; i++)
			seen(list, n, &in_the_way[i]);
	}
}

/*
 * Would waiting close a circle? From those in the way on to those they wait for, as posix_locks_deadlock() of
 * Linux does, but along all edges; what lies beyond SHARD_LOCK_CHAIN_MAX owners is not found.
 */
static bool deadlock(struct cfs_shard *s, const struct shard_op *op, const struct cfs_lock_req *req,
		     const struct cfs_lock_holder *first, unsigned n_first)
{
	const struct cfs_lock_holder me = { .session = op->sess->id, .owner = cfs_le64_to_cpu(req->owner) };
	struct cfs_lock_holder *list = s->lock_chain;
	unsigned n = 0;

	for (unsigned i = 0; i < n_first; i++)
		seen(list, &n, &first[i]);
	for (unsigned i = 0; i < n; i++) {
		if (list[i].session == me.session && list[i].owner == me.owner)
			return true;
		follow(s, list, &n, &list[i]);
	}
	return false;
}

enum verdict lock_start(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_fp_key key = { .name_hash = LOCK_KEY, .exclusive = true };
	struct cfs_lock_holder in_the_way[SHARD_LOCK_BLOCKERS];
	struct cfs_lock_req req;
	enum verdict verdict;
	int n, rc;

	if (tells(op))
		return VERDICT_NEXT;
	if (!lock_req(op, &req) || req.kind < CFS_LOCK_READ || (req.kind > CFS_LOCK_UNLOCK && req.kind != CFS_LOCK_CONVERT))
		return request_fail(op, CFS_E_PROTO);
	proxy_lock_requested(s, op->sess, &req);
	op->ino = key.ino = cfs_le64_to_cpu(req.ino);
	rc = keys_acquire(s, op, &key, 1);
	if (rc)
		return rc == -EAGAIN ? VERDICT_WAIT : VERDICT_RETRY;
	verdict = req.kind >= CFS_LOCK_UNLOCK ? VERDICT_NEXT : await_lease(s, op);
	if (verdict)
		return verdict;
	if (inoq_find(&s->lockqs, op->ino))
		want_no_lease(op);
	if (req.kind == CFS_LOCK_CONVERT)
		return VERDICT_NEXT;
	n = cfs_meta_lock_blockers(s->p.meta, op->sess->id, &req, in_the_way, SHARD_LOCK_BLOCKERS);
	if (n > 0 && revoke_locks(s, op, in_the_way, (unsigned)n)) {
		keys_release(s, op);
		return queue_up(s, op);
	}
	verdict = tell_gateways(s, op, req.wait, in_the_way, n);
	if (verdict || n <= 0 || !req.wait)
		return verdict; /* without one: granted, or refused by the state */
	keys_release(s, op);
	if (req.space == CFS_LOCK_POSIX && deadlock(s, op, &req, in_the_way, (unsigned)n))
		return request_fail(op, EDEADLK);
	return queue_up(s, op);
}

bool lock_waits_again(const struct shard_op *op, uint32_t status)
{
	struct cfs_lock_req req;

	if (op->opcode != CFS_OP_LOCK || status != EAGAIN || !op->sess)
		return false;
	CFS_ASSERT(op->len == sizeof(req));
	memcpy(&req, op->body, sizeof(req));
	return req.wait;
}

/*
 * A test takes a silent session's locks as a request would. Otherwise a program that tests before
 * it locks would wait 15 minutes for a dead client. @op then waits for that revocation.
 */
static enum verdict await_revocation(struct cfs_shard *s, struct shard_op *op)
{
	struct cfs_lock_holder in_the_way[SHARD_LOCK_BLOCKERS];
	struct cfs_lock_req req;
	int n;

	if (!lock_req(op, &req))
		return VERDICT_NEXT;
	n = cfs_meta_lock_blockers(s->p.meta, op->sess->id, &req, in_the_way, SHARD_LOCK_BLOCKERS);
	if (n <= 0 || !revoke_locks(s, op, in_the_way, (unsigned)n))
		return tell_gateways(s, op, false, in_the_way, n);
	return queue_up(s, op);
}

/* GETLK: asked of the state, which knows all locks once nobody else has the lease */
enum verdict getlk_try(struct cfs_shard *s, struct shard_op *op)
{
	uint32_t status, len = 0;
	enum verdict verdict;

	op->ino = cfs_get_le64((const uint8_t *)op->body + offsetof(struct cfs_lock_req, ino));
	verdict = await_lease(s, op) ?: await_revocation(s, op);
	if (verdict)
		return verdict;
	status = cfs_meta_read(s->p.meta, op->opcode, op->sess->id, op->body, op->len, s->out, &len);
	return request_answer(s, op, status, s->out, len);
}

static bool test_may_wait(struct cfs_shard *s, const struct shard_sess *sess,
			  const struct cfs_lock_req *req)
{
	struct cfs_lock_holder holder;

	if (!cfs_meta_lock_lease(s->p.meta, cfs_le64_to_cpu(req->ino), req->kind, &holder.session) && holder.session != sess->id)
		return true;
	return cfs_meta_lock_blockers(s->p.meta, sess->id, req, &holder, 1) > 0;
}

bool lock_has_rival(struct cfs_shard *s, const struct shard_sess *sess, uint64_t ino)
{
	static const enum cfs_lock_space spaces[] = { CFS_LOCK_POSIX, CFS_LOCK_FLOCK };
	struct cfs_lock_holder holders[SHARD_LOCK_BLOCKERS];
	uint64_t id;

	if (!cfs_meta_lock_lease(s->p.meta, ino, CFS_LOCK_WRITE, &id) && id != sess->id)
		return true;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(spaces); i++) {
		const struct cfs_lock_req all = { .ino = cfs_cpu_to_le64(ino),
						  .end = cfs_cpu_to_le64(INT64_MAX),
						  .space = spaces[i],
						  .kind = CFS_LOCK_WRITE };
		int n = cfs_meta_lock_blockers(s->p.meta, 0, &all, holders, SHARD_LOCK_BLOCKERS);

		while (n-- > 0)
			if (holders[n].session != sess->id)
				return true;
	}
	return false;
}

bool getlk_may_wait(struct cfs_shard *s, const struct shard_sess *sess, const struct cfs_msg *msg)
{
	struct cfs_lock_req req;

	if (cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(req))
		return false;
	memcpy(&req, msg->body, sizeof(req));
	return test_may_wait(s, sess, &req);
}

/* CFS_LOCK_CANCEL. One that is granted already stays granted: the client sees its reply and unlocks */
void lock_cancel(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	const struct cfs_lock_req *want = msg->body;
	struct cfs_lock_req req;
	struct cfs_list *pos;

	cfs_list_for_each(pos, &c->sess->ops) {
		struct shard_op *op = cfs_list_entry(pos, struct shard_op, sess_link);

		/* a late copy of it must not end what the owner asked for since: its unlocking, or a try */
		if (op->opcode != CFS_OP_LOCK || (op->wait != WAIT_LOCK && op->wait != WAIT_KEY) ||
		    !lock_req(op, &req) || !req.wait || req.kind == CFS_LOCK_UNLOCK)
			continue;
		if (req.ino == want->ino && req.owner == want->owner && req.space == want->space &&
		    req.start == want->start && req.end == want->end) {
			request_refuse(s, op, EINTR);
			break;
		}
	}
	shard_reply_hdr(s, c, &msg->hdr, 0, NULL, 0);
}

void lock_refused(struct cfs_shard *s, const struct shard_op *op)
{
	struct cfs_lock_holder in_the_way[SHARD_LOCK_BLOCKERS];
	struct cfs_lock_req req;
	int n = op->sess && lock_req(op, &req) ?
		cfs_meta_lock_blockers(s->p.meta, op->sess->id, &req, in_the_way, SHARD_LOCK_BLOCKERS) : 0;

	for (int i = 0; i < n; i++) {
		struct shard_sess *sess = sess_find(s, in_the_way[i].session);

		if (sess)
			sess->lock_refused = true;
	}
}

/* looks at everybody who waits, so it is asked only about sessions whose deadline has passed */
bool lock_awaited(struct cfs_shard *s, const struct shard_sess *sess)
{
	struct cfs_lock_holder in_the_way[SHARD_LOCK_BLOCKERS];
	struct cfs_lock_req req;
	struct shard_inoq *q;

	cfs_htable_for_each(q, &s->lockqs, node) {
		struct cfs_list *pos;

		cfs_list_for_each(pos, &q->ops) {
			const struct shard_op *op = cfs_list_entry(pos, struct shard_op, q_link);
			int n = op->sess && lock_req(op, &req) ?
				cfs_meta_lock_blockers(s->p.meta, op->sess->id, &req, in_the_way,
						       SHARD_LOCK_BLOCKERS) : 0;

			for (int i = 0; i < n; i++)
				if (in_the_way[i].session == sess->id)
					return true;
		}
	}
	return false;
}

static void wake_all(struct cfs_shard *s, struct shard_inoq *q)
{
	struct cfs_list *pos, *tmp;

	cfs_list_for_each_safe(pos, tmp, &q->ops) {
		bool last = tmp == &q->ops;

		request_wake(s, cfs_list_entry(pos, struct shard_op, q_link));
		if (last)
			break; /* the queue goes with the last one */
	}
}

/* locks of this inode (0: of any) have changed */
void lock_recheck(struct cfs_shard *s, uint64_t ino)
{
	struct shard_inoq *q;

	if (ino) {
		q = inoq_find(&s->lockqs, ino);
		if (q)
			wake_all(s, q);
		return;
	}
	cfs_htable_for_each(q, &s->lockqs, node)
		wake_all(s, q);
}
