/* SPDX-License-Identifier: MIT */
/*
 * lifetime.c - how sessions live and end: deadlines, heartbeats, fencing, reclaim.
 *
 * The table mirrors the sessions of the state; it exists on a leader only, from its first applied entry on.
 * Deadlines: a heartbeat that is answered renews every lease of its session. It is not answered while the
 * session owes an answer to a recall for too long (see sess_overdue()): so the deadline of a session that lives but does not
 * let go comes too. Nothing else ends a lease: a session is fenced only after its deadline, when its
 * client has dropped everything by itself.
 */
#include "server/leader/serve/serve.h"
#include "server/meta/elapsed.h"

#include <claudefs/wire_atime.h>
#include <claudefs/wire_idle.h>
#include <claudefs/wire_proxy.h>
#include <claudefs/wire_stall.h>
#include <sys/stat.h>

#include "base/test_assert.h"

void sess_bind(struct cfs_shard *s, struct shard_sess *sess, struct shard_conn *c)
{
	CFS_ASSERT(!c->sess);
	c->sess = sess;
	c->session = sess->id;
	cfs_list_add_tail(&sess->conns, &c->sess_link);
	sess->n_conns++;
	sess->leases.collects |= c->collects;
	if (c->role == CFS_ROLE_CALLBACK) {
		sess->cb = c;
		break_resend(s, sess, true);
	}
}

/* requests that are in the log keep going, without a session to remember them */
static void sess_drop_ops(struct cfs_shard *s, struct shard_sess *sess, uint32_t status)
{
	while (!cfs_list_empty(&sess->ops)) {
		struct shard_op *op = cfs_list_first(&sess->ops, struct shard_op, sess_link);

		if (request_is_logged(op)) {
			cfs_list_del(&op->sess_link);
			op->sess = NULL;
			continue;
		}
		request_cancel(s, op, status);
	}
}

static void sess_free(struct cfs_shard *s, struct shard_sess *sess)
{
	while (!cfs_list_empty(&sess->conns))
		sess_unbind(cfs_list_first(&sess->conns, struct shard_conn, sess_link));
	space_set_grant(s, sess, 0);
	quota_drop_credits(s, sess);
	range_drop_session(s, sess);
	marks_drop_session(s, sess);
	sess_note_reclaimed(s, sess);
	cfs_lease_drop_owner(&s->leases, &sess->leases);
	cfs_htable_del(&s->sessions, &sess->node);
	cfs_list_del(&sess->link);
	cfs_list_del(&sess->silence.due_link);
	cfs_list_del(&sess->silence.doubt_link);
	free(sess->name);
	free(sess);
}

/* it is closed in the log, and that is applied */
void sess_drop(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *pos;

	sess_drop_ops(s, sess, CFS_E_BADSESSION);
	if (sess->fencing && !sess_is_keeper(sess)) {
		barrier_note_eviction(s, sess);
		revoke_report_eviction(s, sess);
	}
	break_drop_session(s, sess);
	cfs_list_for_each(pos, &sess->leases.leases)
		open_kick(s, cfs_list_entry(pos, struct cfs_lease, owner_link)->obj->ino);
	sess_free(s, sess);
	lock_recheck(s, 0);
	sess_end_grace_if_complete(s);
}

static int load_one(void *arg, uint64_t id, uint32_t slots, const char *name)
{
	struct shard_sess *sess;
	struct cfs_shard *s = arg;
	int rc = sess_add(s, id, slots, name, strlen(name), &sess);

	if (rc)
		return rc;
	sess->is_older = true;
	silence_was_absent(s, sess); /* for as long as there was no leader */
	return inherit_load(s, sess) ?: silence_load(s, sess);
}

/* all sessions of the state, each with a full lease time from now on */
int sess_load_all(struct cfs_shard *s)
{
	struct cfs_list *pos;
	int rc;

	rc = cfs_meta_sessions(s->p.meta, load_one, s);
	if (rc)
		return rc;
	cfs_list_for_each(pos, &s->conn_list) {
		struct shard_conn *c = cfs_list_entry(pos, struct shard_conn, link);
		struct shard_sess *sess = access_session(s, c, c->session);

		if (sess && !c->sess)
			sess_bind(s, sess, c);
	}
	return 0;
}

