// SPDX-License-Identifier: MIT
/* busy_poll.c - see busy_poll.h. */
#include "ring/busy_poll.h"

#include <liburing.h>
#include <string.h>

#include "base/base.h"
#include "base/log.h"

static void set_polling(struct cfs_busy_poll *b, bool on)
{
	struct io_uring_napi napi = { .busy_poll_to = b->us };
	struct io_uring *ring = cfs_loop_ring(b->loop);
	int rc;

	if (on == b->on)
		return;
	rc = on ? io_uring_register_napi(ring, &napi) : io_uring_unregister_napi(ring, NULL);
	if (rc) {
		cfs_warn("busy_poll_us has no effect: io_uring NAPI: %s", strerror(-rc));
		b->us = 0;
	}
	b->on = on && !rc;
}

static void open_window(struct cfs_busy_poll *b)
{
	struct cfs_clock *clock = cfs_loop_clock(b->loop);

	cfs_timer_set(clock, &b->window,
		      cfs_clock_boot_ns(clock) + CFS_BUSY_POLL_WINDOW_MS * CFS_NSEC_PER_MSEC);
}

static void close_window(struct cfs_timer *timer)
{
	struct cfs_busy_poll *b = cfs_container_of(timer, struct cfs_busy_poll, window);

	set_polling(b, b->events >= (b->on ? CFS_BUSY_POLL_OFF_EVENTS : CFS_BUSY_POLL_ON_EVENTS));
	b->events = 0;
	if (b->on)
		open_window(b);
}

void cfs_busy_poll_init(struct cfs_busy_poll *b, struct cfs_loop *loop, uint32_t us)
{
	*b = (struct cfs_busy_poll){ .loop = loop, .window.fn = close_window, .us = us };
}

void cfs_busy_poll_fini(struct cfs_busy_poll *b)
{
	cfs_timer_cancel(cfs_loop_clock(b->loop), &b->window);
	set_polling(b, false);
}

void cfs_busy_poll_event(struct cfs_busy_poll *b)
{
	if (b->us && !b->events++ && !b->on)
		open_window(b);
}
