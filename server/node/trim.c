// SPDX-License-Identifier: MIT
/* trim.c - see trim.h. */
#include "server/node/trim.h"

#include "base/base.h"

#include <malloc.h>

#define INTERVAL_NS (30 * CFS_NSEC_PER_SEC)

/* A helper thread would hold the same arena locks, at a lower priority. */
static void on_timer(struct cfs_timer *timer)
{
	struct cfs_trim *trim = cfs_container_of(timer, struct cfs_trim, timer);

	malloc_trim(0);
	cfs_trim_start(trim, trim->clock);
}

void cfs_trim_start(struct cfs_trim *trim, struct cfs_clock *clock)
{
	trim->clock = clock;
	trim->timer.fn = on_timer;
	cfs_timer_set(clock, &trim->timer, cfs_clock_boot_ns(clock) + INTERVAL_NS);
}

void cfs_trim_stop(struct cfs_trim *trim)
{
	if (trim->clock)
		cfs_timer_cancel(trim->clock, &trim->timer);
	trim->clock = NULL;
}
