// SPDX-License-Identifier: MIT
/* silence.c - how a session becomes silent, resumes or expires (docs/internals/silence.md). */
#include "server/leader/serve/serve.h"

#include <inttypes.h>

#include "base/test_assert.h"

/* Without memory nothing changes, and the next sweep or heartbeat tries again. */
static void log_standing(struct cfs_shard *s, struct shard_sess *sess, enum cfs_standing standing)
{
	const struct cfs_standing_change change = { .session = cfs_cpu_to_le64(sess->id),
						    .standing = cfs_cpu_to_le32(standing) };
	struct shard_silence *silence = &sess->silence;

	if (silence->next == silence->standing && standing != silence->standing &&
	    !record_log(s, CFS_LOG_STANDING, sess->id, &change, sizeof(change)))
		silence->next = standing;
}

void silence_opened(struct cfs_shard *s, struct shard_sess *sess, const struct shard_conn *c)
{
	if (c && c->resumes && sess->silence.standing == CFS_STANDING_PLAIN)
		log_standing(s, sess, CFS_STANDING_RESUMABLE);
}

/* True if the session has missed a heartbeat. */
static bool is_late(const struct cfs_shard *s, const struct shard_sess *sess)
{
	return s->now_ns + s->lease_ns / 2 > sess->deadline_ns;
}

/*
 * A living client announces that it closes its connection. The announcement can be lost in an
 * outage, so its absence counts only while the heartbeats have been on time.
 */
void silence_hung_up(struct cfs_shard *s, const struct shard_conn *c)
{
	struct shard_sess *sess = c->sess;

	if (!sess || sess->cb != c || c->leaving || !c->renewed || silence_is_on(&sess->silence) ||
	    is_late(s, sess))
		return;
	sess->silence.process_ended = true;
	log_standing(s, sess, CFS_STANDING_PLAIN);
}

bool silence_leaving(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	if (cfs_le16_to_cpu(msg->hdr.opcode) != CFS_OP_RESUME ||
	    cfs_le32_to_cpu(msg->hdr.body_len) != sizeof(struct cfs_resume_req) ||
	    cfs_get_le32(msg->body) != CFS_RESUME_LATER)
		return false;
	c->leaving = true;
	shard_reply_hdr(s, c, &msg->hdr, 0, NULL, 0);
	return true;
}

/* ---- heartbeats ---- */

static void note_clean(struct cfs_shard *s, struct shard_sess *sess, uint64_t ino)
{
	struct cfs_lease *l = cfs_lease_get(&s->leases, &sess->leases, ino);

	if (l && l->mode == CFS_LEASE_EXCL && !l->obj->dir &&
	    !(l->reopened && l->reopened_beat == sess->silence.beats))
		l->clean = true;
}

void silence_heartbeat(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	struct shard_silence *silence = &c->sess->silence;
	struct cfs_clean_report report = { .n = 0 };
	const uint8_t *inos = NULL;
	struct cfs_cursor cur;

	if (c != c->sess->cb)
		return;
	cfs_cursor_init(&cur, msg->body, cfs_le32_to_cpu(msg->hdr.body_len));
	cfs_take(&cur, sizeof(struct cfs_grant_req), "space grant");
	if (cfs_take_struct(&cur, &report))
		inos = cfs_take_array(&cur, cfs_le32_to_cpu(report.n), sizeof(cfs_le64), "inodes");
	if (!c->sess->reclaimed) /* The report was meant for an earlier leader. */
		inos = NULL;
	for (uint32_t i = 0; inos && i < cfs_le32_to_cpu(report.n); i++)
		note_clean(s, c->sess, cfs_get_le64(inos + i * sizeof(cfs_le64)));
	if (!cfs_cursor_end(&cur) && !report.stranded) {
		cfs_list_del(&silence->doubt_link);
		silence->n_volumes = 0;
	}
	silence->beats++;
	silence->process_ended = false;
	c->renewed = true;
	log_standing(s, c->sess,
		     c->resumes && !c->short_lease ? CFS_STANDING_RESUMABLE : CFS_STANDING_PLAIN);
}

/* ---- falling silent ---- */

void silence_begin(struct cfs_shard *s, struct shard_sess *sess)
{
	CFS_TEST_ASSERT(s->now_ns >= sess->deadline_ns || !sess->reclaimed);
	if (!silence_is_on(&sess->silence))
		log_standing(s, sess, CFS_STANDING_SILENT);
}

/* They may depend on a lock or a lease that is about to be revoked. The client repeats them. */
static void abort_requests(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &sess->ops) {
		struct shard_op *op = cfs_list_entry(pos, struct shard_op, sess_link);

		if (!request_is_logged(op))
			request_cancel(s, op, CFS_E_GRACE);
	}
}

