// SPDX-License-Identifier: MIT
/*
 * drop_ahead.c - has a persistent mount's dirty pages written back in parallel during a recall.
 *
 * A drop writes dirty pages back one at a time, and such a mount answers each WRITE only after a
 * commit. Further drops therefore cover a window after the page, so that their WRITEs share commits.
 * Nobody waits for them, because the recall's own drop follows.
 */
#include "client/data/pages/pages.h"

#define DROPS 32u /* in a window */
#define WRITES_MIN (2 * DROPS) /* with fewer, the next window is twice as large */
#define WRITES_MAX (5 * DROPS) /* with more, one drop may have most, so a small window begins */
#define SHIFT_MAX 20u
#define BUSY_THREADS_MAX 128u /* of the mount; beyond that, no window begins */

static bool has_spare_threads(struct cfs_mount_pages *pages)
{
	CFS_LOCKED(&pages->inval_lock);
	return pages->n_inval - pages->n_inval_idle + pages->n_inval_queued < BUSY_THREADS_MAX;
}

static void resize(struct cfs_drop_window *window)
{
	if (window->writes > WRITES_MAX)
		window->shift = 0;
	else if (window->writes < WRITES_MIN && window->shift < SHIFT_MAX)
		window->shift++;
	window->writes = 0;
}

void cfs_pages_drop_ahead(struct cfs_data *d, uint64_t write_end)
{
	struct cfs_drop_window *window = &d->pages.ahead;

	window->writes++;
	if (write_end <= window->end && window->writes <= WRITES_MAX)
		return;
	if (!has_spare_threads(&d->g->pages))
		return;
	resize(window);
	window->end = cfs_pages_end(d, write_end);
	for (unsigned i = 0; i < DROPS && window->end < cfs_attrs_size(d); i++) {
		const uint64_t off = window->end;
		const uint64_t bytes = (uint64_t)d->g->page_bytes << window->shift;
		struct cfs_data_inval *drop;

		if (off >= d->pages.sweep.end)
			return;
		window->end = cfs_min(off + bytes, d->pages.sweep.end);
		drop = cfs_pages_drop_post(d, off, window->end);
		if (drop)
			cfs_pages_drop_put(drop);
	}
}
