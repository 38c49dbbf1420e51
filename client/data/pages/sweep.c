// SPDX-License-Identifier: MIT
/*
 * sweep.c - a recall drops the kernel's pages while requests go on.
 *
 * A drop waits for the lock of each page, and a READ or WRITE holds that lock until it is answered.
 * A request that waited for the recall would therefore deadlock. So one that still has its lease is
 * served after a short wait, and the recall's next round drops those pages again. Busy readers would
 * make that endless, so in later rounds new READs wait, and the drops go around their pages.
 */
#include "client/data/pages/pages.h"

#include <unistd.h>

#define BLOCKED_WAIT_MS 1000u /* for pages beside those of a blocked write */
#define ROUNDS_MAX 32u /* around blocked writes */
#define STALLS_MAX 2u /* such rounds in a row without progress */
#define ARRIVAL_US 200u /* from a drop to the READ that it causes */
#define ARRIVAL_DOUBLINGS 7u /* one in every other round */
#define SERVE_AFTER_MS 2u
#define SERVE_DOUBLINGS 6u
#define HOLD_ROUND 2u /* from which new READs wait */
#define SAVE_WAIT_MS 10000u
#define SAVE_WAIT_ROUND 2u
#define SERVED_MAX 1024u /* ranges; beyond that, the rest of the file */

/* Announces the drop of [off, end), or with an empty range its end: see cfs_pages_is_swept(). */
static void set_sweep(struct cfs_data *d, uint64_t off, uint64_t end)
{
	d->pages.sweep_seq++;
	d->pages.sweep.off = cfs_align_down(off, d->g->page_bytes);
	d->pages.sweep.end = cfs_pages_end(d, end);
	d->pages.ahead = (struct cfs_drop_window){ 0 };
	cfs_data_wake(d);
}

/* Only a mount sets is_blocked. The library has no mappings. */
static bool may_be_dirty(const struct cfs_data *d)
{
	return d->g->p.is_blocked && cfs_pages_may_be_mapped(d) && !cfs_medium_is_exposed(d);
}

bool cfs_pages_sweep_needs_writes(const struct cfs_data *d)
{
	return d->pages.sweep.off < d->pages.sweep.end && may_be_dirty(d);
}

static bool truncation_stands_aside(const struct cfs_data *d)
{
	return d->pages.truncation_aside && may_be_dirty(d);
}

/* The kernel holds WRITEs back until the truncation ends, which may wait for another such mount. */
static bool truncation_holds_writes(const struct cfs_data *d)
{
	return (cfs_attrs_is_truncating(d) && may_be_dirty(d)) || truncation_stands_aside(d);
}

/* The pages between two waiting READs. */
struct piece {
	struct cfs_range range;
	cfs_data_patience *patience;
	const void *arg;
};

static bool has_waiting_read(const struct cfs_data *d, const struct piece *piece)
{
	struct cfs_range unused;

	return cfs_rangeset_within(cfs_pages_waiting_reads(d), piece->range.off, piece->range.end,
				   &unused);
}

static uint32_t until_read_waits(const struct cfs_data *d, const void *arg)
{
	const struct piece *piece = arg;

	return has_waiting_read(d, piece) ? 0 : piece->patience(d, piece->arg);
}

/* The pages of a waiting READ hold no data yet, so they may stay. False: @patience has ended. */
static bool drop_around_reads(struct cfs_data *d, uint64_t off, uint64_t end,
			      cfs_data_patience *patience, const void *arg)
{
	while (off < end) {
		struct piece piece = { { off, end }, patience, arg };
		struct cfs_range read;

		if (cfs_rangeset_within(cfs_pages_waiting_reads(d), off, end, &read))
			piece.range.end = read.off;
		if (piece.range.end == off)
			off = read.end;
		else if (cfs_pages_drop_wait(d, off, piece.range.end, until_read_waits, &piece))
			off = piece.range.end;
		else if (!has_waiting_read(d, &piece) || !patience(d, arg))
			return false;
	}
	return true;
}

struct recall_wait {
	uint64_t until;
	uint32_t blocked_seq, lost_seq;
};

