// SPDX-License-Identifier: MIT
/*
 * shard.c - the entry points of a shard's leader: messages, log entries, timers and leadership.
 * It owns struct cfs_shard, and runs on one thread. Each event reads the clock, calls the part that
 * handles it, and then runs the requests that can go on.
 */
#include "server/leader/pipeline.h"

#include "server/meta/generation.h"
#include "server/meta/objects.h"
#include "server/meta/pack/pack.h"
#include "server/meta/retention.h"
#include "server/meta/ops/spent_ids.h"
#include "server/meta/shards.h"

static void begin_event(struct cfs_shard *s)
{
	s->now_ns = cfs_clock_boot_ns(s->p.clock);
}

static void end_event(struct cfs_shard *s)
{
	pipeline_run(s);
	if (!batch_kick(s))
		cfs_shard_lost_leadership(s);
	fair_kick(s);
}

/* ---- timers ---- */

/* Purging and indexing advance by a step at each tick, so ticks are shorter while they have work. */
static void next_tick(struct cfs_shard *s)
{
	uint64_t ns = s->tick_ns;

	if (cfs_meta_purge_pending(s->p.meta) || !cfs_meta_objects_ready(s->p.meta))
		ns = cfs_min(ns, SHARD_PURGE_EVERY_MS * CFS_NSEC_PER_MSEC);
	s->tick_due_ns = s->now_ns + ns;
	cfs_timer_set(s->p.clock, &s->tick, s->tick_due_ns);
}

static void tick(struct cfs_timer *timer)
{
	struct cfs_shard *s = cfs_container_of(timer, struct cfs_shard, tick);

	begin_event(s);
	if (s->now_ns >= s->tick_due_ns + SHARD_HELD_UP_MS * CFS_NSEC_PER_MSEC)
		sess_held_up(s, s->now_ns - s->tick_due_ns);
	next_tick(s);
	cfs_leases_sweep(&s->leases, s->now_ns);
	if (s->ready) {
		sess_sweep(s);
		suspect_tick(s);
		marks_sweep(s);
		dead_sweep(s);
		jobs_tick(s);
		peer_tick(s);
		if (!s->purge_busy && cfs_meta_purge_pending(s->p.meta))
			s->purge_busy = record_log(s, CFS_LOG_PURGE, 0, NULL, 0) == 0;
		if (!s->index_busy && !cfs_meta_objects_ready(s->p.meta))
			s->index_busy = record_log(s, CFS_LOG_INDEX, 0, NULL, 0) == 0;
	}
	end_event(s);
}

static void handle(struct cfs_shard *s, void (*handler)(struct cfs_shard *s))
{
	begin_event(s);
	handler(s);
	end_event(s);
}

static void next_turn(struct cfs_timer *timer)
{
	handle(cfs_container_of(timer, struct cfs_shard, turn_timer), request_next_turn);
}

static void serve_queues(struct cfs_timer *timer)
{
	struct cfs_shard *s = cfs_container_of(timer, struct cfs_shard, fair_timer);

	begin_event(s);
	fair_begin_turn(s);
	while (fair_serve_next(s, dispatch_queued))
		pipeline_run(s);
	end_event(s);
}

static void run_jobs(struct cfs_timer *timer)
{
	handle(cfs_container_of(timer, struct cfs_shard, jobs_timer), jobs_run);
}

static void delete_backlog(struct cfs_timer *timer)
{
	handle(cfs_container_of(timer, struct cfs_shard, dead_timer), dead_sweep);
}

static void expire_pauses(struct cfs_timer *timer)
{
	handle(cfs_container_of(timer, struct cfs_shard, pause_timer), cut_expire);
}

/* ---- leadership ---- */

void cfs_shard_become_leader(struct cfs_shard *s, uint64_t epoch, uint64_t prior_epoch)
{
	cfs_shard_lost_leadership(s);
	begin_event(s);
	s->leader = true;
	s->ready = false;
	s->grace = true;
	s->epoch = epoch;
	s->prior_epoch = prior_epoch;
	/* The last leader's leases may be valid for so long, on a clock that runs slower. */
	s->grace_end_ns = s->now_ns + s->lease_ns + s->lease_ns / 10;
	s->grace_limit_ns = s->now_ns + SHARD_GRACE_LIVES * s->lease_ns;
	s->purge_busy = s->index_busy = false;
	s->dead_next_ns = s->now_ns + SHARD_DEAD_EVERY_MS * CFS_NSEC_PER_MSEC;
	s->dead_from = s->dead_again_ns = 0;
	s->dead_records = 0;
	next_tick(s);
	/* Earlier leaders' entries may be unapplied, so nothing is served before this one is. */
	if (record_log(s, CFS_LOG_NOOP, 0, NULL, 0)) {
		cfs_err("shard %u: no memory to begin to lead", s->p.shard);
		cfs_shard_lost_leadership(s);
		return;
	}
	end_event(s);
}

