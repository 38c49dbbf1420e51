// SPDX-License-Identifier: MIT
/* parallel.c - see parallel.h. */
#include "dev/parallel.h"

#include "base/base.h"

#include <pthread.h>
#include <stdatomic.h>

#define STACK_BYTES (256u << 10)

struct loop {
	void (*fn)(void *arg, uint32_t index);
	void *arg;
	uint32_t count;
	_Atomic uint32_t next;
};

static void *work(void *arg)
{
	struct loop *loop = arg;
	uint32_t i;

	while ((i = atomic_fetch_add(&loop->next, 1)) < loop->count)
		loop->fn(loop->arg, i);
	return NULL;
}

void cfs_parallel_for(uint32_t count, uint32_t helpers, void (*fn)(void *arg, uint32_t index),
		      void *arg)
{
	struct loop loop = { .fn = fn, .arg = arg, .count = count };
	const uint32_t wanted = cfs_min(helpers, CFS_PARALLEL_HELPERS_MAX);
	pthread_t threads[CFS_PARALLEL_HELPERS_MAX];
	uint32_t started = 0;
	pthread_attr_t attr;

	if (wanted && !pthread_attr_init(&attr)) {
		pthread_attr_setstacksize(&attr, STACK_BYTES);
		while (started < wanted && !pthread_create(&threads[started], &attr, work, &loop))
			started++;
		pthread_attr_destroy(&attr);
	}
	work(&loop);
	while (started)
		pthread_join(threads[--started], NULL);
}