/* not the leader any more: nothing here says anything now */
void sess_drop_all(struct cfs_shard *s)
{
	struct cfs_list *pos;

	/* first all requests, so that nobody is woken by what happens to somebody else's session */
	cfs_list_for_each(pos, &s->sess_list)
		sess_drop_ops(s, cfs_list_entry(pos, struct shard_sess, link), CFS_E_NOTLEADER);
	while (!cfs_list_empty(&s->sess_list)) {
		struct shard_sess *sess = cfs_list_first(&s->sess_list, struct shard_sess, link);

		break_drop_session(s, sess);
		sess_free(s, sess);
	}
}

/* ---- deadlines --------------------------------------------------------------------------------- */
/*
 * Does it owe an answer that somebody has been waiting for too long? A client that is at work on it gets far more time: dropping
 * a terabyte of mapped pages takes minutes, and delays only the requests for that file. That time starts again whenever it
 * reports a wait for targets.
 */
bool sess_overdue(const struct cfs_shard *s, const struct shard_conn *c)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &c->sess->brks) {
		struct shard_brk *b = cfs_list_entry(pos, struct shard_brk, sess_link);

		if (!break_is_awaited(s, b) || s->now_ns <= b->stale_ns)
			continue;
		if (!c->answers || c != c->sess->cb ||
		    s->now_ns > cfs_max(b->sent_ns, c->sess->stalled_ns) + SHARD_RECALL_LIVES * s->lease_ns)
			return true;
		if (!b->slow)
			cfs_warn("session %llu (%s): it is slow to answer a recall of inode %llu", (unsigned long long)c->sess->id,
				 c->sess->name, (unsigned long long)(b->ask_ino ? b->ask_ino :
								     cfs_le64_to_cpu(b->items[0].ino ? b->items[0].ino : b->items[0].dir)));
		b->slow = true;
	}
	return false;
}

static bool waited_for(const struct shard_sess *sess)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &sess->brks) {
		const struct shard_brk *b = cfs_list_entry(pos, struct shard_brk, sess_link);

		if (b->op || b->trim || b->ranges)
			return true;
	}
	return false;
}

/*
 * A later leader would take its word for its delegations, although others may have changed those directories by then.
 * So the grace period ends only after its session has ended, or is logged as silent.
 */
static bool holds_up_grace(struct cfs_shard *s, const struct shard_sess *sess)
{
	return s->grace && s->now_ns >= s->grace_end_ns && !sess->reclaimed &&
	       (silence_protects(sess) || cfs_meta_session_defers(s->p.meta, sess->id));
}

/* A heartbeat that was delayed on a replaced connection must not shorten the lease again. */
static void renew(const struct cfs_shard *s, const struct shard_conn *c)
{
	const uint64_t short_ns = cfs_min(s->lease_ns, CFS_SHORT_LEASE_MS * CFS_NSEC_PER_MSEC);

	if (s->now_ns > c->sess->deadline_ns)
		silence_was_absent(s, c->sess);
	c->sess->lease_ns = cfs_max(c->sess->lease_ns, c->short_lease && !c->busy ? short_ns : s->lease_ns);
	c->sess->deadline_ns = s->now_ns + c->sess->lease_ns;
	c->sess->was_busy |= c->busy;
}

bool sess_idle_report(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	struct shard_sess *sess = c->sess;

	if (cfs_le16_to_cpu(msg->hdr.opcode) != CFS_OP_HEARTBEAT ||
	    cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(struct cfs_idle_req))
		return false;
	c->busy = cfs_get_le32(msg->body);
	/* A later connection may have been promised the full lease time. */
	if (sess && sess->cb == c && c->short_lease && !sess->evicting && !sess->fencing && !sess_overdue(s, c) &&
	    !holds_up_grace(s, sess)) {
		sess->lease_ns = 0;
		renew(s, c);
	}
	shard_reply_hdr(s, c, &msg->hdr, 0, NULL, 0);
	return true;
}

