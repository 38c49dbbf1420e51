// SPDX-License-Identifier: MIT
/*
 * removals.c - see removals.h. A thread loses its number once WAYS other threads of its set have
 * removed or created something since it did, which takes about SETS * WAYS threads in all.
 */
#include "client/fs/removals.h"

#include "base/boottime.h"
#include "base/cond.h"

#include <pthread.h>
#include <stdatomic.h>
#include <string.h>

#define SETS 251u
#define WAYS 8u
#define CREATIONS 4u

static struct set {
	pthread_mutex_t lock;
	struct way {
		uint32_t tid;
		uint16_t number; /* 0: ended */
		uint64_t created[CREATIONS]; /* most recent first; 0: none */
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

/* Makes the thread's way the most recent one. */
static struct way *use(struct set *set, uint32_t tid)
{
	const struct way *way = find(set, tid);
	const struct way own = way->tid == tid ? *way : (struct way){ .tid = tid };

	memmove(set->ways + 1, set->ways, (size_t)(way - set->ways) * sizeof(*way));
	set->ways[0] = own;
	return set->ways;
}

uint16_t cfs_removal_number(uint32_t tid)
{
	struct set *set = &sets[tid % SETS];

	if (!tid)
		return 0;
	CFS_LOCKED(&set->lock);
	struct way *way = use(set, tid);

	way->number = way->number ?: next_number();
	return way->number;
}

void cfs_removal_note_creation(uint32_t tid, uint64_t name)
{
	struct set *set = &sets[tid % SETS];

	if (!tid)
		return;
	CFS_LOCKED(&set->lock);
	uint64_t *created = use(set, tid)->created;

	memmove(created + 1, created, (CREATIONS - 1) * sizeof(*created));
	created[0] = name;
}

bool cfs_removal_take_creation(uint32_t tid, uint64_t name)
{
	struct set *set = &sets[tid % SETS];

	CFS_LOCKED(&set->lock);
	struct way *way = find(set, tid);

	for (size_t i = 0; tid && way->tid == tid && i < CREATIONS; i++) {
		if (way->created[i] != name)
			continue;
		memmove(way->created + i, way->created + i + 1, (CREATIONS - 1 - i) * sizeof(name));
		way->created[CREATIONS - 1] = 0;
		return true;
	}
	return false;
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
