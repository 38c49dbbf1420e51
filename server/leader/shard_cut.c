// SPDX-License-Identifier: MIT
/*
 * shard_cut.c - makes a snapshot a state that existed (docs/internals/volumes.md, "Cuts").
 *
 * Dirty data needs an exclusive lease, and an intent a delegation. While neither exists below a
 * directory, the log has every change there. So once the barrier has flushed the bulk, and the
 * request has its keys, a pause withholds exclusive leases and recalls the remaining ones. It ends
 * when the record has its place in the log, since whatever is written later follows that.
 *
 * A pause that lasts too long expires. The barrier then waits for the slow client while the others
 * continue, and tries again with twice the time.
 */
#include "server/leader/shard_barrier.h"

#include <inttypes.h>

void cut_resume(struct shard_barrier *b)
{
	struct cfs_shard *s = b->shard;

	if (b->kind != CFS_BARRIER_CUT || !b->closed)
		return;
	b->closed = false;
	cfs_timer_cancel(s->p.clock, &b->expiry);
	while (!cfs_list_empty(&s->paused)) /* those of other cuts come back */
		op_wake(s, cfs_list_first(&s->paused, struct shard_op, wait_link));
}

static void expire(struct cfs_timer *timer)
{
	struct shard_barrier *b = cfs_container_of(timer, struct shard_barrier, expiry);
	struct cfs_shard *s = b->shard;
	struct shard_op *op = b->op;

	s->now_ns = cfs_clock_boot_ns(s->p.clock);
	cut_resume(b);
	if (++b->pauses < SHARD_PAUSES_MAX) {
		keys_release(s, op);
		op->restarts = true;
		op->answered = false;
		b->laps = 0;
	} else { /* it still has all that was written before the request */
		break_drop_op(s, op);
		barrier_enter(b, PASS_DONE);
		op->unstored = op->answered = true;
		op_wake(s, op);
	}
	shard_run(s);
}

static void pause_writers(struct shard_barrier *b)
{
	struct cfs_shard *s = b->shard;

	b->closed = true;
	b->expiry.fn = expire;
	cfs_timer_set(s->p.clock, &b->expiry,
		      s->now_ns + ((SHARD_PAUSE_MS * CFS_NSEC_PER_MSEC) << b->pauses));
	barrier_next_lap(b);
}

bool cut_pass(struct cfs_shard *s, struct shard_op *op)
{
	struct shard_barrier *b = op->barrier;

	if (!b || b->kind != CFS_BARRIER_CUT || !b->top)
		return false;
	if (b->pass == PASS_READY)
		pause_writers(b);
	if (b->closed && barrier_advance(b, true))
		return true;
	cut_resume(b);
	op->unstored |= barrier_misses_session(b) || barrier_follows_eviction(b);
	if (!op->unstored)
		return false;
	cfs_warn("inode %" PRIu64 ": its snapshot may lack writes of a stalled client", b->top);
	if (batch_level(s) < CFS_LEVEL_3 || !op_add_holder(op, 0)) /* CFS_SNAP_INCOMPLETE */
		return false;
	op_abort(s, op, CFS_E_GRACE);
	return true;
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
bool cut_delay_open(struct cfs_shard *s, struct shard_op *op)
{
	if (!is_paused(s, op->ino))
		return false;
	inoq_leave(&s->openqs, op);
	open_kick(s, op->ino);
	op->recalled = op->recalled_own = false;
	op->state = OP_PAUSED;
	cfs_list_add_tail(&s->paused, &op->wait_link);
	return true;
}