bool sess_stall_report(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	if (cfs_le16_to_cpu(msg->hdr.opcode) != CFS_OP_HEARTBEAT ||
	    cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(struct cfs_stall_req))
		return false;
	if (c->sess && c->sess->cb == c)
		c->sess->stalled_ns = s->now_ns;
	shard_reply_hdr(s, c, &msg->hdr, 0, NULL, 0);
	return true;
}

void sess_heartbeat(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	struct {
		struct cfs_heartbeat_rep beat;
		struct cfs_grant_rep grant;
		struct cfs_atime_clock atimes;
	} rep = { .beat = { .leader_epoch = cfs_cpu_to_le64(s->epoch), .map_epoch = cfs_cpu_to_le64(s->map_epoch) } };
	uint32_t len = sizeof(rep.beat);
	struct cfs_grant_req req;
	/* a heartbeat that was delayed on a replaced connection reports an old grant */
	bool grant = cfs_le32_to_cpu(msg->hdr.body_len) >= sizeof(req) && (c == c->sess->cb || !c->sess->cb);

	c->sess->silence.stalling = c == c->sess->cb && sess_overdue(s, c);
	if (c->sess->evicting || sess_overdue(s, c) || holds_up_grace(s, c->sess))
		return; /* silence: its deadline stands */
	renew(s, c);
	silence_heartbeat(s, c, msg);
	c->sess->lock_refused = c->sess->replaced = c->sess->succeeded = c->sess->superseded = false;
	if (cfs_le32_to_cpu(msg->hdr.status) == CFS_BEAT_GATEWAY)
		gateway_supersede(s, c->sess);
	if (grant) {
		memcpy(&req, msg->body, sizeof(req));
		rep.grant = space_grant(s, c->sess, &req);
		rep.grant.sessions = cfs_cpu_to_le32((uint32_t)s->sessions.n);
		len += sizeof(rep.grant);
	}
	if (grant && c->reports_atimes) {
		rep.atimes.now_s = cfs_cpu_to_le64(cfs_clock_real_ns(s->p.clock) / CFS_NSEC_PER_SEC);
		rep.atimes.since_s = cfs_cpu_to_le64(cfs_meta_clocks(s->p.meta)->atimes_since_s);
		len += sizeof(rep.atimes);
	}
	shard_reply_hdr(s, c, &msg->hdr, 0, &rep, len);
}

void sess_fence(struct cfs_shard *s, struct shard_sess *sess, const char *why)
{
	const struct cfs_fence_terms terms = { .keeps_locks = cfs_cpu_to_le32(1) };
	const bool keeps = proxy_locks_are_held(s, sess);

	CFS_TEST_ASSERT(s->now_ns >= sess->deadline_ns);
	if (record_log(s, CFS_LOG_FENCE, sess->id, &terms, keeps ? sizeof(terms) : 0))
		return; /* no memory: the next sweep tries again */
	sess->fencing = true;
	s->st.fenced++;
	if (s->p.evicted)
		s->p.evicted(s->p.arg, sess->id, sess->name, why);
	cfs_warn("session %llu (%s): fenced: its lease ended %llu ms ago and it %s", (unsigned long long)sess->id,
		 sess->name, (unsigned long long)((s->now_ns - sess->deadline_ns) / CFS_NSEC_PER_MSEC),
		 why);
}

/*
 * This server did not run for a while: it was stopped, or the machine slept. What its sessions sent meanwhile has not been read yet, so
 * they get the time anew. A deadline may always be later here than a client believes.
 */
