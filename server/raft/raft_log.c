/* SPDX-License-Identifier: MIT */
/*
 * raft_log.c - the step machine around raft_step(): step, commit, leadership, reads. See
 * raft_log.h.
 */
#include "server/raft/raft_log_i.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limit.h"
#include "base/log.h"
#include "base/manager.h"
#include "base/test_assert.h"

CFS_LIMIT(PROPOSALS_MAX, CFS_RAFT_PROPOSALS_MAX, 2);
#define APPLY_RETRY_NS	(200 * CFS_NSEC_PER_MSEC)
#define APPLY_WARN_NS	(10 * CFS_NSEC_PER_SEC)
/* A backlog is applied in slices, between which the thread does its other work. */
#define SLICE_NS	(20 * CFS_NSEC_PER_MSEC)
CFS_LIMIT(SLICE_ENTRIES, 256u, 1);
#define SLICE_PAUSE_NS	(CFS_NSEC_PER_MSEC / 10)
#define FIRST_PROGRESS_NS CFS_NSEC_PER_SEC
#define PROGRESS_NS	(5 * CFS_NSEC_PER_SEC)

/* ---- failing --------------------------------------------------------------------------------- */

static void end_reads(struct cfs_list *from, int err)
{
	struct cfs_list batch = CFS_LIST_INIT(batch);

	/* a callback may queue new ones */
	while (!cfs_list_empty(from)) {
		struct cfs_list *first = from->next;

		cfs_list_del(first);
		cfs_list_add_tail(&batch, first);
	}
	while (!cfs_list_empty(&batch)) {
		struct cfs_raft_read *r = cfs_list_first(&batch, struct cfs_raft_read, link);

		cfs_list_del(&r->link);
		r->done(r, err);
	}
}

void cfs_raft_fail(struct cfs_raft_log *l, int err, const char *why)
{
	if (cfs_raft_dead(l))
		return;
	l->failed = true;
	cfs_timer_cancel(l->clock, &l->timer);
	cfs_timer_cancel(l->clock, &l->retry);
	cfs_timer_cancel(l->clock, &l->apply_retry);
	cfs_timer_cancel(l->clock, &l->next_slice);
	end_reads(&l->reads, -ENOTCONN);
	end_reads(&l->reads_next, -ENOTCONN);
	l->user->failed(l->arg, err, why);
}

void cfs_raft_log_stop(struct cfs_raft_log *l)
{
	if (l->stopped)
		return;
	l->stopped = true;
	cfs_timer_cancel(l->clock, &l->timer);
	cfs_timer_cancel(l->clock, &l->retry);
	cfs_timer_cancel(l->clock, &l->apply_retry);
	cfs_timer_cancel(l->clock, &l->next_slice);
	end_reads(&l->reads, -ENOTCONN);
	end_reads(&l->reads_next, -ENOTCONN);
}

bool cfs_raft_log_busy(const struct cfs_raft_log *l)
{
	return l->writing;
}

void cfs_raft_log_abandon(struct cfs_raft_log *l)
{
	CFS_ASSERT(cfs_raft_dead(l));
	l->writing = false;
}

/* ---- the step -------------------------------------------------------------------------------- */

static void arm_timer(struct cfs_raft_log *l)
{
	uint64_t at = raft_timeout(&l->raft) * CFS_NSEC_PER_MSEC;
	uint64_t soonest = cfs_clock_boot_ns(l->clock) + CFS_NSEC_PER_MSEC;

	if (at < soonest)	/* never a loop without a pause */
		at = soonest;
	if (!cfs_timer_armed(&l->timer) || l->timer.deadline_ns != at)
		cfs_timer_set(l->clock, &l->timer, at);
}

static void not_leading(struct cfs_raft_log *l)
{
	bool told = l->announced;

	l->leader = l->announced = false;
	l->led_ns = cfs_clock_boot_ns(l->clock);
	l->barrier = 0;
	end_reads(&l->reads, -ENOTCONN);
	end_reads(&l->reads_next, -ENOTCONN);
	if (told)
		l->user->leader(l->arg, false, l->lead_term);
}

