/* SPDX-License-Identifier: MIT */
/* jobs.h - a pool of threads for work that may block; see jobs.c */
#ifndef CFS_CLIENT_JOBS_H
#define CFS_CLIENT_JOBS_H

struct cfs_client;
struct cfs_jobs;

int cfs_jobs_create(struct cfs_client *c, struct cfs_jobs **ret_jobs);
/* the same with another limit of threads */
int cfs_jobs_create_with(struct cfs_client *c, unsigned threads_max, struct cfs_jobs **ret_jobs);
/* run fn(arg) on a pool thread; -EBUSY when too many wait */
int cfs_jobs_submit(struct cfs_jobs *j, void (*fn)(struct cfs_client *c, void *arg), void *arg);
/* From now on the pool may grow to @extra threads beyond its limit, at once if jobs are queued. */
void cfs_jobs_allow_extra(struct cfs_jobs *j, unsigned extra);
/* runs what is queued, joins; later jobs are refused */
void cfs_jobs_stop(struct cfs_jobs *j);
/* the same, and frees it */
void cfs_jobs_destroy(struct cfs_jobs *j);

#endif