void sess_held_up(struct cfs_shard *s, uint64_t ns)
{
	struct cfs_list *pos, *b;

	cfs_warn("shard %u: held up for %llu ms: leases are counted on from now", s->p.shard,
		 (unsigned long long)(ns / CFS_NSEC_PER_MSEC));
	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		sess->deadline_ns += ns;
		sess->silence.expiry_ns += ns;
		sess->stalled_ns += ns;
		cfs_list_for_each(b, &sess->brks) {
			cfs_list_entry(b, struct shard_brk, sess_link)->sent_ns += ns;
			cfs_list_entry(b, struct shard_brk, sess_link)->stale_ns += ns;
		}
	}
	s->grace_end_ns += ns;
	s->grace_limit_ns += ns;
}

/* While a crowd is still returning, those at the end of the queue would lose their leases. */
static void prolong_grace(struct cfs_shard *s)
{
	const uint64_t until_ns = cfs_min(s->now_ns + s->lease_ns / 10, s->grace_limit_ns);

	if (s->grace && s->n_returned > 1)
		s->grace_end_ns = cfs_max(s->grace_end_ns, until_ns);
	s->n_returned = 0;
}

void sess_sweep(struct cfs_shard *s)
{
	bool held_up = false, locks_yielded = false;
	struct cfs_list *pos;

	prolong_grace(s);
	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);
		const uint64_t lease_ns = sess->lease_ns ? sess->lease_ns : s->lease_ns;
		/* clocks may run differently fast: 1 in 50 is more than any working one */
		const uint64_t drift_ns = lease_ns / 50;
		const char *why = NULL;

		held_up |= holds_up_grace(s, sess);
		if (sess->fencing)
			continue;
		if (sess_is_keeper(sess)) {
			sess->fencing = keeper_is_done(s, sess) &&
					!record_log(s, CFS_LOG_FENCE, sess->id, NULL, 0);
			continue;
		}
		break_resend(s, sess, false);
		share_enforce(s, sess);
		locks_yielded |= silence_ends_wait(s, sess);
		if (silence_protects(sess)) {
			if (s->grace ? holds_up_grace(s, sess) : s->now_ns >= sess->deadline_ns + drift_ns)
				silence_begin(s, sess);
			if (sess->silence.standing == CFS_STANDING_SILENT)
				locks_yielded |= silence_sweep(s, sess);
			if (silence_yield(s, sess) && s->now_ns >= sess->silence.expiry_ns)
				sess_fence(s, sess, "has not been heard of");
			continue;
		}
		if (s->now_ns < sess->deadline_ns + drift_ns)
			continue;
		if (sess->evicting)
			why = "was evicted by the administrator";
		else if (sess->replaced)
			why = "holds locks that its successor reclaims";
		else if (waited_for(sess))
			why = "did not answer a recall";
		else if (sess->lock_refused || lock_awaited(s, sess))
			why = "holds locks that others want";
		else if (holds_up_grace(s, sess))
			why = "missed the grace period, perhaps with pending operations";
		else if (s->now_ns >= sess->deadline_ns + SHARD_LEASE_LIVES * (sess->was_busy ? s->lease_ns : lease_ns))
			why = "has not been heard of";
		if (why)
			sess_fence(s, sess, why);
	}
	if (s->lock_wanted_ns && s->now_ns >= s->lock_wanted_ns) {
		s->lock_wanted_ns = 0;
		locks_yielded = true;
	}
	if (locks_yielded)
		lock_recheck(s, 0);
	if (s->grace && s->now_ns >= s->grace_end_ns && !held_up) {
		cfs_info("shard %u: grace ends: not every session has come back", s->p.shard);
		s->grace = false;
	}
}

bool sess_retire(struct cfs_shard *s)
{
	bool closing = false;
	struct cfs_list *pos;

	if (s->now_ns >= s->tick_due_ns + SHARD_HELD_UP_MS * CFS_NSEC_PER_MSEC)
		return true; /* the next tick extends the deadlines */
	cfs_list_for_each(pos, &s->sess_list) {
		struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);
		const bool lapsed = !sess->fencing && s->now_ns >= sess->deadline_ns + s->lease_ns / 50;

		if (lapsed && silence_protects(sess))
			silence_begin(s, sess);
		else if (lapsed && !cfs_meta_session_holds(s->p.meta, sess->id))
			sess_fence(s, sess, "would hold up the next leader");
		closing |= sess->fencing || sess->silence.standing != sess->silence.next;
	}
	return closing;
}