static uint64_t find_prior_term(const struct cfs_raft_log *l)
{
	const struct cfs_elog_entry *e;

	for (uint64_t index = l->lead_index; (e = cfs_elog_get(&l->elog, index)); index--)
		if (e->term < l->lead_term)
			return e->term;
	return l->snap_term;
}

uint64_t cfs_raft_log_prior_term(const struct cfs_raft_log *l)
{
	return l->prior_term;
}

static void look_at_state(struct cfs_raft_log *l)
{
	bool leads = raft_state(&l->raft) == RAFT_LEADER;

	if (l->leader && (!leads || raft_current_term(&l->raft) != l->lead_term))
		not_leading(l);
	if (leads && !l->leader) {
		l->leader = true;
		l->lead_term = raft_current_term(&l->raft);
		/*
		 * what was in the log at the election, and the barrier that libraft may have added
		 */
		l->lead_index = cfs_elog_last(&l->elog);
		l->prior_term = find_prior_term(l);
		l->n_contacts = 0;
		l->resign_until_ns = 0;
	}
}

static void maybe_announce(struct cfs_raft_log *l)
{
	if (!l->leader || l->announced || l->committed < l->lead_index || cfs_raft_dead(l))
		return;
	l->announced = true;
	l->user->leader(l->arg, true, l->lead_term);
}

int cfs_raft_commit_change(struct cfs_raft_log *l, uint64_t index, const struct cfs_elog_entry *e)
{
	struct raft_event ev = { .type = RAFT_CONFIGURATION };
	struct raft_buffer buf = { .base = e->buf->data, .len = e->buf->len };

	if (raft_configuration_decode(&buf, &ev.configuration.conf))
		return -EBADMSG;
	ev.configuration.index = index;
	return cfs_raft_step(l, &ev);
}

static int commit_one(struct cfs_raft_log *l, uint64_t index)
{
	struct cfs_elog_entry *e = cfs_elog_get(&l->elog, index);
	struct cfs_ebuf *buf;
	int rc = 0;

	CFS_ASSERT(e && e->buf);
	CFS_TEST_ASSERT(index <= raft_commit_index(&l->raft) && index <= l->applied + 1);
	if (e->type == RAFT_CHANGE) {
		rc = cfs_raft_commit_change(l, index, e);
	} else if (e->type == RAFT_COMMAND && index > l->applied) {
		buf = cfs_ebuf_get(e->buf);	/* apply may propose, and so move the ring */
		rc = l->user->apply(l->arg, index, buf->data, buf->len);
		cfs_ebuf_put(buf);
	}
	if (rc)
		return rc;
	e = cfs_elog_get(&l->elog, index);
	if (e && e->type == RAFT_COMMAND && index > l->command)
		l->command = index;
	if (index > l->applied)
		l->applied = index;
	l->committed = index;
	/*
	 * nobody else will ask for it; entry 1 and its kind are what libraft wants to see at a
	 * restart
	 */
	if (e && e->type == RAFT_COMMAND && cfs_raft_alone(l) && !l->keep) {
		cfs_elog_release(&l->elog, index);
		l->released = index;
	}
	return 0;
}

/* is there a committed entry, or a checkpoint, of the term that nobody had been in, or of a later one? */
static void maybe_rejoined(struct cfs_raft_log *l)
{
	struct cfs_elog_entry *e = cfs_elog_get(&l->elog, l->committed);
	uint64_t term = e ? e->term : l->committed == l->snap_index ? l->snap_term : 0;

	if (!l->rejoin_term || l->installing || term < l->rejoin_term || cfs_raft_dead(l))
		return;
	l->rejoin_term = 0;
	if (cfs_raft_save_vote(l, l->term, l->vote)) {
		cfs_raft_fail(l, -EIO, "cannot write term and vote to the journal");
		return;
	}
	cfs_info("shard %" PRIu32 ": this server is a full member again", l->group);
}

static void commit(struct cfs_raft_log *l);

static void on_apply_retry(struct cfs_timer *t)
{
	commit(cfs_container_of(t, struct cfs_raft_log, apply_retry));
}

