// SPDX-License-Identifier: MIT
/*
 * data_order.c - reads and writes that meet in one page of the kernel's cache.
 *
 * write(2) puts the new bytes into a page that the kernel has, lets go of the page, and then sends the WRITE: until that is
 * applied here, a recall may have the page dropped, and a read bring the old bytes back, for good. So
 *  - a read of bytes that are being written waits for the write: what was seen in the page before is not unseen;
 *  - if a read has come in between all the same (it waited for too long; or it was served after the page was dropped and
 *    before the WRITE had arrived, which is the next buffered one, as the kernel allows one at a time), the pages are
 *    dropped once more before the write is answered. That such a read came is forgotten when a drop that began after it has ended, not
 *    before: the read may still hold its page, with what it found, and the drop waits for it. So with pages that a recall went around
 *    because of this write (cfs_pages_blocked_end()).
 * Stores through mappings are no part of this: their pages cannot be dropped before the WRITE is answered.
 * All under d->lock, which the waiting drops.
 */
#include "client/data/data_sync.h"
#include "client/data/pages/pages.h"

#define OVERTAKE_MS 1000u /* a read waits for a write that stands before it */
#define HOLD_MS 2000u /* a read waits for a recall that reads have prolonged */
#define DROP_MS 100u /* a write waits for pages that must go before it is answered */

static _Thread_local bool holds_pages; /* this thread serves a READ for the page cache */

bool cfs_pages_are_being_filled(void)
{
	return holds_pages;
}

void cfs_data_page_write_arrives(struct cfs_data *d, uint64_t end)
{
	__atomic_store_n(&d->pages.arrived_end, end, __ATOMIC_RELAXED);
	__atomic_add_fetch(&d->pages.n_arrived, 1, __ATOMIC_SEQ_CST);
}

/* The writer still holds the inode lock, so no other write(2) has filled a page. */
void cfs_data_page_write_leaves(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	__atomic_sub_fetch(&d->pages.n_arrived, 1, __ATOMIC_SEQ_CST);
	d->pages.dropped = d->pages.drops_begun != d->pages.drops_ended;
	if (!d->pages.writing.n && !d->pages.dropped)
		cfs_rangeset_clear(&d->pages.reread);
}

/* True if another thread's write(2) may have lost its pages, and is not applied yet. */
static bool may_precede_write(const struct cfs_data *d)
{
	return d->pages.dropped && d->n_writers;
}

void cfs_pages_write_begin(struct cfs_data *d, uint64_t off, uint64_t end, unsigned how)
{
	const bool append = how & CFS_DATA_APPEND;

	__atomic_add_fetch(&d->pages.writes_begun, 1, __ATOMIC_SEQ_CST);
	cfs_pages_join(d, &d->pages.writing, append ? 0 : off, append ? UINT64_MAX : end);
	d->pages.held_end = cfs_pages_write_holds(d, off, end, how) ? cfs_pages_end(d, end) : 0;
}

static bool being_written(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	return d->pages.writing.n && off < d->pages.writing.end && end > d->pages.writing.off;
}

/*
 * The write may be waiting for a recall, and the recall for the page that a read has locked. The first read times out and is served,
 * so the recall drops its page again. If the next read waited too, that could repeat without end.
 */
static bool should_wait(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	/* of what is appended nothing was to be seen, and its place is not known */
	return being_written(d, off, end) && d->pages.writing.end != UINT64_MAX &&
	       !(d->pages.overtaken && cfs_lease_is_recalled(d));
}

/* A recall skips the pages of a waiting READ, so it must come back to them if the READ is served first. */
static void set_waiting(struct cfs_data *d, uint64_t off, uint64_t end, bool waiting)
{
	if (waiting) {
		cfs_rangeset_add(&d->pages.waiting_reads, off, end);
		d->pages.waiting_reads_seq++;
		cfs_data_wake(d);
		return;
	}
	cfs_rangeset_del(&d->pages.waiting_reads, off, end);
	if (cfs_lease_is_lowering(d) && cfs_lease_mode(d) != CFS_LEASE_NONE)
		cfs_rangeset_add(&d->pages.served, off, end);
}

