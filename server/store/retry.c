// SPDX-License-Identifier: MIT
/*
 * retry.c - returns segments to use after device errors. State: st->retry, CFS_SF_RETRY.
 *
 * A *spoilt* segment is empty, but its header is unknown: it is free again once a FREE header has
 * been written. A sealed segment that the cleaner could not read, verify or free is offered to it
 * again. Both wait for the next round. The pause between rounds doubles while any segment keeps
 * failing.
 */
#include "server/store/store_i.h"

#include "base/backoff.h"

#include <errno.h>
#include <stdlib.h>

#define PAUSE_MIN_NS CFS_NSEC_PER_SEC
#define PAUSE_MAX_NS (64 * CFS_NSEC_PER_SEC)
/* This many failed headers end a round, or all attempts to open a segment for PAUSE_MIN_NS. */
#define FAILURES_MAX 8u

static void continue_round(struct cfs_store *st);

void cfs_retry_schedule(struct cfs_store *st)
{
	struct cfs_retry *r = &st->retry;

	if (st->started && !st->stopping && !st->failed && !r->busy && !cfs_timer_armed(&r->timer))
		cfs_timer_set(st->clock, &r->timer, cfs_clock_boot_ns(st->clock) + r->pause_ns);
}

static void header_written(struct cfs_seg_io *io, int err)
{
	struct cfs_store *st = io->st;

	if (err || io->copy) {
		st->retry.round_failures++;
	} else {
		st->n_spoilt--;
		cfs_seg_release(st, io->seg);
		cfs_store_kick(st);
	}
	continue_round(st);
}

static void continue_round(struct cfs_store *st)
{
	const struct cfs_bitset *set = &st->sets[CFS_SET_RETRY];
	struct cfs_retry *r = &st->retry;

	while (r->left && set->count && r->round_failures < FAILURES_MAX && !st->stopping &&
	       !st->failed) {
		const uint32_t seg = cfs_bitset_next(set, r->next);

		r->left--;
		r->next = seg + 1;
		if (st->segs[seg].state != CFS_SS_SEALED) {
			cfs_seg_hdr_write(st, &r->hdr, seg, CFS_SEG_FREE, header_written);
			return;
		}
		cfs_seg_set_flag(st, seg, CFS_SF_RETRY, false);
		cfs_clean_kick(st);
	}
	r->busy = false;
	r->pause_ns = cfs_backoff_next(r->pause_ns, PAUSE_MIN_NS, PAUSE_MAX_NS);
	cfs_retry_schedule(st);
}

static void begin_round(struct cfs_timer *timer)
{
	struct cfs_store *st = cfs_container_of(timer, struct cfs_store, retry.timer);
	struct cfs_retry *r = &st->retry;

	r->left = st->sets[CFS_SET_RETRY].count;
	r->round_failures = 0;
	r->busy = r->left && !st->dev->stat.gone;
	if (r->busy)
		continue_round(st);
	else
		r->pause_ns = PAUSE_MIN_NS;
}

int cfs_retry_init(struct cfs_store *st)
{
	struct cfs_retry *r = &st->retry;

	r->timer.fn = begin_round;
	r->pause_ns = PAUSE_MIN_NS;
	r->hdr.buf = cfs_aligned_alloc((size_t)CFS_DISK_SEG_HDR_BLOCKS * BLK);
	return r->hdr.buf ? 0 : -ENOMEM;
}

void cfs_retry_exit(struct cfs_store *st)
{
	if (cfs_timer_armed(&st->retry.timer))
		cfs_timer_cancel(st->clock, &st->retry.timer);
	free(st->retry.hdr.buf);
}

void cfs_retry_later(struct cfs_store *st, uint32_t seg)
{
	struct cfs_seg *s = &st->segs[seg];

	if (s->state != CFS_SS_SEALED) {
		s->state = CFS_SS_BAD;
		st->n_spoilt++;
	}
	cfs_seg_set_flag(st, seg, CFS_SF_RETRY, true);
	cfs_retry_schedule(st);
}

void cfs_retry_note_opening(struct cfs_store *st, int err)
{
	struct cfs_retry *r = &st->retry;

	r->open_failures = err && err != -ENOSPC ? r->open_failures + 1 : 0;
	r->opened_ns = cfs_clock_boot_ns(st->clock);
}

bool cfs_retry_refuses_opening(const struct cfs_store *st, enum cfs_alloc who)
{
	const struct cfs_retry *r = &st->retry;

	if (!r->open_failures || cfs_clock_boot_ns(st->clock) >= r->opened_ns + PAUSE_MIN_NS)
		return false;
	return r->open_failures >= FAILURES_MAX || !cfs_seg_available(st, who);
}
