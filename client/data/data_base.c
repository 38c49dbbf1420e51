// SPDX-License-Identifier: MIT
/* data_base.c - the context of each client, clocks and interruptible waits. */
#include "client/data/data_i.h"

#include <errno.h>
#include <time.h>

#define WAIT_SLICE_MS 100u

struct cfs_data_ctx *cfs_data_ctx_of(struct cfs_client *c)
{
	return __atomic_load_n(cfs_client_data(c), __ATOMIC_ACQUIRE);
}

void cfs_data_ctx_set(struct cfs_client *c, struct cfs_data_ctx *g)
{
	__atomic_store_n(cfs_client_data(c), g, __ATOMIC_RELEASE);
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

int cfs_data_wait(struct cfs_data_ctx *g, pthread_cond_t *cond, pthread_mutex_t *lock,
		  uint64_t *since_ms)
{
	if (!*since_ms)
		*since_ms = cfs_data_now_ms();
	cfs_cond_wait_ms(cond, lock, WAIT_SLICE_MS);
	return cfs_call_interrupted(g->c, cfs_data_now_ms() - *since_ms) ? -EINTR : 0;
}

void cfs_data_use(struct cfs_data *d)
{
	d->used_ms = cfs_data_now_ms();
	__atomic_store_n(&d->used, true, __ATOMIC_RELAXED);
}

int cfs_data_wait_idle(struct cfs_data *d)
{
	uint64_t since = 0;
	int rc = 0;

	while (!rc && cfs_data_cache_busy(d))
		rc = cfs_data_wait(d->g, &d->cond, &d->lock, &since);
	return rc;
}