/* A client that resumes forgets all entries and attributes, so nobody needs to recall them. */
static void drop_directories(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &sess->leases.leases) {
		struct cfs_lease *l = cfs_list_entry(pos, struct cfs_lease, owner_link);

		if (l->obj->dir && l->mode == CFS_LEASE_SHARED)
			cfs_lease_lower(&s->leases, l, CFS_LEASE_NONE, false);
	}
}

static void enter_silence(struct cfs_shard *s, struct shard_sess *sess, uint64_t age_ns)
{
	const uint64_t kept_ns = SILENCE_KEPT_LIVES * s->lease_ns;
	/* The client could not return while there was no leader, so it gets a last lease time. */
	const uint64_t waited_ns = cfs_min(age_ns, (SILENCE_DIRTY_LIVES - 1) * s->lease_ns);

	sess->deadline_ns = cfs_min(sess->deadline_ns, s->now_ns - cfs_min(waited_ns, s->now_ns));
	sess->silence.expiry_ns = s->now_ns + kept_ns - cfs_min(age_ns, kept_ns);
	sess->silence.returning_ns = 0;
	sess->silence.swept = YIELDS_NOTHING;
	sess->silence.was_silent = true;
	if (!sess->leases_known)
		revoke_note_doubt(s, sess, 0);
	sess_note_reclaimed(s, sess);
	drop_directories(s, sess);
	range_wake_waiters(s, sess);
}

int silence_load(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_standing_rec rec;
	const int rc = cfs_meta_standing(s->p.meta, sess->id, &rec);
	uint64_t age_ns;

	if (rc || cfs_le32_to_cpu(rec.standing) == CFS_STANDING_PLAIN)
		return rc;
	age_ns = batch_elapsed_ns(s) - cfs_le64_to_cpu(rec.since_ns);
	sess->silence.standing = sess->silence.next = cfs_le32_to_cpu(rec.standing);
	if (silence_is_on(&sess->silence))
		enter_silence(s, sess, age_ns);
	else if (sess_is_keeper(sess))
		keeper_start(s, sess, age_ns);
	return 0;
}

bool cfs_shard_awaits_client(const struct cfs_shard *s)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &s->sess_list) {
		const struct shard_sess *sess = cfs_list_entry(pos, struct shard_sess, link);

		if (silence_protects(sess) && sess->leases.n && is_late(s, sess) &&
		    silence_yield(s, sess) != YIELDS_ALL)
			return true;
	}
	return false;
}

bool silence_sweep(struct cfs_shard *s, struct shard_sess *sess)
{
	const enum silence_yield before = sess->silence.swept;
	const bool held_before = sess->silence.holds_proxies;

	abort_requests(s, sess);
	sess->silence.swept = silence_yield(s, sess);
	if (sess->silence.swept == YIELDS_ALL && s->now_ns < s->space.recall_until_ns)
		space_set_grant(s, sess, 0);
	revoke_schedule(s, sess);
	sess->silence.holds_proxies = proxy_locks_are_held(s, sess);
	return sess->silence.swept > before || (held_before && !sess->silence.holds_proxies);
}

/* ---- resuming ---- */

void silence_was_absent(const struct cfs_shard *s, struct shard_sess *sess)
{
	sess->silence.takes_locks_ns = s->now_ns + SILENCE_DIRTY_LIVES * s->lease_ns;
}

bool silence_ends_wait(const struct cfs_shard *s, struct shard_sess *sess)
{
	if (!sess->silence.takes_locks_ns || s->now_ns < sess->silence.takes_locks_ns)
		return false;
	sess->silence.takes_locks_ns = 0;
	return sess->n_ops;
}

/* A client that keeps coming back without resuming delays others as long as a slow recall may. */
static void hold_off(struct cfs_shard *s, const struct shard_conn *c)
{
	if (!c->resumes)
		c->sess->evicting = true;
	else if (!sess_overdue(s, c))
		c->sess->silence.returning_ns = s->now_ns + s->lease_ns;
}

uint32_t silence_admit(struct cfs_shard *s, struct shard_conn *c, uint16_t opcode)
{
	const struct shard_silence *silence = &c->sess->silence;

	if (!silence_is_on(silence) || opcode == CFS_OP_SESSION_CLOSE)
		return 0;
	if (silence->standing != silence->next)
		return CFS_E_GRACE;
	switch (opcode) {
	case CFS_OP_HEARTBEAT:
	case CFS_OP_RECLAIM:
		hold_off(s, c);
		return opcode == CFS_OP_RECLAIM && silence->resuming == c ? 0 : CFS_E_SILENT;
	case CFS_OP_RESUME:
		hold_off(s, c);
		return 0;
	case CFS_OP_INTENTS: /* their files must exist before it can reclaim them */
		return s->now_ns < silence->returning_ns ? 0 : CFS_E_GRACE;
	default:
		return CFS_E_GRACE;
	}
}

