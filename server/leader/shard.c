/* SPDX-License-Identifier: MIT */
/*
 * shard.c - the shard leader's outer face: events come in, go to who handles them, and are run
 * to their end. Also the life of a request object, and what is not about requests: leadership, connections,
 * the timer, dead objects, numbers for people. Owner of struct cfs_shard; one thread.
 */
#include "server/meta/generation.h"
#include "server/leader/shard_access.h"
#include "server/leader/shard_junction.h"
#include "server/leader/shard_range.h"
#include "server/leader/shard_share.h"
#include "server/leader/shard_volume.h"

#include "placement/map.h"
#include "server/meta/atime.h"
#include "server/meta/objects.h"
#include "server/meta/retention.h"
#include "server/meta/shards.h"

#include <errno.h>

/* ---- requests -------------------------------------------------------------------------------------- */
void shard_reply_hdr(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg_hdr *req, uint32_t status,
		     const void *body, uint32_t len)
{
	struct cfs_send msg = { .body = body, .body_len = len };
	int rc;

	if (!c)
		return;
	cfs_hdr_init_reply(&msg.hdr, req, status);
	msg.hdr.map_epoch = cfs_cpu_to_le64(s->map_epoch);
	rc = cfs_conn_send(c->conn, &msg);
	/* a broken connection makes its client ask again; a full queue means it disregards its credits */
	if (rc && rc != -EPIPE) {
		cfs_warn("%s: reply cannot be sent: %s: closing", c->conn->peer, strerror(-rc));
		cfs_conn_close(c->conn);
	}
}

struct shard_op *op_new(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg_hdr *hdr, const void *body)
{
	uint32_t len = cfs_le32_to_cpu(hdr->body_len);
	struct shard_sess *sess = c ? c->sess : NULL;
	struct shard_op *op = NULL;

	if (c && (s->op_pool.used >= SHARD_OPS_MAX || s->op_bytes + len > SHARD_OP_BYTES_MAX))
		goto full;
	if (sess && sess->n_ops >= sess->n_slots + CFS_CREDITS_DEFAULT * sess->n_conns)
		goto full;
	op = cfs_slab_get(&s->op_pool);
	if (!op)
		goto full;
	cfs_list_init(&op->sess_link);
	cfs_list_init(&op->conn_link);
	cfs_list_init(&op->wait_link);
	cfs_list_init(&op->q_link);
	cfs_list_init(&op->brks);
	cfs_list_init(&op->move_link);
	cfs_list_init(&op->presume_link);
	op->keys = op->ikeys;
	op->hdr = *hdr;
	op->opcode = cfs_le16_to_cpu(hdr->opcode);
	op->slot = CFS_SLOT_NONE;
	op->order = ++s->next_order;
	op->since_ns = s->now_ns;
	op->len = len;
	op->body = op->inl;
	if (len > sizeof(op->inl)) {
		op->owned = malloc(len);
		if (!op->owned) {
			cfs_slab_put(&s->op_pool, op);
			goto full;
		}
		op->body = op->owned;
		s->op_bytes += len;
	}
	if (len)
		memcpy(op->owned ? op->owned : op->inl, body, len);
	if (c) {
		op->conn = c;
		cfs_list_add_tail(&c->ops, &op->conn_link);
	}
	if (sess) {
		op->sess = sess;
		cfs_list_add_tail(&sess->ops, &op->sess_link);
		sess->n_ops++;
	}
	return op;
full:
	shard_reply_hdr(s, c, hdr, CFS_E_GRACE, NULL, 0);
	return NULL;
}

void op_drop_body(struct cfs_shard *s, struct shard_op *op)
{
	if (op->owned)
		s->op_bytes -= op->len;
	free(op->owned);
	op->owned = NULL;
	op->body = op->inl;
	op->len = 0;
}

void op_unpark(struct cfs_shard *s, struct shard_op *op)
{
	uint64_t ino = op->wait_ino, hash = op->wait_hash;

	switch (op->state) {
	case OP_KEYS:
		keys_unwait(s, op);
		keys_kick(s, ino, hash); /* who stood behind it */
		break;
	case OP_LOCKWAIT:
		inoq_leave(&s->lockqs, op);
		s->st.lock_waiters--;
		op->since_ns = s->now_ns; /* that wait does not make it a slow operation */
		break;
	case OP_RUN:
		cfs_list_del(&op->wait_link);
		if (ino) /* woken for a key and dropped before its turn: the next one gets it */
			keys_kick(s, ino, hash);
		break;
	case OP_PAUSED:
	case OP_READY:
	case OP_SEEK:
		cfs_list_del(&op->wait_link);
		break;
	case OP_OPENQ: /* keeps its place */
	case OP_BREAK:
	case OP_PEER:
	case OP_LOG:
		break;
	}
	op->state = OP_RUN;
}

