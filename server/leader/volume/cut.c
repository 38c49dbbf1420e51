// SPDX-License-Identifier: MIT
/*
 * cut.c - makes a snapshot a state that existed (docs/internals/volumes.md, "Cuts").
 *
 * Dirty data needs an exclusive lease, and an intent a delegation. While neither exists below a
 * directory, the log has every change there. So once the barrier has flushed the bulk, and the
 * request has its keys, a pause withholds exclusive leases and recalls the remaining ones. It ends
 * when the record has its place in the log, since whatever is written later follows that.
 *
 * A pause that lasts too long expires. The barrier then waits for the slow client while the others
 * continue, and tries again with twice the time.
 */
#include "server/leader/volume/junction.h"

#include <inttypes.h>

void cut_resume(struct shard_barrier *b)
{
	struct cfs_shard *s = b->shard;

	if (b->kind != CFS_BARRIER_CUT || !b->closed)
		return;
	b->closed = false;
	while (!cfs_list_empty(&s->paused)) /* those of other cuts come back */
		request_wake(s, cfs_list_first(&s->paused, struct shard_op, wait_link));
}

static void expire(struct shard_barrier *b)
{
	struct cfs_shard *s = b->shard;
	struct shard_op *op = b->op;

	cut_resume(b);
	if (++b->pauses < SHARD_PAUSES_MAX) {
		keys_release(s, op);
		b->lost_keys = true;
		b->laps = 0;
	} else { /* it still has all that was written before the request */
		break_drop_op(s, op);
		barrier_enter(b, PASS_DONE);
		op->unstored = true;
		request_wake(s, op);
	}
}

/* One timer serves all pauses. It stays set when a pause ends in time. */
static void watch_pause(const struct shard_barrier *b)
{
	struct cfs_shard *s = b->shard;

	if (cfs_timer_armed(&s->pause_timer) && s->pause_due_ns <= b->expiry_ns)
		return;
	s->pause_due_ns = b->expiry_ns;
	cfs_timer_set(s->p.clock, &s->pause_timer, b->expiry_ns);
}

void cut_expire(struct cfs_shard *s)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->barriers) {
		struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if (b->kind != CFS_BARRIER_CUT || !b->closed)
			continue;
		if (s->now_ns >= b->expiry_ns)
			expire(b);
		else
			watch_pause(b);
	}
}

static void pause_writers(struct shard_barrier *b)
{
	b->closed = true;
	b->expiry_ns = b->shard->now_ns + ((SHARD_PAUSE_MS * CFS_NSEC_PER_MSEC) << b->pauses);
	watch_pause(b);
	barrier_next_lap(b);
}

enum verdict cut_pass(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_barrier *b = op->barrier;
	enum verdict verdict;

	if (!b || b->kind != CFS_BARRIER_CUT || !b->top)
		return VERDICT_NEXT;
	if (b->lost_keys) {
		b->lost_keys = false;
		return VERDICT_RESTART;
	}
	if (b->pass == PASS_READY)
		pause_writers(b);
	verdict = b->closed ? barrier_advance(b) : VERDICT_NEXT;
	if (verdict)
		return verdict;
	cut_resume(b);
	op->unstored |= barrier_missed_session(s, b->top) || barrier_follows_eviction(b);
	if (!op->unstored)
		return VERDICT_NEXT;
	cfs_warn("inode %" PRIu64 ": its snapshot may lack writes of a stalled client", b->top);
	if (!request_add_holder(op, 0)) /* CFS_SNAP_INCOMPLETE */
		return VERDICT_NEXT;
	return VERDICT_RETRY;
}

static bool is_paused(struct cfs_shard *s, uint64_t ino)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, &s->barriers) {
		const struct shard_barrier *b = cfs_list_entry(pos, struct shard_barrier, link);

		if (b->kind == CFS_BARRIER_CUT && b->closed && barrier_includes(b, ino))
			return true;
	}
	return false;
}

/* Readers must not queue behind it, so it gives up its turn, and recalls their attributes anew. */
enum verdict cut_delay_open(struct cfs_shard *s, struct shard_op *op)
{
	if (!is_paused(s, op->ino))
		return VERDICT_NEXT;
	inoq_leave(&s->openqs, op);
	open_kick(s, op->ino);
	op->open.recalled = op->open.recalled_own = false;
	return request_park(s, op, WAIT_PAUSE, &s->paused);
}