/*
 * The hold has a limit, because waiting READs can use up the kernel's background requests, which
 * the recall needs for the write-back of mappings.
 */
int cfs_pages_admit_read(struct cfs_data *d, uint64_t off, uint64_t end)
{
	uint64_t until_ms;
	int rc;

	if (!cfs_pages_recall_holds_reads(d) && !cfs_parked_overlaps(d, off, end))
		return 0;
	if (!holds_pages || !cfs_rangeset_covers(&d->pages.locked_reads, off, end))
		return cfs_parked_await(d, off, end);
	off = cfs_align_down(off, d->g->page_bytes);
	end = cfs_pages_end(d, end);
	set_waiting(d, off, end, true);
	rc = cfs_parked_await(d, off, end);
	until_ms = cfs_data_now_ms() + HOLD_MS;
	while (!rc && cfs_pages_recall_holds_reads(d) && cfs_data_sleep_until(d, until_ms))
		;
	set_waiting(d, off, end, false);
	return rc;
}

void cfs_pages_yield_to_recall(struct cfs_data *d, uint64_t off, uint64_t end)
{
	const bool locked = holds_pages && cfs_rangeset_covers(&d->pages.locked_reads, off, end);
	const uint64_t until_ms = cfs_data_now_ms() + HOLD_MS;

	off = cfs_align_down(off, d->g->page_bytes);
	end = cfs_pages_end(d, end);
	if (locked)
		set_waiting(d, off, end, true);
	while (cfs_lease_is_recalled(d) && cfs_data_sleep_until(d, until_ms))
		;
	if (locked)
		set_waiting(d, off, end, false);
}

uint32_t cfs_pages_read_begin(struct cfs_data *d, uint64_t off, uint64_t end)
{
	const uint32_t sweep_seq = d->pages.sweep_seq;
	uint64_t until, at = cfs_align_down(off, d->g->page_bytes);
	const bool waits = holds_pages && (cfs_lease_state(d) == CFS_LS_SHARED_HOLDING ||
					   should_wait(d, off, end));

	d->pages.ever_read |= holds_pages;
	if (waits)
		set_waiting(d, at, cfs_pages_end(d, end), true);
	if (holds_pages && d->pages.writing.n && off < d->pages.held_end &&
	    cfs_pages_end(d, end) >= d->pages.held_end)
		d->pages.held_end = 0; /* this read holds it */
	while (waits && cfs_lease_state(d) == CFS_LS_SHARED_HOLDING)
		cfs_data_sleep(d);
	until = cfs_data_now_ms() + OVERTAKE_MS;
	while (should_wait(d, off, end)) {
		if (!cfs_data_ms_until(until)) {
			d->pages.overtaken = true;
			break;
		}
		cfs_pages_join(d, &d->pages.overtaking, off, end);
		cfs_data_wake(d); /* a write that drops pages goes around these */
		cfs_data_sleep_until(d, until);
		d->pages.overtaking.n--;
	}
	if (waits)
		set_waiting(d, at, cfs_pages_end(d, end), false);
	if (being_written(d, off, end) || may_precede_write(d))
		cfs_rangeset_add(&d->pages.reread, at,
				 d->pages.reread.n < CFS_DATA_REREAD_MAX ? cfs_pages_end(d, end) :
									   UINT64_MAX);
	if (end > cfs_align_down(cfs_attrs_size(d), d->g->page_bytes))
		d->pages.tail_read = true;
	return sweep_seq;
}

/*
 * The pages that reads brought in are not those that the write holds locked (it locks what is not in the cache), unless the
 * kernel had no room for them any more. Those, and those locked by reads that wait for a recall, which may wait for
 * this write's own pages, go a moment later.
 */
static void drop(struct cfs_data *d, uint64_t off, uint64_t end, bool by_write)
{
	uint64_t until = cfs_data_now_ms() + DROP_MS;
	const bool held = by_write && cfs_pages_end(d, end) == d->pages.held_end;
	const uint64_t split = held ? d->pages.held_end - d->g->page_bytes : end;

	d->pages.write_drops_begun++;
	cfs_pages_drop_wait(d, off, split, cfs_pages_until_deadline, &until);
	if (held)
		cfs_pages_drop_held(d, split, cfs_pages_until_deadline, &until);
	d->pages.write_drops_ended++;
	cfs_data_wake(d);
}