void op_wake(struct cfs_shard *s, struct shard_op *op)
{
	if (op->state == OP_RUN)
		return;
	if (op->state == OP_KEYS)
		keys_unwait(s, op); /* shard_run() kicks the next one after it has tried */
	else
		op_unpark(s, op);
	op->state = OP_RUN;
	cfs_list_add_tail(&s->run, &op->wait_link);
}

void op_reply(struct cfs_shard *s, struct shard_op *op, uint32_t status, const void *body, uint32_t len)
{
	shard_reply_hdr(s, op->conn, &op->hdr, status, body, len);
}

void op_free(struct cfs_shard *s, struct shard_op *op)
{
	uint64_t q_ino = op->ino;
	bool opens = op->q && op->state != OP_LOCKWAIT;

	op_unpark(s, op);
	if (opens) {
		inoq_leave(&s->openqs, op);
		open_kick(s, q_ino);
	}
	if (op->opcode == CFS_LOG_ATIMES)
		s->atime_bytes -= op->len;
	space_op_done(s, op);
	quota_op_done(s, op);
	barrier_end(op);
	if (op->lane)
		jobs_op_done(s, op);
	peer_op_done(s, op);
	break_drop_op(s, op);
	keys_release(s, op);
	if (op->sess) {
		if (op->slot != CFS_SLOT_NONE && op->sess->slots[op->slot].op == op)
			op->sess->slots[op->slot].op = NULL;
		op->sess->n_ops--;
	}
	cfs_list_del(&op->sess_link);
	cfs_list_del(&op->conn_link);
	cfs_list_del(&op->presume_link);
	op_drop_body(s, op);
	free(op->holders);
	cfs_slab_put(&s->op_pool, op);
}

void op_abort(struct cfs_shard *s, struct shard_op *op, uint32_t status)
{
	op_reply(s, op, status, NULL, 0);
	op_free(s, op);
}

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

/* at the end of every event: let everybody go on who can, then send what is ready to the log */
void shard_run(struct cfs_shard *s)
{
	revoke_due(s);
	while (!cfs_list_empty(&s->run)) {
		struct shard_op *op = cfs_list_first(&s->run, struct shard_op, wait_link);
		uint64_t ino = op->wait_ino, hash = op->wait_hash;

		cfs_list_del(&op->wait_link);
		op->wait_ino = op->wait_hash = 0;
		if (op->opcode == CFS_OP_GETLK)
			getlk_try(s, op);
		else if (!op->mutates && op->opcode != CFS_OP_OPEN)
			delegate_resume_read(s, op);
		else if (!op->mutates)
			open_try(s, op);
		else if (op->answered)
			op_log(s, op);
		else
			op_start(s, op);
		if (ino)
			keys_kick(s, ino, hash);
		revoke_due(s);
	}
	batch_kick(s);
}

void shard_space(struct cfs_shard *s)
{
	/* A new cluster has a leader before it has targets. */
	uint64_t every_ms = shard_space_tight(s) || !s->space_total ? SHARD_SPACE_TIGHT_MS : SHARD_SPACE_EVERY_MS;

	if (!s->p.space)
		return;
	if (!s->space_ns || s->now_ns - s->space_ns >= every_ms * CFS_NSEC_PER_MSEC) {
		s->p.space(s->p.arg, &s->space_total, &s->space_free);
		s->space_ns = s->now_ns;
		space_sampled(s);
		space_sample_state(s);
		shortage_sampled(s);
		return;
	}
	space_sample_state(s);
}

void cfs_shard_space(struct cfs_shard *s, uint64_t *ret_total, uint64_t *ret_free)
{
	uint64_t kept;

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	if (!s->space_total)	/* df must not show that for longer than it holds */
		s->space_ns = 0;
	shard_space(s);
	kept = shard_space_kept(s);
	*ret_total = s->space_total - kept;
	*ret_free = space_pool(s);
}

