// SPDX-License-Identifier: MIT
/*
 * removals.c - see removals.h. A thread loses its number once WAYS other threads of its set have
 * removed something since it did, which takes about SETS * WAYS threads in all.
 */
#include "client/fs/removals.h"

#include "base/boottime.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define SETS 251u
#define WAYS 8u

static struct set {
	pthread_mutex_t lock;
	struct way {
		uint32_t tid;
		uint16_t number; /* 0: ended */
	} ways[WAYS]; /* most recent first */
} sets[SETS] = { [0 ... SETS - 1] = { .lock = PTHREAD_MUTEX_INITIALIZER } };

/* A daemon that takes a mount over does not start where the last one did. */
static uint16_t next_number(void)
{
	static _Atomic uint64_t last;
	uint64_t unset = 0;

	if (!last)
		atomic_compare_exchange_strong(&last, &unset, cfs_boot_ns());
	return (uint16_t)(++last % UINT16_MAX + 1);
}

/* The thread's way, or the least recent one. */
static struct way *find(struct set *set, uint32_t tid)
{
	struct way *way = set->ways;

	while (way < set->ways + WAYS - 1 && way->tid != tid)
		way++;
	return way;
}

uint16_t cfs_removal_number(uint32_t tid)
{
	struct set *set = &sets[tid % SETS];
	struct way *way;
	uint16_t number;

	if (!tid)
		return 0;
	pthread_mutex_lock(&set->lock);
	way = find(set, tid);
	number = way->tid == tid && way->number ? way->number : next_number();
	memmove(set->ways + 1, set->ways, (size_t)(way - set->ways) * sizeof(*way));
	set->ways[0] = (struct way){ tid, number };
	pthread_mutex_unlock(&set->lock);
	return number;
}

void cfs_removal_end(uint32_t tid)
{
	struct set *set = &sets[tid % SETS];
	struct way *way;

	if (!tid)
		return;
	pthread_mutex_lock(&set->lock);
	way = find(set, tid);
	if (way->tid == tid)
		way->number = 0;
	pthread_mutex_unlock(&set->lock);
}
