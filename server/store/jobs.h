/* SPDX-License-Identifier: MIT */
/*
 * jobs.h - runs the blocking commands of a zoned store on a helper thread, one job at a time: zone
 * reports, and the log of superblocks. A job counts as a device request in flight. On a device
 * without CFS_DEV_OPS_THREADS, which is in memory, a job ends inside cfs_zone_job_submit().
 */
#ifndef CFS_SERVER_STORE_JOBS_H
#define CFS_SERVER_STORE_JOBS_H

#include "base/clock.h"
#include "dev/dev.h"

#include <claudefs/disk.h>
#include <pthread.h>

struct cfs_store;

struct cfs_zone_job {
	/* It may use only the job's own memory, st->dev, st->root and st->jobs.super. */
	int (*work)(struct cfs_zone_job *job);
	void (*done)(struct cfs_zone_job *job, int result);
	bool writes_super; /* work() calls cfs_zone_job_write_super() */
	struct cfs_store *st;
	struct cfs_list link;
};

struct cfs_zone_jobs {
	struct cfs_list queue; /* bounded, because every job is a part of the store or a journal */
	struct cfs_zone_job *running;
	int result;
	struct cfs_dev_req timed; /* stands for the running job in the gauge */
	struct cfs_timer no_helper;
	struct cfs_disk_super super; /* as it was when the running job began */
	pthread_mutex_t root_lock; /* protects st->root and the next two */
	uint64_t vote_seq; /* of the superblock with the last vote */
	int vote_result;
};

void cfs_zone_jobs_init(struct cfs_store *st);
void cfs_zone_jobs_exit(struct cfs_store *st);
void cfs_zone_job_submit(struct cfs_store *st, struct cfs_zone_job *job);
/* A work() function, or a part of one. Return: 0 or -errno. */
[[nodiscard]] int cfs_zone_job_write_super(struct cfs_zone_job *job);
/* Writes the superblock at once, and so supersedes that of a job which has not written yet. */
[[nodiscard]] int cfs_zone_jobs_write_vote(struct cfs_store *st);

#endif