/* ---- leadership -------------------------------------------------------------------------------------- */
/* sooner while there is something to purge or to index: in steps that others have time between */
static void next_tick(struct cfs_shard *s)
{
	uint64_t ns = s->tick_ns;

	if (cfs_meta_purge_pending(s->p.meta) || !cfs_meta_objects_ready(s->p.meta))
		ns = cfs_min(ns, SHARD_PURGE_EVERY_MS * CFS_NSEC_PER_MSEC);
	s->tick_due_ns = s->now_ns + ns;
	cfs_timer_set(s->p.clock, &s->tick, s->tick_due_ns);
}

static void note_map(struct cfs_shard *s)
{
	struct cfs_map *map;
	const char *why;

	if (cfs_meta_map(s->p.meta, &map, &why))
		return;
	cfs_shard_set_map(s, map);
	cfs_map_put(map);
}

void cfs_shard_become_leader(struct cfs_shard *s, uint64_t epoch, uint64_t prior_epoch)
{
	if (s->leader)
		cfs_shard_lost_leadership(s);
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	s->leader = true;
	s->ready = false;
	s->grace = true;
	s->epoch = epoch;
	s->prior_epoch = prior_epoch;
	/* what the one before us granted may be valid for so long; and clocks differ */
	s->grace_end_ns = s->now_ns + s->lease_ns + s->lease_ns / 10;
	s->grace_limit_ns = s->now_ns + SHARD_GRACE_LIVES * s->lease_ns;
	s->purge_busy = s->index_busy = false;
	s->dead_next_ns = s->now_ns + SHARD_DEAD_EVERY_MS * CFS_NSEC_PER_MSEC;
	s->dead_from = s->dead_again_ns = 0;
	next_tick(s);
	/* entries of others may be committed and not applied: ours comes after them, and nothing is served before */
	if (op_internal(s, CFS_LOG_NOOP, 0, NULL, 0)) {
		cfs_err("shard %u: no memory to begin to lead", s->p.shard);
		cfs_shard_lost_leadership(s);
		return;
	}
	shard_run(s);
}

int shard_ready(struct cfs_shard *s)
{
	int rc;

	if (s->ready)
		return 0;
	note_map(s);
	rc = sess_load_all(s);
	if (rc) {
		cfs_err("shard %u: the sessions cannot be read: %s", s->p.shard, strerror(-rc));
		return rc;
	}
	rc = peer_start(s);
	if (rc) {
		cfs_err("shard %u: the junction intents cannot be read: %s", s->p.shard, strerror(-rc));
		peer_stop(s);
		return rc;
	}
	s->ready = true;
	sess_end_grace_if_complete(s);
	cfs_info("shard %u: leads with epoch %llu%s", s->p.shard, (unsigned long long)s->epoch,
		 s->grace ? ", waits for sessions to come back" : "");
	return 0;
}

void cfs_shard_lost_leadership(struct cfs_shard *s)
{
	struct cfs_list *pos;

	if (!s->leader)
		return;
	s->leader = s->ready = s->grace = false;
	s->epoch = 0;
	cfs_timer_cancel(s->p.clock, &s->tick);
	cfs_timer_cancel(s->p.clock, &s->seek);
	jobs_stop(s);
	peer_stop(s);
	batch_drop(s);
	while (!cfs_list_empty(&s->own_ops))
		op_free(s, cfs_list_first(&s->own_ops, struct shard_op, sess_link));
	sess_drop_all(s);
	cfs_list_for_each(pos, &s->conn_list) {
		struct shard_conn *c = cfs_list_entry(pos, struct shard_conn, link);

		while (!cfs_list_empty(&c->ops))
			op_abort(s, cfs_list_first(&c->ops, struct shard_op, conn_link), CFS_E_NOTLEADER);
	}
	while (!cfs_list_empty(&s->run)) /* nobody's: whose connection has gone */
		op_free(s, cfs_list_first(&s->run, struct shard_op, wait_link));
	CFS_ASSERT(!s->op_pool.used && !s->keys.n && !s->brks.n && !s->openqs.n && !s->lockqs.n);
}

bool cfs_shard_is_leader(struct cfs_shard *s)
{
	return s->leader;
}

uint64_t cfs_shard_leader_epoch(struct cfs_shard *s)
{
	return s->epoch;
}

