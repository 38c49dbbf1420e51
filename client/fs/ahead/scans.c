// SPDX-License-Identifier: MIT
/* scans.c - see scans_i.h. */
#include "client/fs/ahead/scans_i.h"

#include "base/hash.h"

#include <stdlib.h>

struct cfs_scan_step {
	struct cfs_dir_scans *scans;
	uint64_t dir;
	struct cfs_scan_progress progress;
};

struct cfs_dir_scan *cfs_dir_scans_lock(struct cfs_dir_scans *scans, uint64_t dir, bool create)
{
	struct cfs_dir_scan *set = scans->sets[cfs_hash_u64(dir) % CFS_SCAN_SETS], *oldest = set;

	pthread_mutex_lock(&scans->lock);
	for (struct cfs_dir_scan *scan = set; scan < set + CFS_SCAN_WAYS; scan++) {
		if (scan->dir == dir) {
			scan->used = ++scans->clock;
			return scan;
		}
		if (scan->used < oldest->used)
			oldest = scan;
	}
	if (!create)
		return NULL;
	*oldest = (struct cfs_dir_scan){ .dir = dir, .used = ++scans->clock };
	return oldest;
}

static struct cfs_scan_step *begin_step(struct cfs_dir_scans *scans, struct cfs_dir_scan *scan)
{
	const bool busy = scans->policy->jobs_max && scans->n_steps == scans->policy->jobs_max;
	struct cfs_scan_step *step;

	if (busy || scan->step || cfs_boot_ns() < scan->progress.rest_until_ns)
		return NULL;
	step = malloc(sizeof(*step));
	if (!step)
		return NULL;
	*step = (struct cfs_scan_step){ scans, scan->dir, scan->progress };
	scan->step = step;
	scan->misses = 0;
	scans->n_steps++;
	return step;
}

/* The scan may have been restarted or replaced meanwhile. */
static void end_step(struct cfs_scan_step *step)
{
	struct cfs_dir_scan *scan = cfs_dir_scans_lock(step->scans, step->dir, false);

	if (scan && scan->step == step) {
		scan->step = NULL;
		scan->progress = step->progress;
	}
	step->scans->n_steps--;
	pthread_mutex_unlock(&step->scans->lock);
	free(step);
}

static void run_step(struct cfs_client *c, void *arg)
{
	struct cfs_scan_step *step = arg;
	struct cfs_dir_page page = { .dir = step->dir,
				     .start = step->progress.cookie,
				     .bytes = cfs_thread_buf(cfs_thread_self(c)) };

	step->scans->policy->step(c, &page, &step->progress);
	end_step(step);
}

bool cfs_dir_scans_unlock(struct cfs_client *c, struct cfs_dir_scans *scans,
			  struct cfs_dir_scan *paid)
{
	struct cfs_scan_step *step = paid ? begin_step(scans, paid) : NULL;

	pthread_mutex_unlock(&scans->lock);
	if (!step)
		return false;
	if (!scans->policy->jobs_max)
		run_step(c, step);
	else if (cfs_jobs_submit(cfs_mds_of(c, step->dir)->jobs, run_step, step))
		end_step(step);
	return true;
}
