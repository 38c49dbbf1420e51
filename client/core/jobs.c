// SPDX-License-Identifier: MIT
/*
 * jobs.c - a pool of threads for work that may block: breaks that flush, asks, invalidations of everything. A job may
 * wait for another session, which may wait for another job here; so a thread is added whenever none is idle,
 * up to JOB_THREADS_MAX, and threads stay. They serve no FUSE request, so they may notify the kernel.
 *
 * The thread that became idle last is woken first, so that those which only a burst needed stay idle, and free their
 * buffers.
 */
#include "client/core/jobs.h"

#include "base/cond.h"
#include "base/limit.h"
#include "base/list.h"
#include "client/core/spawn.h"
#include "client/core/thread.h"
#include "client/core/usage/payer.h"

#include <errno.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdlib.h>

#define JOB_THREADS_MAX	32u
CFS_LIMIT(JOBS_QUEUED_MAX, 4096u, 4);
#define IDLE_MS		10000u		/* before a thread releases its buffers */

struct job {
	struct cfs_list link;
	void (*fn)(struct cfs_client *c, void *arg);
	void *arg;
	struct cfs_payer payer;
};

struct sleeper {
	struct cfs_list link;
	pthread_cond_t cond;
	bool woken;
};

struct cfs_jobs {
	struct cfs_client *c;
	pthread_mutex_t lock;
	struct cfs_list queue, sleepers;
	unsigned n_queued, n_threads, n_idle, threads_max, threads_extra;
	bool stop;
	pthread_t *threads;
};

static bool wake_one(struct cfs_jobs *j)
{
	struct sleeper *s;

	if (cfs_list_empty(&j->sleepers))
		return false;
	s = cfs_list_first(&j->sleepers, struct sleeper, link);
	cfs_list_del(&s->link);
	s->woken = true;
	pthread_cond_signal(&s->cond);
	return true;
}

static void sleep_until_woken(struct cfs_jobs *j, struct sleeper *s)
{
	const struct timespec until = cfs_cond_after(IDLE_MS);

	s->woken = false;
	cfs_list_add_head(&j->sleepers, &s->link);
	while (!s->woken && cfs_cond_wait(&s->cond, &j->lock, &until))
		;
	/* The first sleeper keeps them for the next job. */
	if (!s->woken && j->sleepers.next != &s->link) {
		pthread_mutex_unlock(&j->lock);
		cfs_thread_drop(j->c);
		pthread_mutex_lock(&j->lock);
	}
	while (!s->woken)
		pthread_cond_wait(&s->cond, &j->lock);
}

static void *job_main(void *arg)
{
	struct cfs_jobs *j = arg;
	struct sleeper sleeper;

	cfs_cond_init(&sleeper.cond);
	pthread_mutex_lock(&j->lock);
	for (;;) {
		struct job *job;

		if (cfs_list_empty(&j->queue)) {
			if (j->stop)
				break;
			j->n_idle++;
			sleep_until_woken(j, &sleeper);
			j->n_idle--;
			continue;
		}
		job = cfs_list_first(&j->queue, struct job, link);
		cfs_list_del(&job->link);
		j->n_queued--;
		pthread_mutex_unlock(&j->lock);
		cfs_payer_set(job->payer);
		job->fn(j->c, job->arg);
		free(job);
		pthread_mutex_lock(&j->lock);
	}
	pthread_mutex_unlock(&j->lock);
	pthread_cond_destroy(&sleeper.cond);
	return NULL;
}

int cfs_jobs_create(struct cfs_client *c, struct cfs_jobs **ret_jobs)
{
	return cfs_jobs_create_with(c, JOB_THREADS_MAX, ret_jobs);
}

int cfs_jobs_create_with(struct cfs_client *c, unsigned threads_max, struct cfs_jobs **ret_jobs)
{
	struct cfs_jobs *j = calloc(1, sizeof(*j));

	if (!j)
		return -ENOMEM;
	j->c = c;
	j->threads_max = threads_max;
	cfs_list_init(&j->queue);
	pthread_mutex_init(&j->lock, NULL);
	cfs_list_init(&j->sleepers);
	*ret_jobs = j;
	return 0;
}

static bool may_grow(const struct cfs_jobs *j)
{
	return !j->stop && j->n_threads < j->threads_max + j->threads_extra;
}

static int add_thread(struct cfs_jobs *j)
{
	pthread_t *threads = reallocarray(j->threads, j->n_threads + 1, sizeof(*threads));
	int rc;

	if (!threads)
		return -ENOMEM;
	j->threads = threads;
	rc = cfs_spawn(job_main, j, &threads[j->n_threads]);
	j->n_threads += !rc;
	return rc;
}

void cfs_jobs_allow_extra(struct cfs_jobs *j, unsigned extra)
{
	pthread_mutex_lock(&j->lock);
	j->threads_extra = extra;
	for (unsigned served = j->n_idle; extra && served < j->n_queued && may_grow(j); served++)
		if (add_thread(j))
			break;
	pthread_mutex_unlock(&j->lock);
}

int cfs_jobs_submit(struct cfs_jobs *j, void (*fn)(struct cfs_client *c, void *arg), void *arg)
{
	struct job *job = malloc(sizeof(*job));
	int rc = 0;

	if (!job)
		return -ENOMEM;
	job->fn = fn;
	job->arg = arg;
	job->payer = cfs_payer_current();
	pthread_mutex_lock(&j->lock);
	if (j->n_queued >= JOBS_QUEUED_MAX || j->stop) {
		rc = -EBUSY;
	} else {
		/* a woken thread still counts as idle until it runs: compare with what is queued */
		if (j->n_idle <= j->n_queued && may_grow(j)) {
			rc = add_thread(j);
			if (j->n_threads)
				rc = 0;
		}
		if (!rc) {
			cfs_list_add_tail(&j->queue, &job->link);
			j->n_queued++;
			wake_one(j);
			job = NULL;
		}
	}
	pthread_mutex_unlock(&j->lock);
	free(job);
	return rc;
}

void cfs_jobs_stop(struct cfs_jobs *j)
{
	pthread_mutex_lock(&j->lock);
	j->stop = true;
	while (wake_one(j))
		;
	pthread_mutex_unlock(&j->lock);
	for (unsigned i = 0; i < j->n_threads; i++)
		pthread_join(j->threads[i], NULL);
	j->n_threads = 0;
}

void cfs_jobs_destroy(struct cfs_jobs *j)
{
	if (!j)
		return;
	cfs_jobs_stop(j);
	pthread_mutex_destroy(&j->lock);
	free(j->threads);
	free(j);
}