bool cfs_shard_session_gone(struct cfs_shard *s, uint64_t session)
{
	return s->ready && !sess_find(s, session);
}

int cfs_shard_apply(struct cfs_shard *s, uint64_t index, const void *entry, size_t len)
{
	struct cfs_log_rec rec;
	int rc;

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	rc = batch_apply(s, index, entry, len);
	if (rc)
		return rc;
	if (s->ready && len >= sizeof(struct cfs_log_hdr) + sizeof(rec)) {
		memcpy(&rec, (const char *)entry + sizeof(struct cfs_log_hdr), sizeof(rec));
		if (cfs_le16_to_cpu(rec.opcode) == CFS_LOG_MAP)
			note_map(s);
	}
	shard_run(s);
	return 0;
}

int cfs_shard_propose(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len)
{
	int rc;

	CFS_ASSERT(((opcode >= CFS_LOG_MOVER && opcode <= CFS_LOG_DESTAGED) || opcode == CFS_LOG_TIER || opcode == CFS_LOG_ACCEPT ||
		    opcode == CFS_LOG_RETENTION || (opcode >= CFS_LOG_SHARDS && opcode <= CFS_LOG_RETIRE)) &&
		   len <= CFS_BODY_MAX);
	if (!s->leader || !s->ready)
		return -ENOTCONN;
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	rc = op_internal(s, opcode, 0, body, (uint32_t)len);
	shard_run(s);
	return rc;
}

/* ---- timer ----------------------------------------------------------------------------------------- */
void shard_dead_next(struct cfs_shard *s)
{
	s->dead_next_ns = s->now_ns;
	if (!s->dead_full)
		s->dead_next_ns += (shard_space_tight(s) ? SHARD_DEAD_TIGHT_MS : SHARD_DEAD_EVERY_MS) *
				   CFS_NSEC_PER_MSEC;
}

static void sweep_dead(struct cfs_shard *s)
{
	uint64_t now_ns = batch_elapsed_ns(s), grace_ns = s->p.grace_dead_ms * CFS_NSEC_PER_MSEC, before_ns;
	uint64_t every_ms = SHARD_DEAD_EVERY_MS;
	struct cfs_time before = { .pad = 0 };
	int n;

	if (!s->p.delete_objects || s->now_ns < s->dead_next_ns)
		return;
	shard_space(s);
	if (shard_space_tight(s)) {
		grace_ns = 0;
		every_ms = SHARD_DEAD_TIGHT_MS;
	}
	if (cfs_meta_level(s->p.meta) < CFS_LEVEL_3)
		now_ns = cfs_clock_real_ns(s->p.clock);
	before_ns = now_ns > grace_ns ? now_ns - grace_ns : 0;
	before.sec = cfs_cpu_to_le64(before_ns / CFS_NSEC_PER_SEC);
	before.nsec = cfs_cpu_to_le32((uint32_t)(before_ns % CFS_NSEC_PER_SEC));
	if (s->dead_again_ns && s->now_ns >= s->dead_again_ns)
		s->dead_from = s->dead_again_ns = 0;
	n = cfs_meta_holds_deletion(s->p.meta) ? 0 : cfs_meta_dead(s->p.meta, s->dead_from, &before, s->dead, SHARD_DEAD_BATCH);
	s->dead_full = n == SHARD_DEAD_BATCH;
	if (n > 0)
		s->dead_from = s->dead[n - 1].key + 1;
	/* those not reported done (their target was down) are found again then: deleting twice does no harm */
	if (!s->dead_full && !s->dead_again_ns)
		s->dead_again_ns = s->now_ns + SHARD_DEAD_RETRY_MS * CFS_NSEC_PER_MSEC;
	s->dead_next_ns = s->now_ns + (n > 0 ? SHARD_DEAD_RETRY_MS : every_ms) * CFS_NSEC_PER_MSEC;
	if (n > 0)
		s->p.delete_objects(s->p.arg, s->dead, (unsigned)n);
	else if (n < 0)
		cfs_err("shard %u: dead objects cannot be read: %s", s->p.shard, strerror(-n));
}

bool cfs_shard_room_coming(struct cfs_shard *s)
{
	if (!s->p.delete_objects ||
	    (!(s->p.making_room && s->p.making_room(s->p.arg)) && !cfs_meta_dying(s->p.meta) && !jobs_free_space(s)) ||
	    cfs_meta_holds_deletion(s->p.meta))
		return false;
	cfs_shard_delete_soon(s);
	return true;
}