static void cancel_all(struct cfs_shard *s)
{
	struct cfs_list *pos;

	batch_drop(s);
	while (!cfs_list_empty(&s->own_ops))
		request_cancel(s, cfs_list_first(&s->own_ops, struct shard_op, sess_link),
			       CFS_E_NOTLEADER);
	s->logs_opens = false;
	sess_drop_all(s);
	cfs_list_for_each(pos, &s->conn_list) {
		struct shard_conn *c = cfs_list_entry(pos, struct shard_conn, link);

		while (!cfs_list_empty(&c->ops))
			request_cancel(s, cfs_list_first(&c->ops, struct shard_op, conn_link),
				       CFS_E_NOTLEADER);
	}
	while (!cfs_list_empty(&s->run)) /* These have lost their connections. */
		request_cancel(s, cfs_list_first(&s->run, struct shard_op, wait_link),
			       CFS_E_NOTLEADER);
}

void cfs_shard_lost_leadership(struct cfs_shard *s)
{
	if (!s->leader)
		return;
	s->leader = s->ready = s->grace = false;
	s->epoch = 0;
	s->suspicion = SUSPICION_NONE;
	cfs_timer_cancel(s->p.clock, &s->tick);
	cfs_timer_cancel(s->p.clock, &s->turn_timer);
	cfs_timer_cancel(s->p.clock, &s->pause_timer);
	cfs_timer_cancel(s->p.clock, &s->dead_timer);
	jobs_stop(s);
	peer_stop(s);
	fair_stop(s);
	cancel_all(s);
	pipeline_run(s);
	s->marks.applied = s->marks.logged;
	CFS_ASSERT(!s->marks.table.n && !s->n_absent_marked);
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

bool cfs_shard_retire(struct cfs_shard *s)
{
	bool closing;

	if (!s || !s->ready)
		return false;
	begin_event(s);
	closing = sess_retire(s);
	end_event(s);
	return closing;
}

/* ---- the log ---- */

struct own_entry {
	struct cfs_shard *shard;
	struct shard_entry *requests; /* NULL if another leader has proposed the entry */
	int rc;
};

static void finish_record(void *arg, unsigned index, uint32_t status, const void *body,
			  uint32_t len)
{
	struct own_entry *own = arg;
	struct shard_op *op;
	int rc;

	CFS_ASSERT(index < own->requests->n && own->requests->ops[index]);
	op = own->requests->ops[index];
	own->requests->ops[index] = NULL;
	rc = pipeline_applied(own->shard, op,
			      &(struct applied){ .status = status, .body = body, .len = len });
	if (!own->rc)
		own->rc = rc;
}

int cfs_shard_apply(struct cfs_shard *s, uint64_t index, const void *entry, size_t len)
{
	struct own_entry own = { .shard = s };
	int rc;

	if (len < sizeof(struct cfs_log_hdr))
		return -EBADMSG;
	begin_event(s);
	own.requests = batch_find(s, entry, len);
	rc = cfs_meta_apply(s->p.meta, index, entry, len, own.requests ? finish_record : NULL,
			    &own);
	if (rc)
		return rc;
	batch_applied(s, entry, own.requests);
	if (own.rc)
		return own.rc;
	if (s->ready && batch_is_map(entry, len))
		supply_note_map(s);
	end_event(s);
	return 0;
}

static bool may_be_proposed(uint16_t opcode)
{
	return (opcode >= CFS_LOG_MOVER && opcode <= CFS_LOG_DESTAGED) || opcode == CFS_LOG_TIER ||
	       opcode == CFS_LOG_ACCEPT || opcode == CFS_LOG_RETENTION ||
	       opcode == CFS_LOG_SPEND_IDS ||
	       (opcode >= CFS_LOG_PACK && opcode <= CFS_LOG_TIGHTEN) ||
	       (opcode >= CFS_LOG_SHARDS && opcode <= CFS_LOG_RETIRE);
}

int cfs_shard_propose(struct cfs_shard *s, uint16_t opcode, const void *body, size_t len)
{
	int rc;

	CFS_ASSERT(may_be_proposed(opcode) && len <= CFS_BODY_MAX);
	if (!s->ready)
		return -ENOTCONN;
	begin_event(s);
	rc = record_log(s, opcode, 0, body, (uint32_t)len);
	end_event(s);
	return rc;
}

bool cfs_shard_is_leased(const struct cfs_shard *s, uint64_t ino)
{
	const struct cfs_lease_obj *obj = cfs_lease_obj(&s->leases, ino);

	return s->grace || (obj && !cfs_list_empty(&obj->holders));
}

void cfs_shard_dead_done(struct cfs_shard *s, const uint64_t *keys, unsigned n)
{
	if (!s->ready)
		return;
	begin_event(s);
	dead_deleted(s, keys, n);
	end_event(s);
}

/* ---- connections and messages ---- */

void cfs_shard_conn_open(struct cfs_shard *s, struct cfs_conn *conn, uint64_t session,
			 uint32_t role)
{
	struct shard_conn *c = conn_new(s, conn, session, role);
	struct shard_sess *sess;

	if (!c) {
		cfs_conn_close(conn); /* The client tries again. */
		return;
	}
	begin_event(s);
	sess = access_session(s, c, session);
	if (sess)
		sess_bind(s, sess, c);
}

/* The close that follows ends the event. */
void cfs_shard_conn_hung_up(struct cfs_shard *s, struct cfs_conn *conn)
{
	const struct shard_conn *c = conn_find(s, conn);

	begin_event(s);
	if (c)
		silence_hung_up(s, c);
}

void cfs_shard_conn_close(struct cfs_shard *s, struct cfs_conn *conn)
{
	struct shard_conn *c = conn_find(s, conn);

	if (!c)
		return;
	begin_event(s);
	fair_drop_conn(s, c);
	conn_free(s, c);
	end_event(s);
}

void cfs_shard_msg(struct cfs_shard *s, struct cfs_conn *conn, struct cfs_msg *msg)
{
	struct shard_conn *c = conn_find(s, conn);

	if (!c)
		return; /* Its opening has failed, so it is closing. */
	begin_event(s);
	if (!(msg->hdr.flags & CFS_MSG_REPLY)) {
		if (c->sess) /* This comes first, because the request may end the connection. */
			share_enforce(s, c->sess);
		dispatch_request(s, c, msg);
	} else if (s->leader && c->sess) {
		break_answer(s, c, msg);
	}
	end_event(s);
}

void cfs_shard_receive(struct cfs_shard *s, const void *body, uint32_t len)
{
	if (!s->ready)
		return;
	begin_event(s);
	peer_receive(s, body, len);
	end_event(s);
}

/* ---- creation ---- */

int cfs_shard_create(const struct cfs_shard_params *p, struct cfs_shard **ret_shard)
{
	struct cfs_shard *s = calloc(1, sizeof(*s));
	int rc = -ENOMEM;

	if (!s)
		return -ENOMEM;
	CFS_ASSERT(p->lease_ms && p->clock && p->meta &&
		   p->log_ops->version == CFS_LOG_OPS_VERSION);
	s->p = *p;
	s->lease_ns = p->lease_ms * CFS_NSEC_PER_MSEC;
	s->tick_ns = cfs_min(s->lease_ns / 32, 250 * CFS_NSEC_PER_MSEC);
	s->tick.fn = tick;
	s->turn_timer.fn = next_turn;
	s->fair_timer.fn = serve_queues;
	s->jobs_timer.fn = run_jobs;
	s->pause_timer.fn = expire_pauses;
	s->dead_timer.fn = delete_backlog;
	cfs_list_init(&s->conn_list);
	cfs_list_init(&s->sess_list);
	cfs_list_init(&s->run);
	cfs_list_init(&s->ready_q);
	cfs_list_init(&s->urgent);
	cfs_list_init(&s->yielded);
	cfs_list_init(&s->own_ops);
	cfs_list_init(&s->barriers);
	cfs_list_init(&s->moves);
	cfs_list_init(&s->paused);
	cfs_list_init(&s->silent_due);
	cfs_list_init(&s->doubted);
	cfs_list_init(&s->presuming);
	cfs_list_init(&s->range_list);
	cfs_list_init(&s->atime_waiters);
	cfs_slab_init(&s->op_pool, sizeof(struct shard_op));
	cfs_slab_init(&s->key_pool, sizeof(struct shard_key));
	cfs_list_init(&s->leases.storms);
	marks_init(s);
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
	if (!rc)
		rc = fair_init(s);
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
		cfs_shard_conn_close(s,
				     cfs_list_first(&s->conn_list, struct shard_conn, link)->conn);
	if (s->leases.objs.buckets)
		cfs_leases_free(&s->leases);
	late_forget_map(s);
	marks_free(s);
	quota_free(s);
	jobs_free(s);
	fair_free(s);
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