/* ---- lists of leases --------------------------------------------------------------------------- */
/* one claim: what of it is granted. Unless @trusted: only what it holds anyway */
static unsigned reclaim(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino, unsigned mode, bool open,
			bool trusted)
{
	struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);
	struct cfs_lease_obj *obj;
	struct cfs_attr attr;
	struct cfs_list *pos;
	bool dir;
	int most;

	if (cfs_meta_getattr(s->p.meta, ino, &attr))
		return CFS_LEASE_NONE;
	most = access_lease_max(s, sess, &attr);
	if (most < 0)
		return CFS_LEASE_NONE;
	mode = cfs_min(mode, (unsigned)most);
	dir = S_ISDIR(cfs_le32_to_cpu(attr.mode));
	if (dir && mode > CFS_LEASE_SHARED)
		mode = CFS_LEASE_SHARED;
	/* It may have got this lease since its return, and what it has cached may be older than that. */
	if (!trusted && !sess->leases_known && (dir || sess->silence.standing == CFS_STANDING_PLAIN))
		mode = CFS_LEASE_NONE;
	/* A lease that is being recalled is confirmed, because that recall needs its write-back. */
	if (!trusted || (l && l->breaking))
		mode = cfs_min(mode, l ? (unsigned)l->mode : 0u);
	else if (mode)
		inherit_disprove(s, sess, ino);
	obj = cfs_lease_obj(&s->leases, ino);
	if (obj && obj->excl && obj->excl != l)
		mode = CFS_LEASE_NONE;
	if (obj && mode == CFS_LEASE_EXCL) {
		cfs_list_for_each(pos, &obj->holders) {
			struct cfs_lease *other = cfs_list_entry(pos, struct cfs_lease, obj_link);

			if (other != l && other->mode)
				mode = CFS_LEASE_NONE;
		}
	}
	if (!mode && !open)
		return CFS_LEASE_NONE;
	return cfs_lease_grant(&s->leases, &sess->leases, ino, dir, mode, open) ? mode : CFS_LEASE_NONE;
}

/* the list of a RECLAIM or LEASE_RETURN; NULL: refused, and answered */
static const void *take_list(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg,
			     struct cfs_lease_list *ret_list, uint32_t *ret_n)
{
	const void *items = NULL;
	struct cfs_cursor cur;