void cfs_shard_room_progress(struct cfs_shard *s)
{
	s->space.freed_ns = cfs_clock_boot_ns(s->p.clock);
}

void cfs_shard_delete_soon(struct cfs_shard *s)
{
	uint64_t soon_ns;

	s->now_ns = s->wanted_ns = cfs_clock_boot_ns(s->p.clock);
	/* the next round, if none is under way: that one is given longer */
	soon_ns = s->now_ns + SHARD_DEAD_EVERY_MS * CFS_NSEC_PER_MSEC;
	if (s->dead_next_ns <= soon_ns)
		s->dead_next_ns = cfs_min(s->dead_next_ns, s->now_ns);
}

void cfs_shard_dead_done(struct cfs_shard *s, const uint64_t *keys, unsigned n)
{
	cfs_le64 body[256];
	unsigned i, k;

	if (!s->leader || !s->ready)
		return;
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	if (!n)
		shard_dead_next(s);
	for (i = 0; i < n; i += k) {
		for (k = 0; k < CFS_ARRAY_SIZE(body) && i + k < n; k++)
			body[k] = cfs_cpu_to_le64(keys[i + k]);
		if (op_internal(s, CFS_LOG_DEAD_DONE, 0, body, k * sizeof(body[0])))
			break; /* no memory: they are found again */
	}
	shard_run(s);
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_shard *s = cfs_container_of(timer, struct cfs_shard, tick);

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	if (s->now_ns >= s->tick_due_ns + SHARD_HELD_UP_MS * CFS_NSEC_PER_MSEC)
		sess_held_up(s, s->now_ns - s->tick_due_ns);
	next_tick(s);
	cfs_leases_sweep(&s->leases, s->now_ns);
	if (s->ready) {
		sess_sweep(s);
		sweep_dead(s);
		jobs_tick(s);
		peer_tick(s);
		if (!s->purge_busy && cfs_meta_purge_pending(s->p.meta))
			s->purge_busy = op_internal(s, CFS_LOG_PURGE, 0, NULL, 0) == 0;
		if (!s->index_busy && !cfs_meta_objects_ready(s->p.meta))
			s->index_busy = op_internal(s, CFS_LOG_INDEX, 0, NULL, 0) == 0;
	}
	shard_run(s);
}

/* ---- connections ------------------------------------------------------------------------------------- */
static struct shard_conn *conn_find(struct cfs_shard *s, const struct cfs_conn *conn)
{
	return cfs_htable_find(&s->conns, (uintptr_t)conn, struct shard_conn, node);
}

void cfs_shard_conn_open(struct cfs_shard *s, struct cfs_conn *conn, uint64_t session, uint32_t role)
{
	struct shard_conn *c = calloc(1, sizeof(*c));
	struct shard_sess *sess;

	CFS_ASSERT(!conn_find(s, conn));
	if (!c) {
		cfs_conn_close(conn); /* no memory: the client will try again */
		return;
	}
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	c->conn = conn;
	c->session = session;
	c->role = role;
	cfs_list_init(&c->ops);
	cfs_list_init(&c->sess_link);
	cfs_list_add_tail(&s->conn_list, &c->link);
	cfs_htable_add(&s->conns, &c->node, (uintptr_t)conn);
	sess = access_session(s, c, session);
	if (sess)
		sess_bind(s, sess, c);
}

void cfs_shard_conn_hello(struct cfs_shard *s, struct cfs_conn *conn, uint32_t flags)
{
	struct shard_conn *c = conn_find(s, conn);

	if (!c)
		return;
	c->version = (uint16_t)(flags >> CFS_HELLO_VERSION_SHIFT);
	c->knows_volumes = flags & CFS_HELLO_VOLUMES;
	c->follows_junctions = flags & CFS_HELLO_SHARDS;
	c->follows_large_map = flags & CFS_HELLO_LARGE_MAP;
	c->collects = flags & CFS_HELLO_COLLECTS;
	c->short_lease = flags & CFS_HELLO_SHORT_LEASE;
	c->answers = flags & CFS_HELLO_ANSWERS;
	c->resumes = flags & CFS_HELLO_RESUMES;
	c->reports_atimes = flags & CFS_HELLO_ATIMES;
	if (c->sess) {
		c->sess->knows_volumes |= c->knows_volumes;
		c->sess->follows_junctions |= c->follows_junctions;
		c->sess->follows_large_map |= c->follows_large_map;
		c->sess->leases.collects |= c->collects;
	}
}

