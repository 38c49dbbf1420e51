/* SPDX-License-Identifier: MIT */
/* wait.h - the agent's clock, and waits with a deadline. Any thread. */
#ifndef CFS_MIRROR_WAIT_H
#define CFS_MIRROR_WAIT_H

#include "base/base.h"
#include "base/boottime.h"

#include <poll.h>

static inline uint64_t cfs_agent_now_ms(void)
{
	return cfs_boot_ns() / CFS_NSEC_PER_MSEC;
}

/* Whether @fd became ready before @until_ms, and before @wake_fd became readable. Either may be -1. */
static inline bool cfs_agent_poll(int fd, short events, int wake_fd, uint64_t until_ms)
{
	struct pollfd fds[] = { { .fd = fd, .events = events },
				{ .fd = wake_fd, .events = POLLIN } };
	const uint64_t now_ms = cfs_agent_now_ms();

	return poll(fds, 2, until_ms > now_ms ? (int)(until_ms - now_ms) : 0) > 0 && fds[0].revents;
}

/* False if @wake_fd, which may be -1, is readable. */
static inline bool cfs_agent_sleep(int wake_fd, uint64_t ms)
{
	return !cfs_agent_poll(wake_fd, POLLIN, -1, cfs_agent_now_ms() + ms);
}

#endif
