/* SPDX-License-Identifier: MIT */
/*
 * task_wait.h - polling for a thread to finish a short step in the kernel that sends no request.
 *
 * A thread that only lacks a CPU will get one, so it is awaited without limit. The limits here
 * break deadlocks between blocked threads.
 */
#ifndef CFS_CLIENT_FUSE_TASK_WAIT_H
#define CFS_CLIENT_FUSE_TASK_WAIT_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_chan;
struct cfs_client;
struct cfs_thread;

/* Starts with only the first two fields set. */
struct cfs_task_watch {
	uint32_t tid;
	uint64_t extra_ns; /* CPU time for a step that is longer than the copy of one request */
	uint64_t first_cpu_ns; /* may lag by a tick; 0: not read yet */
	uint64_t base_cpu_ns; /* a later value, which cannot predate the watch; 0: none yet */
};

struct cfs_task_wait {
	struct cfs_client *client;
	struct cfs_chan *chan;
	uint64_t deadline_ns;
	unsigned pause_us;
};

/* Whether the thread has used 2 ms of CPU time, and the extra time, since the first call. */
bool cfs_task_has_run(struct cfs_task_watch *watch);

/*
 * For a wait that has reached its limit: waits until thread @tid, unless 0, and all threads of the
 * daemon have run or sleep. True if that was slow, so that the limit proves nothing.
 */
bool cfs_tasks_were_starved(uint32_t tid);

struct cfs_task_wait cfs_task_wait_begin(struct cfs_client *c, const struct cfs_thread *self);
/*
 * Sleeps for up to a millisecond, while other workers take over. After a second, unless the daemon
 * or one of the @n threads is starved, it counts the wait in thread_waits_expired and returns false.
 */
bool cfs_task_wait_pause(struct cfs_task_wait *wait, const struct cfs_task_watch *threads,
			 unsigned n);

#endif
