// SPDX-License-Identifier: MIT
/*
 * data_blocked.c - drops the kernel's pages while a buffered write is unanswered.
 *
 * write(2) keeps its last page locked only if that page is not up to date, and so do READs. Such
 * pages satisfy no read and may stay. Nothing tells the client whether the write has kept the lock,
 * so it starts the drop and sees whether that blocks. Called under d->lock, which waits release.
 */
#include "client/data/pages/pages.h"

#define THROUGH_MS 1000u /* for the pages of a write-through: longer only if the kernel is stuck */
#define STUCK_MS 3u /* the same if a READ that waits for the write may hold one */
#define BESIDE_MS 2000u /* for the pages of a blocked write, and those beside them */
#define HELD_MS 2u /* a page that no READ has, and that is locked for longer, is the write's */

void cfs_pages_blocked_begin(struct cfs_data *d, uint64_t off, uint64_t end, bool mapped)
{
	if (d->g->p.large_folios && !mapped) { /* write(2) may cover only a part of its folio */
		off = cfs_align_down(off, CFS_FOLIO_MAX);
		end = cfs_align_up(end, CFS_FOLIO_MAX);
	}
	d->pages.blocked_seq++;
	d->pages.mapping_blocked = mapped || (d->pages.blocked.n && d->pages.mapping_blocked);
	cfs_pages_join(d, &d->pages.blocked, off, end);
	cfs_rangeset_add(&d->pages.blocked_pages, cfs_align_down(off, d->g->page_bytes),
			 cfs_pages_end(d, end));
	cfs_data_wake(d);
}

void cfs_pages_blocked_end(struct cfs_data *d)
{
	CFS_ASSERT(d->pages.blocked.n > 0);
	if (--d->pages.blocked.n)
		return;
	cfs_rangeset_clear(&d->pages.blocked_pages);
	if (!d->pages.suspect)
		return;
	/*
	 * The drop waits for the page locks of this write, which is about to be answered. Unlocked
	 * pages could satisfy reads until then, so cfs_pages_write_end() drops those first.
	 */
	d->pages.suspect = false;
	cfs_rangeset_add(&d->pages.reread, d->pages.blocked.off, d->pages.blocked.end);
	cfs_pages_drop_later(d, 0, UINT64_MAX);
}

bool cfs_pages_drop_held(struct cfs_data *d, uint64_t off, cfs_data_patience *patience,
			 const void *arg)
{
	const uint64_t end = off + d->g->page_bytes;
	struct cfs_data_inval *iv = cfs_pages_drop_post(d, off, end);
	uint64_t unblocked_ms = cfs_data_now_ms();
	bool settled = false;

	if (!iv)
		return false;
	while (!settled && (patience(d, arg) || cfs_pages_drop_advances(iv))) {
		cfs_data_sleep_ms(d, 1);
		if (cfs_pages_drop_advances(iv) ||
		    !d->g->p.is_blocked(__atomic_load_n(&iv->tid, __ATOMIC_RELAXED)) ||
		    cfs_rangeset_covers(&d->pages.locked_reads, off, end))
			unblocked_ms = cfs_data_now_ms();
		settled = iv->done || cfs_data_now_ms() - unblocked_ms >= HELD_MS;
	}
	cfs_pages_drop_put(iv);
	return settled;
}

struct attempt {
	uint64_t *until_ms; /* time_left() may postpone it */
	uint32_t lost_seq, reads_seq;
};

const struct cfs_rangeset *cfs_pages_waiting_reads(const struct cfs_data *d)
{
	return cfs_lease_mode(d) == CFS_LEASE_NONE ? &d->pages.locked_reads :
						     &d->pages.waiting_reads;
}

static uint32_t reads_seq(const struct cfs_data *d)
{
	return cfs_lease_mode(d) == CFS_LEASE_NONE ? d->pages.locked_reads_seq :
						     d->pages.waiting_reads_seq;
}

/* Whether a READ holds pages that the recall does not go around. */
static bool read_may_hold_drop(const struct cfs_data *d)
{
	for (struct cfs_range read = { 0 };
	     cfs_rangeset_next(&d->pages.locked_reads, read.end, &read);)
		if (!cfs_rangeset_covers(cfs_pages_waiting_reads(d), read.off, read.end))
			return true;
	return false;
}

static uint32_t time_left(const struct cfs_data *d, const void *arg)
{
	const struct attempt *attempt = arg;

	if (d->pages.mapping_blocked || cfs_lease_losses(d) != attempt->lost_seq ||
	    reads_seq(d) != attempt->reads_seq)
		return 0;
	/* Pages that stayed would be outdated for as long as that write waits, which has no limit. */
	if (d->pages.aside && !d->g->p.large_folios)
		return CFS_DATA_FOR_EVER;
	/* The drop may be waiting for the write's large folio, but only if no READ explains it. */
	if (d->pages.aside && read_may_hold_drop(d))
		*attempt->until_ms = cfs_data_now_ms() + BESIDE_MS;
	return cfs_data_ms_until(*attempt->until_ms);
}

/* Returns the offset to continue from. */
static uint64_t drop_next(struct cfs_data *d, uint64_t off, uint64_t end,
			  const struct attempt *attempt)
{
	const uint64_t held_end = d->pages.held_end;
	struct cfs_range read;

	if (cfs_rangeset_next(cfs_pages_waiting_reads(d), off, &read)) {
		if (read.off <= off)
			return read.end;
		end = cfs_min(end, read.off);
	}
	if (off < held_end)
		end = cfs_min(end, held_end - d->g->page_bytes);
	if (off < end)
		return cfs_pages_drop_wait(d, off, end, time_left, attempt) ? end : off;
	if (!cfs_pages_drop_held(d, end, time_left, attempt))
		return off;
	return d->pages.held_end == held_end ? held_end : off; /* otherwise the lock was a READ's */
}

bool cfs_pages_drop_beside_write(struct cfs_data *d, uint64_t off, uint64_t end)
{
	uint64_t until_ms = cfs_data_now_ms() + BESIDE_MS;
	struct attempt attempt = { .until_ms = &until_ms, .lost_seq = cfs_lease_losses(d) };

	while (off < end) {
		attempt.reads_seq = reads_seq(d);
		if (!time_left(d, &attempt))
			break;
		off = drop_next(d, off, end, &attempt);
	}
	if (off < end && !cfs_data_ms_until(until_ms))
		cfs_warn("inode %" PRIu64
			 ": a recall is slow, so the pages of a waiting write stay until it ends",
			 d->ino);
	return off >= end;
}

static uint32_t while_unopposed(const struct cfs_data *d, const void *start_ms)
{
	return cfs_data_ms_until(*(const uint64_t *)start_ms +
				 (d->pages.overtaking.n ? STUCK_MS : THROUGH_MS));
}

static bool drop_briefly(struct cfs_data *d, uint64_t off, uint64_t end)
{
	return cfs_pages_drop_wait(d, off, end, while_unopposed, &(uint64_t){ cfs_data_now_ms() });
}

/* The page of such a READ is not up to date, and the READ will be answered under a lease. */
void cfs_pages_drop_around_reads(struct cfs_data *d, uint64_t off, uint64_t end)
{
	if (drop_briefly(d, off, end) || !d->pages.overtaking.n)
		return;
	drop_briefly(d, off, cfs_min(end, d->pages.overtaking.off));
	if (d->pages.overtaking.n)
		drop_briefly(d, cfs_max(off, d->pages.overtaking.end), end);
}
