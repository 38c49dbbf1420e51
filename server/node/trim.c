// SPDX-License-Identifier: MIT
/* trim.c - see trim.h. */
#include "server/node/trim.h"

#include "base/base.h"
#include "base/heap.h"

/* A helper thread would hold the same arena locks, at a lower priority. */
static void on_timer(struct cfs_timer *timer)
{
	const struct cfs_trim *trim = cfs_container_of(timer, struct cfs_trim, timer);
	const uint64_t pause_ns = cfs_heap_trim();

	cfs_timer_set(trim->clock, timer, cfs_clock_boot_ns(trim->clock) + pause_ns);
}

void cfs_trim_start(struct cfs_trim *trim, struct cfs_clock *clock)
{
	cfs_heap_bound();
	trim->clock = clock;
	trim->timer.fn = on_timer;
	on_timer(&trim->timer);
}

void cfs_trim_stop(struct cfs_trim *trim)
{
	if (trim->clock)
		cfs_timer_cancel(trim->clock, &trim->timer);
	trim->clock = NULL;
}