/* the file system that the state lies on is full: nothing is lost, for the log has it all; replies wait */
static void wait_to_apply(struct cfs_raft_log *l)
{
	uint64_t now = cfs_clock_boot_ns(l->clock);

	if (!l->apply_logged_ns || now - l->apply_logged_ns > APPLY_WARN_NS) {
		cfs_warn("shard %" PRIu32 ": the file system of the state directory is full: requests wait for room", l->group);
		l->apply_logged_ns = now;
	}
	l->apply_retry.fn = on_apply_retry;
	cfs_timer_set(l->clock, &l->apply_retry, now + APPLY_RETRY_NS);
}

static void on_next_slice(struct cfs_timer *t)
{
	commit(cfs_container_of(t, struct cfs_raft_log, next_slice));
}

static void show_progress(struct cfs_raft_log *l, uint64_t now_ns)
{
	char status[128];

	if (!l->progress_due_ns)
		l->progress_due_ns = now_ns + FIRST_PROGRESS_NS;
	if (now_ns < l->progress_due_ns)
		return;
	l->progress_due_ns = now_ns + PROGRESS_NS;
	l->progress_shown = true;
	snprintf(status, sizeof(status),
		 "STATUS=shard %" PRIu32 " applies its log: at entry %" PRIu64 " of %" PRIu64,
		 l->group, l->committed, (uint64_t)raft_commit_index(&l->raft));
	cfs_info("%s", status + strlen("STATUS="));
	cfs_manager_notify(status);
	if (l->starting)
		cfs_manager_extend_timeout();
}

static void end_progress(struct cfs_raft_log *l)
{
	if (l->progress_shown) {
		cfs_info("shard %" PRIu32 " has applied its log up to entry %" PRIu64, l->group,
			 l->committed);
		cfs_manager_notify("STATUS=");
	}
	l->progress_due_ns = 0;
	l->progress_shown = false;
}

static bool has_backlog(struct cfs_raft_log *l)
{
	return !cfs_raft_dead(l) && !l->installing && l->committed < raft_commit_index(&l->raft);
}

static void apply_slice(struct cfs_raft_log *l)
{
	const uint64_t end_ns = cfs_clock_boot_ns(l->clock) + SLICE_NS;

	for (unsigned count = 0; has_backlog(l); count++) {
		int rc;

		if (count == SLICE_ENTRIES || (count && cfs_clock_boot_ns(l->clock) >= end_ns))
			break;
		rc = commit_one(l, l->committed + 1);
		if (rc == -ENOSPC) {
			wait_to_apply(l);
			break;
		}
		if (rc) {
			char why[96];

			snprintf(why, sizeof(why), "cannot apply log entry %" PRIu64 ": %s",
				 l->committed + 1, strerror(rc < 0 ? -rc : rc));
			cfs_raft_fail(l, rc, why);
			break;
		}
		maybe_announce(l);
		if (l->barrier && l->committed >= l->barrier) {
			l->barrier = 0;
			end_reads(&l->reads, 0);
		}
	}
}

/* go through what libraft knows to be committed; calls from inside only note that there is more */
static void commit(struct cfs_raft_log *l)
{
	bool more;

	if (l->committing || cfs_timer_armed(&l->apply_retry) || cfs_timer_armed(&l->next_slice))
		return;
	l->committing = true;
	/* An only voter applies its whole log as it starts, so that it is ready when it says so. */
	do {
		if (has_backlog(l))
			apply_slice(l);
		more = has_backlog(l) && !cfs_timer_armed(&l->apply_retry);
		if (more)
			show_progress(l, cfs_clock_boot_ns(l->clock));
	} while (more && l->starting);
	if (more) {
		l->next_slice.fn = on_next_slice;
		cfs_timer_set(l->clock, &l->next_slice,
			      cfs_clock_boot_ns(l->clock) + SLICE_PAUSE_NS);
	} else {
		end_progress(l);
	}
	l->committing = false;
	maybe_announce(l);
	maybe_rejoined(l);
}

static int next_barrier(struct cfs_raft_log *l);