static uint32_t recall_patience(const struct cfs_data *d, const void *arg)
{
	const struct recall_wait *w = arg;

	if (d->pages.blocked_seq != w->blocked_seq || cfs_lease_losses(d) != w->lost_seq)
		return 0;
	return d->pages.blocked.n || truncation_holds_writes(d) ? cfs_data_ms_until(w->until) :
								  CFS_DATA_FOR_EVER;
}

/* False: a blocked write has got in the way, or the lease was lost. */
static bool inval_wait(struct cfs_data *d, uint64_t off, uint64_t end)
{
	const struct recall_wait w = { cfs_data_now_ms() + BLOCKED_WAIT_MS, d->pages.blocked_seq,
				       cfs_lease_losses(d) };
	bool done;

	set_sweep(d, off, end);
	done = drop_around_reads(d, off, end, recall_patience, &w);
	set_sweep(d, 0, 0);
	return done;
}

static bool inval_around_writes(struct cfs_data *d, uint64_t off, uint64_t end)
{
	const uint32_t losses = cfs_lease_losses(d);
	struct cfs_range gap;

	/* Each drop wakes every blocked write, so the gaps between very many of them stay. */
	if (d->pages.blocked_pages.n > ROUNDS_MAX)
		cfs_rangeset_add(&d->pages.blocked_pages, d->pages.blocked.off,
				 d->pages.blocked.end);
	for (; cfs_rangeset_gap(&d->pages.blocked_pages, off, end, &gap); off = gap.end)
		if (!inval_wait(d, gap.off, gap.end) || cfs_lease_losses(d) != losses)
			return false;
	return true;
}

/* Like inval_wait(), while a write is blocked. Once *@exact is false, all pages of that write stay. */
static bool inval_beside_write(struct cfs_data *d, uint64_t off, uint64_t end, bool *exact)
{
	if (*exact) {
		set_sweep(d, off, end);
		*exact = cfs_pages_drop_beside_write(d, off, end);
		set_sweep(d, 0, 0);
		return *exact;
	}
	return inval_around_writes(d, off, end);
}

void cfs_pages_reset_rounds(struct cfs_data *d)
{
	cfs_rangeset_clear(&d->pages.due);
	cfs_rangeset_clear(&d->pages.served);
	d->pages.recall_round = 0;
}

uint32_t cfs_pages_next_round(struct cfs_data *d)
{
	return ++d->pages.recall_round;
}

/* Busy readers ask for a dropped page again at once. The pause lets the next round cover them. */
bool cfs_pages_take_served(struct cfs_data *d)
{
	const unsigned pause_us = ARRIVAL_US
				  << cfs_min(d->pages.recall_round / 2, ARRIVAL_DOUBLINGS);
	struct cfs_rangeset *served = &d->pages.served;

	if (!served->n)
		return false;
	cfs_rangeset_clear(&d->pages.due);
	cfs_rangeset_move(&d->pages.due, served);
	cfs_data_unlock(d);
	usleep(pause_us);
	cfs_data_lock(d);
	return true;
}

/* Advances @range, which starts empty at 0, through the ranges of this round. */
static bool next_due(const struct cfs_data *d, struct cfs_range *range)
{
	if (d->pages.due.n)
		return cfs_rangeset_next(&d->pages.due, range->end, range);
	*range = (struct cfs_range){ range->end, UINT64_MAX };
	return !range->off;
}

/*
 * A write without the exclusive lease holds page locks and waits for the leader, perhaps for this
 * very recall. Its locked pages are *suspect*, and are dropped once it has been answered.
 */
static bool sweep_beside_write(struct cfs_data *d, struct cfs_range range, bool *exact)
{
	d->pages.suspect = true;
	if (d->pages.mapping_blocked || !*exact)
		cfs_pages_outlive(d);
	return inval_beside_write(d, range.off, range.end, exact);
}

static bool sweep_range(struct cfs_data *d, struct cfs_range range, bool *exact)
{
	cfs_lease_step(d, *exact && d->pages.blocked.n ? CFS_LE_HOLD : CFS_LE_DROP);
	return d->pages.blocked.n ? sweep_beside_write(d, range, exact) :
				    inval_wait(d, range.off, range.end);
}