void cfs_data_drop_pages(struct cfs_data *d, uint64_t off, uint64_t end, bool by_write)
{
	CFS_DATA_LOCKED(d);
	drop(d, off, end, by_write);
}

void cfs_data_drop_refused(struct cfs_data *d, uint64_t off, uint64_t end)
{
	CFS_DATA_LOCKED(d);
	d->pages.held_end = cfs_pages_write_holds(d, off, end, 0) ? cfs_pages_end(d, end) : 0;
	drop(d, cfs_align_down(off, d->g->page_bytes), cfs_pages_end(d, end), true);
}

void cfs_data_pages_locked(struct cfs_data *d, uint64_t off, uint64_t end, bool locked)
{
	holds_pages = locked;
	if (!locked)
		cfs_folios_trim(d->g);
	CFS_DATA_LOCKED(d);
	if (locked) {
		cfs_rangeset_add(&d->pages.locked_reads, off, end);
		d->pages.locked_reads_seq++;
		if (d->g->p.inherited)
			cfs_data_wake(d);
	} else {
		cfs_rangeset_del(&d->pages.locked_reads, off, end);
	}
}

void cfs_data_await_drops(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	for (const uint32_t begun = d->pages.write_drops_begun;
	     (int32_t)(begun - d->pages.write_drops_ended) > 0;)
		cfs_data_sleep(d);
}

/* widens [*first, *last) to what of [off, end) is in the set */
static void span(const struct cfs_rangeset *set, uint64_t off, uint64_t end, uint64_t *first,
		 uint64_t *last)
{
	struct cfs_range r;

	for (uint64_t pos = off; cfs_rangeset_next(set, pos, &r) && r.off < end; pos = r.end) {
		*first = cfs_min(*first, cfs_max(r.off, off));
		*last = cfs_max(*last, cfs_min(r.end, end));
	}
}

void cfs_pages_write_end(struct cfs_data *d, uint64_t off, uint64_t end, bool append)
{
	bool tail = append && d->pages.tail_read;
	uint64_t first = UINT64_MAX, last = 0;

	CFS_ASSERT(d->pages.writing.n > 0);
	d->pages.overtaken = false;
	if (!--d->pages.writing.n)
		cfs_data_wake(d);
	off = cfs_align_down(off, d->g->page_bytes);
	end = cfs_pages_end(d, end);
	if (off < end && tail) {
		d->pages.tail_read = false;
		first = off;
		last = end;
	} else if (off < end) {
		span(&d->pages.reread, off, end, &first, &last);
		span(&d->pages.dropping, off, end, &first, &last);
	}
	if (!d->pages.writing.n && !may_precede_write(d))
		cfs_rangeset_clear(&d->pages.reread);
	if (first < last)
		drop(d, first, last, true);
}

/* The kernel allows one write(2) or truncation at a time. */
bool cfs_pages_stand_aside(const struct cfs_waiting_change *change)
{
	struct cfs_data *d = change->d;

	CFS_DATA_LOCKED(d);
	if (change->truncates) {
		d->pages.truncation_aside = true;
		cfs_data_wake(d);
		return true;
	}
	if (!cfs_pages_write_may_block(d, change->off, change->end, change->how))
		return false;
	cfs_pages_write_begin(d, change->off, change->end, change->how);
	cfs_pages_blocked_begin(d, change->off, change->end, false);
	d->pages.aside = true;
	return true;
}

void cfs_pages_stand_aside_end(const struct cfs_waiting_change *change)
{
	struct cfs_data *d = change->d;

	CFS_DATA_LOCKED(d);
	if (change->truncates) {
		d->pages.truncation_aside = false;
		return;
	}
	d->pages.aside = false;
	cfs_pages_write_end(d, 0, 0, false);
	cfs_pages_blocked_end(d);
}
