// SPDX-License-Identifier: MIT
/* folios.c - the page cache of an inode: locks, invalidation and truncation, as in mm/truncate.c. */
#include "selftests/sim/clients/linux/linux_i.h"

struct lx_folio *lx_folio_add(struct lx_inode *inode, unsigned first, unsigned end)
{
	struct lx_folio *folio = zeroed(sizeof(*folio) + lx_offset_of(end - first));

	CFS_ASSERT(first < end && end <= LX_PAGES);
	*folio = (struct lx_folio){
		.first = first, .end = end, .is_cached = true, .is_locked = true
	};
	for (unsigned page = first; page < end; page++) {
		CFS_ASSERT(!inode->pages[page]);
		inode->pages[page] = folio;
	}
	return folio;
}

static void remove_from(struct lx_inode *inode, struct lx_folio *folio, unsigned first)
{
	trace("drops the pages %u to %u of inode %" PRIu64, first, folio->end - 1, inode->node);
	for (unsigned page = first; page < folio->end; page++)
		inode->pages[page] = nullptr;
	if (first > folio->first)
		folio->end = first;
	else
		folio->is_cached = folio->is_mapped = folio->is_dirty = false;
}

/* ---- locks ---- */

void lx_folio_release(struct lx_folio *folio)
{
	CFS_ASSERT(folio->is_locked);
	folio->is_locked = false;
	task_wake(folio);
}

void lx_folio_await(const struct lx_folio *folio)
{
	LX_FRAME("folio_wait_bit_common");

	while (folio->is_locked)
		lx_block(folio);
}

bool lx_folio_lock(struct lx_folio *folio)
{
	lx_folio_await(folio);
	if (!folio->is_cached)
		return false;
	folio->is_locked = true;
	lx_thread_of(current)->n_locked_folios++;
	return true;
}

void lx_folio_unlock(struct lx_folio *folio)
{
	lx_thread_of(current)->n_locked_folios--;
	lx_folio_release(folio);
}

/* nullptr if the page is not cached. */
static struct lx_folio *lock_page(struct lx_inode *inode, unsigned page)
{
	for (struct lx_folio *folio; (folio = inode->pages[page]);) {
		if (!lx_folio_lock(folio))
			continue;
		if (inode->pages[page] == folio)
			return folio;
		lx_folio_unlock(folio);
	}
	return nullptr;
}

struct lx_folio *lx_folio_grab(struct lx_inode *inode, unsigned page)
{
	struct lx_folio *folio;

	CFS_ASSERT(page < LX_PAGES);
	folio = lock_page(inode, page);
	if (folio)
		return folio;
	lx_thread_of(current)->n_locked_folios++;
	return lx_folio_add(inode, page, page + 1);
}

/* ---- dropping ---- */

static void invalidate(struct lx_inode *inode, struct lx_folio *folio)
{
	if (folio->is_locked)
		reach(SAW_DROP_AT_LOCKED_FOLIO);
	if (!lx_folio_lock(folio))
		return;
	lx_await_writeback_flags(inode, folio->first, folio->end);
	folio->is_mapped = false;
	if (folio->is_dirty)
		lx_launder(inode, folio);
	remove_from(inode, folio, folio->first);
	lx_folio_unlock(folio);
	lx_step(LX_AT_DROP);
}

/* It collects a batch before it locks any folio, and so misses those that are added in between. */
void lx_invalidate_pages(struct lx_inode *inode, uint64_t off, uint64_t end)
{
	const unsigned end_page = lx_page_after(end);
	unsigned next = lx_page_of(off), n;

	LX_FRAME("invalidate_inode_pages2_range");
	lx_note_drop(true);
	do {
		struct lx_folio *batch[LX_PAGES];

		n = 0;
		for (unsigned page = next; page < end_page; page = cfs_max(page + 1, next)) {
			if (!inode->pages[page])
				continue;
			batch[n++] = inode->pages[page];
			next = inode->pages[page]->end;
		}
		for (unsigned i = 0; i < n; i++)
			invalidate(inode, batch[i]);
	} while (n);
	lx_note_drop(false);
}

static bool lies_within(const struct lx_folio *folio, uint64_t off, uint64_t end)
{
	return off <= lx_offset_of(folio->first) && lx_offset_of(folio->end) <= end;
}

static bool is_idle(const struct lx_inode *inode, const struct lx_folio *folio)
{
	return !folio->is_locked && !lx_has_writeback(inode, folio->first, folio->end);
}

/* truncate_inode_partial_folio() */
static void zero_part(struct lx_inode *inode, struct lx_folio *folio, uint64_t off, uint64_t end)
{
	const uint64_t from = cfs_max(off, lx_offset_of(folio->first));
	const uint64_t to = cfs_min(end, lx_offset_of(folio->end));

	trace("zeroes inode %" PRIu64 " from %" PRIu64 " to %" PRIu64, inode->node, from, to);
	if (folio->n_pins)
		reach(SAW_ZEROED_WRITE);
	memset(lx_byte_at(folio, from), 0, to - from);
	if (!folio->n_pins && to == lx_offset_of(folio->end) && lx_page_after(from) < folio->end)
		remove_from(inode, folio, lx_page_after(from));
}

/* Dirty pages are discarded. */
void lx_truncate_pages(struct lx_inode *inode, uint64_t off, uint64_t end)
{
	LX_FRAME("truncate_inode_pages_range");

	for (unsigned page = lx_page_of(off); page < lx_page_after(end); page++) {
		struct lx_folio *folio = inode->pages[page];

		if (folio && lies_within(folio, off, end) && is_idle(inode, folio))
			remove_from(inode, folio, folio->first);
	}
	for (unsigned page = lx_page_of(off); page < lx_page_after(end); page++) {
		struct lx_folio *folio = lock_page(inode, page);

		if (!folio)
			continue;
		lx_await_writeback_flags(inode, folio->first, folio->end);
		if (lies_within(folio, off, end))
			remove_from(inode, folio, folio->first);
		else
			zero_part(inode, folio, off, end);
		page = folio->end - 1;
		lx_folio_unlock(folio);
	}
}

void lx_reclaim_pages(struct lx_inode *inode)
{
	for (unsigned page = 0; page < LX_PAGES; page++) {
		struct lx_folio *folio = inode->pages[page];

		if (folio && is_idle(inode, folio) && !folio->is_dirty && !folio->n_pins &&
		    one_in(2))
			remove_from(inode, folio, folio->first);
	}
}