enum round_end {
	SWEPT,
	PARKING, /* the drop is getting past dirty pages */
	INTERRUPTED,
	STALLED, /* the kernel holds a WRITE back until the waiting requests are answered */
};

static enum round_end sweep_round(struct cfs_data *d, bool *exact)
{
	const uint32_t parked_seq = d->pages.parked_seq, blocked_seq = d->pages.blocked_seq;
	const uint32_t losses = cfs_lease_losses(d);
	const bool skips_writes = !*exact && cfs_pages_mapping_waits(d);
	bool done = true;

	for (struct cfs_range range = { 0 }; done && next_due(d, &range);)
		done = sweep_range(d, range, exact) && cfs_lease_losses(d) == losses;
	if (done)
		return SWEPT;
	if (d->pages.parked_seq != parked_seq)
		return PARKING;
	if (!(skips_writes || truncation_holds_writes(d)) || d->pages.blocked_seq != blocked_seq ||
	    cfs_content_has_readers(d))
		return INTERRUPTED;
	return d->g->p.is_blocked(d->pages.drop_tid) ? STALLED : INTERRUPTED;
}

/* True if the writes that made pages suspect have stopped waiting. The caller then drops all. */
static bool take_suspects(struct cfs_data *d)
{
	const bool unblocked = d->pages.suspect && !d->pages.blocked.n;

	d->pages.suspect &= !unblocked;
	return unblocked;
}

enum cfs_sweep cfs_pages_sweep_shared(struct cfs_data *d, bool may_decline)
{
	const uint32_t losses = cfs_lease_losses(d);
	unsigned stalls = 0;

	cfs_rangeset_clear(&d->pages.due);
	for (bool exact = true;;) {
		const enum round_end result = sweep_round(d, &exact);
		const bool done = result == SWEPT;
		const bool last = result != PARKING && d->pages.recall_round >= ROUNDS_MAX;

		stalls = result == STALLED ? stalls + 1 : 0;
		while (cfs_content_has_readers(d) && cfs_lease_losses(d) == losses)
			cfs_data_sleep(d);
		if (cfs_lease_losses(d) != losses)
			return CFS_SWEEP_LOST;
		if (may_decline && (cfs_pages_mapping_waits(d) || result == STALLED))
			return CFS_SWEEP_DECLINED;
		if (!done && (last || stalls == STALLS_MAX)) {
			cfs_warn("inode %" PRIu64
				 ": pages that are being written are in the way of a recall",
				 d->ino);
			d->pages.suspect = true;
			cfs_pages_outlive(d);
			break;
		}
		if (done && !last && take_suspects(d))
			cfs_rangeset_clear(&d->pages.due);
		else if (done && !cfs_pages_take_served(d))
			break;
		d->pages.recall_round += result != PARKING;
	}
	if (take_suspects(d))
		cfs_pages_drop_later(d, 0, UINT64_MAX);
	d->pages.inherited &= cfs_lease_mode(d) != CFS_LEASE_NONE;
	return CFS_SWEEP_DONE;
}

static bool is_exclusive(const struct cfs_data *d)
{
	return cfs_lease_mode(d) == CFS_LEASE_EXCL;
}

/* Once the lease is lost, requests wait for the end of the recall with their pages locked. */
static uint32_t until_hindered(const struct cfs_data *d, const void *)
{
	const bool hindered = !is_exclusive(d) || d->pages.aside || truncation_stands_aside(d);

	return hindered ? 0 : CFS_DATA_FOR_EVER;
}

/* False: a write or a truncation has begun to stand aside, or the lease was lost. */
static bool drop_exclusive(struct cfs_data *d, struct cfs_range range)
{
	const uint32_t blocked_seq = d->pages.blocked_seq;
	bool done;

	set_sweep(d, range.off, range.end);
	done = (d->n_open || cfs_pages_recall_holds_reads(d)) &&
	       drop_around_reads(d, range.off, range.end, until_hindered, NULL);
	if (!done && is_exclusive(d) && d->pages.blocked_seq == blocked_seq &&
	    !truncation_stands_aside(d)) {
		cfs_pages_drop_now(d, range.off, range.end);
		done = true;
	}
	set_sweep(d, 0, 0);
	return done;
}

