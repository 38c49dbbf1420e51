/* SPDX-License-Identifier: MIT */
/*
 * busy_poll.h - while receives are frequent, a loop polls its sockets' NIC queues before it sleeps
 * (io_uring NAPI). An idle loop neither polls nor runs a timer for this. The loop's thread only.
 */
#ifndef CFS_RING_BUSY_POLL_H
#define CFS_RING_BUSY_POLL_H

#include "ring/loop.h"

#define CFS_BUSY_POLL_WINDOW_MS 100u
#define CFS_BUSY_POLL_ON_EVENTS 200u /* in a window: polling starts */
#define CFS_BUSY_POLL_OFF_EVENTS 50u /* with fewer, it stops */

struct cfs_busy_poll {
	struct cfs_loop *loop;
	struct cfs_timer window;
	uint32_t us; /* of polling before each sleep; 0: never, also if the kernel cannot */
	uint32_t events;
	bool on;
};

void cfs_busy_poll_init(struct cfs_busy_poll *b, struct cfs_loop *loop, uint32_t us);
void cfs_busy_poll_fini(struct cfs_busy_poll *b);
/* Counts one completed receive. */
void cfs_busy_poll_event(struct cfs_busy_poll *b);

#endif