/* The list of orphans would lack the victim of a removal that is still on its way to the log. */
static bool awaits_removal(const struct cfs_shard *s, const struct shard_sess *sess)
{
	const struct cfs_list *pos;

	cfs_list_for_each(pos, &s->presuming) {
		const struct shard_op *op = cfs_list_entry(pos, struct shard_op, presume_link);

		for (unsigned i = 0; i < op->n_holders; i++)
			if (op->holders[i] == sess->id && !op->pending)
				return true;
	}
	return false;
}

/* A removal that still waits for other recalls starts again, and then asks this client itself. */
static void restart_removals(struct cfs_shard *s, const struct shard_sess *sess)
{
	struct cfs_list *pos, *next;

	cfs_list_for_each_safe(pos, next, &s->presuming) {
		struct shard_op *op = cfs_list_entry(pos, struct shard_op, presume_link);

		if (op->pending && cfs_lease_get(&s->leases, &sess->leases, op->victim))
			request_cancel(s, op, CFS_E_GRACE);
	}
}

static uint32_t resume_step(struct cfs_shard *s, struct shard_conn *c,
			    const struct cfs_resume_req *req, uint32_t *ret_len)
{
	const enum cfs_resume_step step = cfs_le32_to_cpu(req->step);
	struct shard_sess *sess = c->sess;
	int n;

	if (step < CFS_RESUME_LOCKS || step > CFS_RESUME_DONE)
		return CFS_E_PROTO;
	if (!silence_is_on(&sess->silence))
		return EALREADY;
	if (step == CFS_RESUME_LOCKS && !req->from) {
		restart_removals(s, sess);
		sess->silence.resuming =
			sess->silence.n_revoking || awaits_removal(s, sess) ? NULL : c;
	}
	if (sess->silence.resuming != c || sess->evicting)
		return CFS_E_SILENT;
	if (step == CFS_RESUME_DONE) {
		log_standing(s, sess, CFS_STANDING_RESUMABLE);
		return 0;
	}
	n = cfs_meta_resume_list(s->p.meta, sess->id, step, cfs_le64_to_cpu(req->from),
				 (void *)s->out);
	if (n < 0)
		return EIO;
	if (step == CFS_RESUME_LOCKS && !req->from)
		sess->silence.lost_locks = n > 0;
	*ret_len = (uint32_t)n * sizeof(cfs_le64);
	return 0;
}

void silence_resume(struct cfs_shard *s, struct shard_conn *c, const struct cfs_msg *msg)
{
	uint32_t status = CFS_E_PROTO, len = 0;

	if (cfs_le32_to_cpu(msg->hdr.body_len) == sizeof(struct cfs_resume_req))
		status = resume_step(s, c, msg->body, &len);
	shard_reply_hdr(s, c, &msg->hdr, status, s->out, len);
}

/* Its other connections may still carry requests that it sent before it knew of its losses. */
static void leave_silence(struct cfs_shard *s, struct shard_sess *sess)
{
	struct cfs_list *pos;

	cfs_info("session %" PRIu64 " (%s) has resumed", sess->id, sess->name);
	cfs_list_for_each(pos, &sess->conns) {
		struct shard_conn *c = cfs_list_entry(pos, struct shard_conn, sess_link);

		c->outdated |= sess->silence.lost_locks && c != sess->cb;
	}
	sess->silence.resuming = NULL;
	sess->deadline_ns = s->now_ns + s->lease_ns;
	sess->leases_known = true;
	silence_was_absent(s, sess);
	revoke_report_rest(s, sess);
}

static void standing_applied(struct cfs_shard *s, struct shard_sess *sess)
{
	const enum cfs_standing before = sess->silence.standing;

	sess->silence.standing = sess->silence.next;
	if (before == CFS_STANDING_SILENT)
		leave_silence(s, sess);
	if (sess->silence.standing != CFS_STANDING_SILENT)
		return;
	cfs_warn("session %" PRIu64 " (%s) is silent", sess->id, sess->name);
	enter_silence(s, sess, 0);
	abort_requests(s, sess);
	revoke_schedule(s, sess);
	sess_end_grace_if_complete(s);
}

void silence_applied(struct cfs_shard *s, const struct shard_op *op)
{
	struct shard_sess *sess = sess_find(s, op->subject_session);
	struct cfs_lock_revocation revocation;

	if (!sess)
		return;
	if (op->opcode == CFS_LOG_STANDING) {
		standing_applied(s, sess);
		return;
	}
	memcpy(&revocation, op->body, sizeof(revocation));
	sess->silence.n_revoking--;
	lock_recheck(s, cfs_le64_to_cpu(revocation.ino));
}
