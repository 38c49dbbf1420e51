// SPDX-License-Identifier: MIT
/*
 * job_watch.c - polls one value that other jobs change. The caches answer most polls, so a watcher
 * goes on while its mount is cut off, up to the last instant of the lease.
 */
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"

#define LEASE_NS (10 * SECOND)
#define QUICK_POLLS_MAX 6u

struct watch watch_begin(void)
{
	struct watch watch = { .end_ns = now() + between(SECOND, 40 * SECOND) };

	watch.period_ns = between(100 * MS, SECOND);
	return watch;
}

bool watch_continues(const struct process *p, struct watch *watch)
{
	if (watch->polled_ns && p->mount->link != LINK_UP)
		reach(SAW_WATCH_IN_OUTAGE);
	if (watch->polled_ns > p->mount->outage_begin_ns &&
	    watch->polled_ns + LEASE_NS < cfs_min(now(), p->mount->outage_end_ns))
		reach(SAW_WATCH_ACROSS_LEASE);
	if (is_ending(p) || now() > watch->end_ns || faults_are_dormant())
		return false;
	/* Other jobs wake at whole seconds, so some polls race with their changes. */
	if (watch->n_quick) {
		watch->n_quick--;
		task_sleep(between(0, 4 * MS));
	} else if (one_in(4)) {
		watch->n_quick = pick(QUICK_POLLS_MAX + 1);
		task_sleep(SECOND - now() % SECOND);
	} else {
		task_sleep(between(0, watch->period_ns));
	}
	watch->polled_ns = now();
	return true;
}

static void watch_file(struct process *p)
{
	struct file *file = tree.files[pick(tree.n_files)];
	const unsigned cell = pick(file->n_cells);
	const bool by_size = file->kind == FILE_LOG || one_in(3);
	struct watch watch = watch_begin();
	struct handle h;
	bool ok = true;

	if (file->kind == FILE_LOCKED || !file_open(p, file, O_RDONLY, &h))
		return;
	while (ok && watch_continues(p, &watch))
		ok = by_size ? file_stat(&h) : file_read(&h, cell, 1, NULL);
	file_close(&h);
}

void job_watch(struct process *p)
{
	if (uses(USE_ATTRIBUTES) && one_in(2))
		watch_attributes(p);
	else if (uses(USE_NAMES) && !one_in(3))
		watch_name(p);
	else
		watch_file(p);
}
