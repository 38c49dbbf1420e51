// SPDX-License-Identifier: MIT
/* data_base.c - the context of each client, clocks and interruptible waits. */
#include "client/data/data_i.h"

#include "client/core/stall.h"

#include <stdio.h>
#include <time.h>

#define WAIT_SLICE_MS 100u

struct cfs_data_ctx *cfs_data_ctx_of(struct cfs_client *c)
{
	return __atomic_load_n(cfs_client_data(c), __ATOMIC_ACQUIRE);
}

int cfs_data_cachedir(struct cfs_client *c)
{
	return cfs_data_ctx_of(c)->store.dirfd;
}

uint64_t cfs_data_now_ms(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_MONOTONIC, &ts);
	return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

struct cfs_time cfs_data_time(void)
{
	struct timespec ts;

	clock_gettime(CLOCK_REALTIME, &ts);
	return (struct cfs_time){
		.sec = cfs_cpu_to_le64((uint64_t)ts.tv_sec),
		.nsec = cfs_cpu_to_le32((uint32_t)ts.tv_nsec),
	};
}

int cfs_data_errno(int rc)
{
	if (rc <= 0)
		return rc;
	if (rc == CFS_E_UNAPPLIED)
		return -ERESTART;
	return rc < 512 ? -rc : -EIO;
}

int cfs_data_wait_on(struct cfs_data_ctx *g, pthread_cond_t *cond, pthread_mutex_t *lock,
		     uint64_t *since_ms)
{
	uint64_t waited_ms;

	if (!*since_ms)
		*since_ms = cfs_data_now_ms();
	cfs_cond_wait_ms(cond, lock, WAIT_SLICE_MS);
	waited_ms = cfs_data_now_ms() - *since_ms;
	if (cfs_call_interrupted(g->c, waited_ms))
		return -EINTR;
	return cfs_stall_any(g->c) ? cfs_stall_count_behind(g->c, waited_ms) : 0;
}

void cfs_data_use(struct cfs_data *d)
{
	d->used_ms = cfs_data_now_ms();
	__atomic_store_n(&d->used, true, __ATOMIC_RELAXED);
}

uint32_t cfs_data_ms_until(uint64_t deadline_ms)
{
	return (uint32_t)(deadline_ms - cfs_min(deadline_ms, cfs_data_now_ms()));
}

static void before_unlock(const struct cfs_data *d)
{
	if (cfs_unlikely(cfs_test_asserts))
		d->g->check(d);
}

struct cfs_data *cfs_data_lock(struct cfs_data *d)
{
	if (d)
		pthread_mutex_lock(&d->lock);
	return d;
}

void cfs_data_unlock(struct cfs_data *d)
{
	before_unlock(d);
	pthread_mutex_unlock(&d->lock);
}

void cfs_data_unlock_scope(struct cfs_data *const *d)
{
	cfs_data_unlock(*d);
}

int cfs_data_wait(struct cfs_data *d, uint64_t *since_ms)
{
	before_unlock(d);
	return cfs_data_wait_on(d->g, &d->cond, &d->lock, since_ms);
}

void cfs_data_sleep(struct cfs_data *d)
{
	before_unlock(d);
	pthread_cond_wait(&d->cond, &d->lock);
}

void cfs_data_sleep_ms(struct cfs_data *d, uint64_t ms)
{
	before_unlock(d);
	cfs_cond_wait_ms(&d->cond, &d->lock, ms);
}

bool cfs_data_sleep_until(struct cfs_data *d, uint64_t deadline_ms)
{
	const uint32_t left_ms = cfs_data_ms_until(deadline_ms);

	if (left_ms)
		cfs_data_sleep_ms(d, left_ms);
	return left_ms;
}

void cfs_data_wake(struct cfs_data *d)
{
	pthread_cond_broadcast(&d->cond);
}

void cfs_data_path(const struct cfs_data *d, char *buf, size_t size)
{
	if (d->g->p.path)
		d->g->p.path(d->g->c, d->ino, buf, size);
	else
		snprintf(buf, size, "<inode %" PRIu64 ">", d->ino);
}
