// SPDX-License-Identifier: MIT
/* data_append.c - the pages of appends that the kernel splits or misplaces. */
#include "client/data/pages/pages.h"

enum {
	HOLD_MS = 250,
	PERSISTENT_HOLD_MS = 6000, /* outlasts a daemon that is leaving, and reads no request */
	HOLD_ROUNDS = 16,
	DROP_MS = 100,
};

bool cfs_data_exclusive_size(struct cfs_data *d, uint64_t *ret_size)
{
	CFS_DATA_LOCKED(d);
	if (cfs_lease_mode(d) != CFS_LEASE_EXCL)
		return false;
	*ret_size = cfs_attrs_size(d);
	return true;
}

/*
 * The kernel cached the bytes where it believed the end to be. It may keep a partly written last
 * page locked until the reply, unless a READ has filled it.
 */
static void drop_misplaced(struct cfs_data *d, uint64_t off, uint64_t end, unsigned how)
{
	const uint64_t deadline_ms = cfs_data_now_ms() + DROP_MS;
	const uint64_t first = cfs_align_down(off, d->g->page_bytes);
	const bool holds = cfs_pages_write_holds(d, off, end, how);

	if (holds)
		end = cfs_align_down(end - 1, d->g->page_bytes);
	if (first < end)
		cfs_pages_drop_wait(d, first, end, cfs_pages_until_deadline, &deadline_ms);
	if (holds && (d->pages.ever_read || d->g->p.inherited))
		cfs_pages_drop_held(d, end, cfs_pages_until_deadline, &deadline_ms);
}

void cfs_pages_expect_piece(struct cfs_data *d, uint32_t tid)
{
	d->pages.append_tid = tid;
	d->pages.append_until_ms =
		cfs_data_now_ms() + (d->g->p.takeover ? PERSISTENT_HOLD_MS : HOLD_MS);
}

void cfs_pages_placed(struct cfs_data *d, uint64_t kernel_off, uint64_t off, uint64_t size,
		      unsigned how)
{
	if ((how & (CFS_DATA_APPEND | CFS_DATA_MORE)) == CFS_DATA_APPEND)
		cfs_pages_end_append(d);
	if (off != kernel_off && !(how & (CFS_DATA_DIRECT | CFS_DATA_MAPPED)))
		drop_misplaced(d, kernel_off, kernel_off + size, how);
}

bool cfs_pages_append_pending(const struct cfs_data *d)
{
	return d->pages.append_until_ms &&
	       !(cfs_lease_is_lowering(d) && d->pages.recall_round >= HOLD_ROUNDS);
}

/* An overdue piece gets another hold after its threads have run, and more while they starve. */
static bool extends_hold(struct cfs_data *d, bool first)
{
	const uint32_t tid = d->pages.append_tid;
	bool starved;

	if (!d->g->p.were_starved)
		return false;
	cfs_data_unlock(d);
	starved = d->g->p.were_starved(tid);
	cfs_data_lock(d);
	return first || starved;
}

void cfs_pages_await_append(struct cfs_data *d)
{
	uint64_t deadline_ms = d->pages.append_until_ms;

	for (bool first = true; cfs_pages_append_pending(d);) {
		bool extend;

		cfs_lease_step(d, CFS_LE_DROP); /* the piece would wait for a saving recall */
		if (cfs_data_sleep_until(d, deadline_ms))
			continue;
		extend = d->pages.append_until_ms == deadline_ms && extends_hold(d, first);
		if (d->pages.append_until_ms != deadline_ms) /* a piece has come */
			return;
		d->pages.append_until_ms = deadline_ms = extend ? cfs_data_now_ms() + HOLD_MS : 0;
		first = false;
	}
}

void cfs_pages_end_append(struct cfs_data *d)
{
	if (d->pages.append_until_ms)
		cfs_data_wake(d);
	d->pages.append_until_ms = 0;
}