	cfs_cursor_init(&cur, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	if (cfs_take_copy(&cur, ret_list, sizeof(*ret_list), "header")) {
		*ret_n = cfs_le32_to_cpu(ret_list->n);
		if (*ret_n > CFS_LEASE_LIST_MAX)
			cfs_cursor_fail(&cur, "number of leases");
		items = cfs_take_array(&cur, *ret_n, sizeof(struct cfs_lease_item), "leases");
		if (cfs_le32_to_cpu(ret_list->flags) & CFS_RECLAIM_GRANT)
			cfs_take(&cur, sizeof(cfs_le64), "space grant");
		if (cfs_le32_to_cpu(ret_list->flags) & CFS_RECLAIM_LAPSED)
			cfs_take(&cur, sizeof(cfs_le64), "epoch");
	}
	if (!cfs_cursor_end(&cur))
		return items;
	cfs_warn("session %llu, %s: bad list of leases: %s", (unsigned long long)c->sess->id, c->conn->peer, cur.err);
	shard_reply_hdr(s, c, &msg->hdr, CFS_E_PROTO, NULL, 0);
	return NULL;
}

/*
 * Others may have changed the files of a client that has missed an earlier grace period. The log
 * says so only for a resumable session.
 */
static bool trusts_claims(const struct cfs_shard *s, const struct shard_sess *sess,
			  const struct cfs_msg *msg, uint32_t flags)
{
	const uint8_t *end = (const uint8_t *)msg->body + cfs_le32_to_cpu(msg->hdr.body_len);

	if (!s->grace || silence_is_on(&sess->silence))
		return false;
	return sess->silence.standing == CFS_STANDING_RESUMABLE || !(flags & CFS_RECLAIM_LAPSED) ||
	       cfs_get_le64(end - sizeof(cfs_le64)) >= s->prior_epoch;
}

void sess_reclaim(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	struct cfs_lease_item item;
	struct cfs_lease_list list;
	struct cfs_builder body;
	const void *items;
	bool trusted;
	uint32_t n;

	items = take_list(s, c, msg, &list, &n);
	if (!items)
		return;
	trusted = trusts_claims(s, c->sess, msg, cfs_le32_to_cpu(list.flags));
	cfs_builder_init(&body, s->cb_out, CFS_BODY_MAX);
	cfs_put_struct(&body, &list);
	for (uint32_t i = 0; i < n; i++) {
		bool was_exclusive;

		cfs_copy_elem(&item, items, i);
		was_exclusive = item.mode >= CFS_LEASE_EXCL;
		item.mode = (uint8_t)reclaim(s, c->sess, cfs_le64_to_cpu(item.ino),
					     cfs_min(item.mode, (uint8_t)CFS_LEASE_EXCL), item.open != 0, trusted);
		/* Only a client with HELLO_RESUMES reports when such data has been stored. */
		if (was_exclusive && item.mode != CFS_LEASE_EXCL && !trusted && !c->sess->leases_known && c->resumes)
			revoke_note_doubt(s, c->sess, cfs_le64_to_cpu(item.ino));
		if (item.open & CFS_RECLAIM_RANGES && !range_reclaim(s, c->sess, cfs_le64_to_cpu(item.ino), trusted))
			item.open &= ~CFS_RECLAIM_RANGES;
		inherit_claimed(s, c->sess, cfs_le64_to_cpu(item.ino), item.mode, item.open & CFS_RECLAIM_RANGES);
		if (item.mode == CFS_LEASE_EXCL)
			quota_reclaim(s, c->sess, &item);
		else if (item.open && c->sess->leases.collects)
			barrier_note_open(s, cfs_le64_to_cpu(item.ino));
		cfs_put_struct(&body, &item);
	}
	CFS_ASSERT(!cfs_builder_ok(&body));
	if (cfs_le32_to_cpu(list.flags) & CFS_RECLAIM_GRANT && !c->sess->rights.read_only)
		space_set_grant(s, c->sess, cfs_get_le64((const uint8_t *)items + n * sizeof(item)));
	if (cfs_le32_to_cpu(list.flags) & CFS_RECLAIM_LAST) {
		inherit_finish(s, c->sess);
		s->n_returned += !c->sess->reclaimed;
		sess_note_reclaimed(s, c->sess);
		c->sess->leases_known |= trusted;
	}
	shard_reply_hdr(s, c, &msg->hdr, 0, s->cb_out, (uint32_t)body.len);
	sess_end_grace_if_complete(s);
}

void sess_lease_return(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	struct cfs_lease_item item;
	struct cfs_lease_list list;
	struct cfs_lease *l;
	const void *items;
	uint32_t n;

	items = take_list(s, c, msg, &list, &n);
	if (!items)
		return;
	for (uint32_t i = 0; i < n; i++) {
		cfs_copy_elem(&item, items, i);
		if (!item.open)
			range_returned(s, c->sess, cfs_le64_to_cpu(item.ino));
		l = cfs_lease_get(&s->leases, &c->sess->leases, cfs_le64_to_cpu(item.ino));
		if (!l)
			continue;
		cfs_lease_lower(&s->leases, l, item.mode, item.open != 0);
		open_kick(s, cfs_le64_to_cpu(item.ino));
	}
	shard_reply_hdr(s, c, &msg->hdr, 0, NULL, 0);
}