void cfs_shard_conn_hung_up(struct cfs_shard *s, struct cfs_conn *conn)
{
	const struct shard_conn *c = conn_find(s, conn);

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	if (c)
		silence_hung_up(s, c);
}

void cfs_shard_conn_close(struct cfs_shard *s, struct cfs_conn *conn)
{
	struct shard_conn *c = conn_find(s, conn);

	if (!c)
		return;
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	while (!cfs_list_empty(&c->ops)) {
		struct shard_op *op = cfs_list_first(&c->ops, struct shard_op, conn_link);

		cfs_list_del(&op->conn_link);
		op->conn = NULL;
		if (!op->mutates)
			op_free(s, op); /* a read is asked again, a mutation is kept by its slot */
	}
	sess_unbind(c);
	cfs_list_del(&c->link);
	cfs_htable_del(&s->conns, &c->node);
	free(c);
	shard_run(s);
}

/* ---- messages ------------------------------------------------------------------------------------------ */
static bool is_lock_cancel(const struct cfs_msg *msg)
{
	return cfs_le16_to_cpu(msg->hdr.opcode) == CFS_OP_LOCK &&
	       cfs_le32_to_cpu(msg->hdr.body_len) == sizeof(struct cfs_lock_req) &&
	       ((const struct cfs_lock_req *)msg->body)->kind == CFS_LOCK_CANCEL;
}

/* the session a request speaks for: that of its connection. NULL: it has none, or it is ending */
static struct shard_sess *msg_session(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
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
	return c->resumes && c->sess && !c->sess->reclaimed;
}

static void request(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *received)
{
	struct cfs_msg admitted = *received, *msg = &admitted;
	uint16_t opcode = cfs_le16_to_cpu(msg->hdr.opcode);
	uint32_t status = 0;

	if (c->outdated) {
		cfs_conn_close(c->conn);
		return;
	}
	if (sess_idle_report(s, c, msg) || sess_stall_report(s, c, msg) || silence_leaving(s, c, msg))
		return;
	if (!s->leader)
		status = CFS_E_NOTLEADER;
	else if (!s->ready)
		status = CFS_E_GRACE;
	else if (opcode != CFS_OP_SESSION_OPEN && !msg_session(s, c, msg))
		status = CFS_E_BADSESSION;
	else if (!cfs_op_of(opcode)->in_grace && (s->grace || must_reclaim(c)))
		status = CFS_E_GRACE;
	else if (opcode == CFS_OP_MKNODE && share_delays_open(s, c->sess))
		status = CFS_E_GRACE;
	else if (opcode != CFS_OP_SESSION_OPEN)
		status = silence_admit(s, c, opcode);
	if (status) {
		shard_reply_hdr(s, c, &msg->hdr, status, NULL, 0);
		return;
	}
	s->st.requests++;
	if (opcode != CFS_OP_HEARTBEAT && !cfs_op_mutates(opcode))
		s->request_ns = s->now_ns;
	status = access_admit(s, c, msg);
	if (status && !cfs_op_mutates(opcode)) {
		shard_reply_hdr(s, c, &msg->hdr, status, NULL, 0);
		return;
	}
	switch (opcode) {
	case CFS_OP_HEARTBEAT:
		sess_heartbeat(s, c, msg);
		return;
	case CFS_OP_RECLAIM:
		sess_reclaim(s, c, msg);
		return;
	case CFS_OP_RESUME:
		silence_resume(s, c, msg);
		return;
	case CFS_OP_LEASE_RETURN:
		sess_lease_return(s, c, msg);
		return;
	case CFS_OP_DELEGATE:
		delegate_request(s, c, msg);
		return;
	case CFS_OP_RANGE:
		range_request(s, c, msg);
		return;
	case CFS_OP_OUTCOME:
		op_outcome(s, c, msg);
		return;
	case CFS_OP_ATIMES:
		atime_request(s, c, msg);
		return;
	case CFS_OP_ALLOWANCE:
		quota_request(s, c, msg);
		return;
	case CFS_OP_LOCK:
		if (is_lock_cancel(msg)) {
			lock_cancel(s, c, msg);
			return;
		}
		break;
	}
	if (cfs_op_mutates(opcode))
		op_mutation(s, c, msg, status);
	else if (cfs_op_of(opcode)->kind == CFS_OP_KIND_READ)
		read_op(s, c, msg);
	else
		shard_reply_hdr(s, c, &msg->hdr, CFS_E_PROTO, NULL, 0);
}

