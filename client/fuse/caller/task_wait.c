// SPDX-License-Identifier: MIT
/* task_wait.c - see task_wait.h. */
#include "client/fuse/caller/task_wait.h"

#include "base/backoff.h"
#include "client/core/chan.h"
#include "client/core/client.h"
#include "client/core/thread.h"
#include "client/fuse/caller/task.h"

#include <dirent.h>
#include <stdlib.h>
#include <unistd.h>

#define STEP_CPU_NS (2 * CFS_NSEC_PER_MSEC) /* enough to copy the largest request */
#define TICK_MAX_NS (10 * CFS_NSEC_PER_MSEC)
#define STARVED_NS (50 * CFS_NSEC_PER_MSEC) /* to get that CPU time */
#define PAUSE_MIN_US 25u
#define PAUSE_MAX_US 1000u

bool cfs_task_has_run(struct cfs_task_watch *watch)
{
	const uint64_t cpu_ns = cfs_task_cpu_ns(watch->tid) + 1;

	if (!watch->first_cpu_ns)
		watch->first_cpu_ns = cpu_ns;
	if (!watch->base_cpu_ns && cpu_ns > watch->first_cpu_ns)
		watch->base_cpu_ns = cfs_min(cpu_ns, watch->first_cpu_ns + TICK_MAX_NS);
	return watch->base_cpu_ns && cpu_ns >= watch->base_cpu_ns + STEP_CPU_NS + watch->extra_ns;
}

static bool was_starved(uint32_t tid)
{
	const uint64_t since_ns = cfs_boot_ns();
	struct cfs_task_watch watch = { .tid = tid };

	while (cfs_task_state(tid) == CFS_TASK_RUNNABLE && !cfs_task_has_run(&watch))
		usleep(PAUSE_MAX_US);
	return watch.first_cpu_ns && cfs_boot_ns() - since_ns > STARVED_NS;
}

bool cfs_tasks_were_starved(uint32_t tid)
{
	bool starved = was_starved(tid);
	DIR *own = cfs_task_proc_is_own() ? opendir("/proc/self/task") : NULL;
	const struct dirent *entry;

	while (own && (entry = readdir(own))) {
		tid = (uint32_t)strtoul(entry->d_name, NULL, 10);
		starved |= tid != (uint32_t)gettid() && was_starved(tid);
	}
	if (own)
		closedir(own);
	return starved;
}

struct cfs_task_wait cfs_task_wait_begin(struct cfs_client *c, const struct cfs_thread *self)
{
	return (struct cfs_task_wait){ .client = c,
				       .chan = self && self->req ? self->chan : NULL,
				       .deadline_ns = cfs_boot_ns() + CFS_NSEC_PER_SEC,
				       .pause_us = PAUSE_MIN_US };
}

static bool is_excused(const struct cfs_task_watch *threads, unsigned n)
{
	for (unsigned i = 0; i < n; i++)
		if (cfs_task_state(threads[i].tid) == CFS_TASK_RUNNABLE)
			return true;
	return cfs_tasks_were_starved(0);
}

bool cfs_task_wait_pause(struct cfs_task_wait *wait, const struct cfs_task_watch *threads,
			 unsigned n)
{
	const bool due = cfs_boot_ns() >= wait->deadline_ns;
	bool expired;

	cfs_chan_waiting(wait->chan, true);
	expired = due && !is_excused(threads, n);
	usleep(wait->pause_us);
	cfs_chan_waiting(wait->chan, false);
	wait->pause_us = cfs_backoff_next(wait->pause_us, PAUSE_MIN_US, PAUSE_MAX_US);
	if (expired)
		cfs_count(wait->client, thread_waits_expired);
	else if (due)
		wait->deadline_ns = cfs_boot_ns() + CFS_NSEC_PER_SEC;
	return !expired;
}
