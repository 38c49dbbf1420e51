/* SPDX-License-Identifier: MIT */
/* task_wait.h - polling for a thread to finish a short step in the kernel that sends no request. */
#ifndef CFS_CLIENT_FUSE_TASK_WAIT_H
#define CFS_CLIENT_FUSE_TASK_WAIT_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_chan;
struct cfs_client;
struct cfs_thread;

struct cfs_task_watch {
	uint32_t tid;
	uint64_t first_cpu_ns; /* may lag by a tick */
	uint64_t base_cpu_ns; /* the next value, which cannot predate the watch; 0: none yet */
};

struct cfs_task_wait {
	struct cfs_client *client;
	struct cfs_chan *chan;
	uint64_t deadline_ns;
	unsigned pause_us;
};

struct cfs_task_watch cfs_task_watch(uint32_t tid);
/* Whether the thread has used 2 ms of CPU time since the watch began. */
bool cfs_task_has_run(struct cfs_task_watch *watch);

struct cfs_task_wait cfs_task_wait_begin(struct cfs_client *c, const struct cfs_thread *self);
/*
 * Sleeps for up to a millisecond, while other workers take over. After a second in all, it counts
 * the wait in thread_waits_expired and returns false.
 */
bool cfs_task_wait_pause(struct cfs_task_wait *wait);

#endif