/* The snapshot and the entries in memory leave no gap, and cover the state. */
static bool log_covers_state(const struct cfs_raft_log *l)
{
	return l->elog.first <= l->snap_index + 1 && l->snap_index <= l->committed &&
	       l->committed <= l->applied && l->command <= l->applied &&
	       l->applied <= cfs_elog_last(&l->elog);
}

/*
 * Feed one event to libraft and do what it says. Term and vote become durable first, whatever else
 * happens: nothing may be sent that speaks of a vote we could forget. 0; -EBADMSG: the event was
 * refused as malformed; else the replica has failed, or -ENOTCONN, -ENOMEM of a submit.
 */
int cfs_raft_step(struct cfs_raft_log *l, struct raft_event *ev)
{
	struct raft_update up;
	int rv, rc = 0;

	if (cfs_raft_dead(l))
		return -ENOTCONN;
	memset(&up, 0, sizeof(up));
	ev->time = cfs_clock_boot_ns(l->clock) / CFS_NSEC_PER_MSEC;
	ev->capacity = cfs_raft_capacity(l);
	rv = raft_step(&l->raft, ev, &up);
	if (raft_current_term(&l->raft) != l->term || raft_voted_for(&l->raft) != l->vote) {
		l->term = raft_current_term(&l->raft);
		l->vote = raft_voted_for(&l->raft);
		rc = cfs_raft_save_vote(l, l->term, l->vote);
		if (rc) {
			cfs_raft_fail(l, rc, "cannot write term and vote to the journal");
			return rc;
		}
	}
	if (rv) {
		look_at_state(l);
		arm_timer(l);
		return rv == RAFT_NOTLEADER ? -ENOTCONN : rv == RAFT_NOMEM ? -ENOMEM : -EBADMSG;
	}
	if (up.flags & (RAFT_UPDATE_ENTRIES)) {
		rc = cfs_raft_queue_entries(l, up.entries.index, up.entries.batch, up.entries.n);
		if (rc) {
			cfs_raft_fail(l, rc, "out of memory for log entries");
			return rc;
		}
	}
	look_at_state(l);
	if (up.flags & (RAFT_UPDATE_SNAPSHOT))
		cfs_raft_install_begin(l, &up.snapshot.metadata, &up.snapshot.chunk);
	if (up.flags & (RAFT_UPDATE_MESSAGES))
		cfs_raft_send(l, up.messages.batch, up.messages.n);
	arm_timer(l);
	CFS_TEST_ASSERT(l->installing || log_covers_state(l));
	CFS_TEST_ASSERT(l->installing || l->raft.last_stored <= cfs_elog_last(&l->elog));
	commit(l);
	/* A successor behind a slow link would never catch up with a stream of barriers. */
	if (!cfs_list_empty(&l->reads_next) && !l->barrier && !cfs_raft_resign_if_due(l) &&
	    !cfs_raft_dead(l) && l->announced && !raft_transferee(&l->raft))
		next_barrier(l);
	if (!cfs_raft_dead(l))
		cfs_raft_maybe_checkpoint(l);
	cfs_raft_resign_if_due(l);
	return 0;
}

/* ---- proposing and reading ------------------------------------------------------------------- */

int cfs_raft_submit(struct cfs_raft_log *l, enum raft_entry_type type, const void *data, size_t len)
{
	struct raft_event ev = { .type = RAFT_SUBMIT };
	struct raft_entry entry = { .type = type, .term = raft_current_term(&l->raft) };
	int rc;

	CFS_ASSERT(!l->submitting);
	l->submitting = cfs_ebuf_new(data, len);
	if (!l->submitting)
		return -ENOMEM;
	entry.buf.base = l->submitting->data;
	entry.buf.len = len;
	entry.batch = l->submitting;
	ev.submit.entries = &entry;
	ev.submit.n = 1;
	rc = cfs_raft_step(l, &ev);
	cfs_ebuf_put(l->submitting);	/* NULL when it was taken into the log */
	l->submitting = NULL;
	return rc;
}