void cfs_shard_msg(struct cfs_shard *s, struct cfs_conn *conn, struct cfs_msg *msg)
{
	struct shard_conn *c = conn_find(s, conn);

	if (!c)
		return; /* no memory at its opening: it is closing */
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	if (!(msg->hdr.flags & CFS_MSG_REPLY)) {
		if (c->sess)	/* first: the request may end the connection */
			share_enforce(s, c->sess);
		request(s, c, msg);
	} else if (s->leader && c->sess) {
		break_answer(s, c, msg);
	}
	shard_run(s);
}

/* ---- life ------------------------------------------------------------------------------------------------ */
int cfs_shard_create(const struct cfs_shard_params *p, struct cfs_shard **ret_shard)
{
	struct cfs_shard *s = calloc(1, sizeof(*s));
	int rc = -ENOMEM;

	if (!s)
		return -ENOMEM;
	CFS_ASSERT(p->lease_ms && p->clock && p->meta && p->log_ops->version == CFS_LOG_OPS_VERSION);
	s->p = *p;
	s->lease_ns = p->lease_ms * CFS_NSEC_PER_MSEC;
	s->tick_ns = cfs_min(s->lease_ns / 32, 250 * CFS_NSEC_PER_MSEC);
	s->tick.fn = tick;
	cfs_list_init(&s->conn_list);
	cfs_list_init(&s->sess_list);
	cfs_list_init(&s->run);
	cfs_list_init(&s->ready_q);
	cfs_list_init(&s->seeks);
	cfs_list_init(&s->own_ops);
	cfs_list_init(&s->barriers);
	cfs_list_init(&s->moves);
	cfs_list_init(&s->paused);
	cfs_list_init(&s->silent_due);
	cfs_list_init(&s->doubted);
	cfs_list_init(&s->presuming);
	cfs_list_init(&s->range_list);
	s->seek.fn = seek_next;
	cfs_slab_init(&s->op_pool, sizeof(struct shard_op));
	cfs_slab_init(&s->key_pool, sizeof(struct shard_key));
	cfs_list_init(&s->leases.storms);
	s->batch_len = sizeof(struct cfs_log_hdr);
	s->batch_buf = malloc(CFS_LOG_ENTRY_MAX);
	s->in = aligned_alloc(8, CFS_BODY_MAX);
	s->out = aligned_alloc(8, CFS_BODY_MAX);
	s->cb_out = aligned_alloc(8, CFS_BODY_MAX);
	if (!s->batch_buf || !s->in || !s->out || !s->cb_out)
		goto fail;
	cfs_leases_init(&s->leases, p->leases_max ? p->leases_max : CFS_LEASES_MAX);
	rc = quota_init(s);
	if (!rc)
		rc = jobs_init(s);
	if (rc)
		goto fail;
	*ret_shard = s;
	return 0;
fail:
	cfs_shard_destroy(s);
	return rc;
}

void cfs_shard_destroy(struct cfs_shard *s)
{
	if (!s)
		return;
	if (s->leader)
		cfs_shard_lost_leadership(s);
	while (!cfs_list_empty(&s->conn_list))
		cfs_shard_conn_close(s, cfs_list_first(&s->conn_list, struct shard_conn, link)->conn);
	if (s->leases.objs.buckets)
		cfs_leases_free(&s->leases);
	quota_free(s);
	jobs_free(s);
	cfs_htable_free(&s->conns);
	cfs_htable_free(&s->sessions);
	cfs_htable_free(&s->keys);
	cfs_htable_free(&s->brks);
	cfs_htable_free(&s->openqs);
	cfs_htable_free(&s->lockqs);
	cfs_htable_free(&s->range_files);
	cfs_slab_free(&s->op_pool);
	cfs_slab_free(&s->key_pool);
	free(s->batch_buf);
	free(s->in);
	free(s->out);
	free(s->cb_out);
	free(s);
}