bool cfs_pages_sweep_exclusive(struct cfs_data *d)
{
	bool exact = true;

	cfs_lease_step(d, CFS_LE_DROP);
	for (struct cfs_range range = { 0 }; is_exclusive(d) && next_due(d, &range);) {
		for (bool done = false; !done && is_exclusive(d);) {
			if (truncation_stands_aside(d))
				return false;
			done = d->pages.aside ? sweep_beside_write(d, range, &exact) :
						drop_exclusive(d, range);
		}
	}
	return true;
}

/* ---- requests that meet the recall ---- */

/* The next piece of a split append may need the page of such a READ. */
bool cfs_pages_recall_holds_reads(const struct cfs_data *d)
{
	return d->pages.recall_round >= HOLD_ROUND && cfs_lease_mode(d) != CFS_LEASE_NONE &&
	       !cfs_pages_append_pending(d);
}

/* While it saves, it waits for no page, and further writes would only prolong it. */
bool cfs_pages_block_recall(const struct cfs_data *d, enum cfs_page_request request)
{
	if (request < CFS_PAGE_WRITE)
		return cfs_lease_is_recalled(d) && cfs_lease_mode(d) != CFS_LEASE_NONE;
	return cfs_lease_state(d) == CFS_LS_EXCL_RECALLED ||
	       cfs_lease_state(d) == CFS_LS_EXCL_DROPPING;
}

static bool is_in_sweep(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	return off >= d->pages.sweep.off && off < end && end <= d->pages.sweep.end;
}

bool cfs_pages_is_swept(const struct cfs_data *d, uint32_t sweep_seq, uint64_t off, uint64_t end)
{
	return d->pages.sweep_seq != sweep_seq && is_in_sweep(d, off, end);
}

/*
 * A READ that is served during the recall's flush lets a mapping dirty its page again, which needs
 * another flush. The flush waits for no page, so after a few such rounds the READ waits for it.
 */
static void await_save(struct cfs_data *d)
{
	const uint64_t until_ms = cfs_data_now_ms() + SAVE_WAIT_MS;

	while (cfs_lease_state(d) == CFS_LS_EXCL_SAVING &&
	       d->pages.recall_round >= SAVE_WAIT_ROUND && cfs_data_sleep_until(d, until_ms))
		;
}

bool cfs_pages_pass_recall(struct cfs_data *d, enum cfs_page_request request, uint64_t off,
			   uint64_t end)
{
	const unsigned doublings = cfs_min(d->pages.recall_round / 2, SERVE_DOUBLINGS);
	const uint64_t until_ms = cfs_data_now_ms() + (SERVE_AFTER_MS << doublings);
	const uint32_t sweep_seq = d->pages.sweep_seq;

	/* The write-back of a page that is being dropped brings no page into the kernel. */
	if (request == CFS_PAGE_WRITE_MAPPED && is_in_sweep(d, off, end)) {
		if (d->g->p.takeover)
			cfs_pages_drop_ahead(d, end);
		return true;
	}
	if (request == CFS_PAGE_READ_SWEPT)
		return true;
	while (cfs_data_sleep_until(d, until_ms)) {
		if (request == CFS_PAGE_READ)
			await_save(d);
		if (!cfs_pages_block_recall(d, request))
			return false;
		if (request == CFS_PAGE_READ && cfs_pages_is_swept(d, sweep_seq, off, end))
			return true;
	}
	/*
	 * A last page that write(2) fills in part is either dropped anyway, or not up to date. Another
	 * drop would wait for the next small write to that page, and so on without end.
	 */
	if (request == CFS_PAGE_WRITE)
		end = cfs_align_down(end, d->g->page_bytes);
	if (off < end)
		cfs_rangeset_add(&d->pages.served, off,
				 d->pages.served.n < SERVED_MAX ? end : UINT64_MAX);
	return true;
}