int cfs_raft_log_propose(struct cfs_raft_log *l, const void *entry, size_t len, uint64_t *ret_index)
{
	uint64_t index = cfs_elog_last(&l->elog) + 1;
	int rc;

	if (cfs_raft_dead(l) || !l->announced)
		return -ENOTCONN;
	if (len == 0 || len > CFS_LOG_ENTRY_MAX)
		return -EMSGSIZE;
	if (raft_transferee(&l->raft) || cfs_elog_last(&l->elog) - l->committed >= PROPOSALS_MAX ||
	    cfs_raft_resign_if_due(l))
		return -EBUSY;
	rc = cfs_raft_submit(l, RAFT_COMMAND, entry, len);
	if (rc)
		return rc;
	l->n_proposals++;
	if (ret_index)
		*ret_index = index;
	return 0;
}

static int ops_propose(void *log, const void *entry, size_t len)
{
	return cfs_raft_log_propose(log, entry, len, NULL);
}

const struct cfs_log_ops cfs_raft_log_ops = {
	.name = "raft",
	.version = CFS_LOG_OPS_VERSION,
	.propose = ops_propose,
};

/*
 * confirm the leadership for all who wait: only a barrier that is appended after they came will do
 */
static int next_barrier(struct cfs_raft_log *l)
{
	static const uint64_t zero;
	int rc;

	while (!cfs_list_empty(&l->reads_next)) {
		struct cfs_list *first = l->reads_next.next;

		cfs_list_del(first);
		cfs_list_add_tail(&l->reads, first);
	}
	l->barrier = cfs_elog_last(&l->elog) + 1;
	rc = cfs_raft_submit(l, RAFT_BARRIER, &zero, sizeof(zero));
	if (rc) {
		l->barrier = 0;
		end_reads(&l->reads, -ENOTCONN);
	}
	return rc;
}

bool cfs_raft_log_lease(struct cfs_raft_log *l)
{
	return !cfs_raft_dead(l) && l->announced && cfs_raft_lease_valid(l);
}

bool cfs_raft_log_read(struct cfs_raft_log *l, struct cfs_raft_read *r)
{
	CFS_TEST_ASSERT(!l->announced || (l->leader && l->applied >= l->lead_index));
	if (cfs_raft_log_lease(l))
		return true;
	cfs_list_add_tail(&l->reads_next, &r->link);
	if (cfs_raft_dead(l) || !l->announced) {
		cfs_list_del(&r->link);
		r->done(r, -ENOTCONN);
	} else if (!l->barrier && !l->submitting && !raft_transferee(&l->raft) &&
		   !cfs_raft_resign_if_due(l)) {
		next_barrier(l);
	}
	return false;
}

void cfs_raft_log_read_cancel(struct cfs_raft_read *r)
{
	cfs_list_del(&r->link);
}

/* ---- statistics ------------------------------------------------------------------------------ */

void cfs_raft_log_stat(const struct cfs_raft_log *l, struct cfs_raft_stat *ret)
{
	struct raft *r = (struct raft *)(uintptr_t)&l->raft;
	const char *addr = NULL;
	raft_id leader = 0;

	memset(ret, 0, sizeof(*ret));
	ret->id = r->id;
	ret->term = l->term;
	ret->last = cfs_elog_last(&l->elog);
	ret->last_term = cfs_raft_last_term(l);
	ret->snapshot = l->snap_index;
	ret->applied = l->applied;
	ret->log_bytes = l->log_bytes;
	ret->proposals = l->n_proposals;
	ret->writes = l->n_writes;
	ret->checkpoints = l->n_checkpoints;
	ret->journal_full = l->n_full;
	ret->used = l->used || l->snap_index;
	ret->role = "stopped";
	if (!l->started || cfs_raft_dead(l))
		return;
	ret->role = raft_state_name(raft_state(r));
	ret->commit = raft_commit_index(r);
	ret->members = r->configuration.n;
	ret->rejoining = l->rejoin_term != 0;
	raft_leader(r, &leader, &addr);
	ret->leader = leader;
	if (addr)
		snprintf(ret->leader_addr, sizeof(ret->leader_addr), "%s", addr);
}
