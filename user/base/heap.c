// SPDX-License-Identifier: MIT
/* heap.c - see heap.h. */
#include "base/heap.h"

#include "base/base.h"

#include <claudefs/types.h>
#include <malloc.h>
#include <time.h>

/* Buffers for one request stay in the heap, which saves their page faults. */
#define HEAP_BUFFER_MAX (CFS_OBJECT_MAX + (256 << 10))
#define PAUSE_MIN_NS (5 * CFS_NSEC_PER_SEC)
#define PAUSE_MAX_NS (30 * CFS_NSEC_PER_SEC)
#define PAUSE_PER_CPU_TIME 1000u /* it holds the arenas' locks, so a large heap waits longer */

void cfs_heap_bound(void)
{
	/*
	 * By default, freeing a large buffer raises these thresholds, to 32 and 64 MiB at most. Each
	 * thread's arena then keeps that much at its end, where malloc_trim() does not release it.
	 */
	mallopt(M_MMAP_THRESHOLD, HEAP_BUFFER_MAX);
	mallopt(M_TRIM_THRESHOLD, HEAP_BUFFER_MAX);
}

static uint64_t thread_cpu_ns(void)
{
	struct timespec time;

	clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
	return (uint64_t)time.tv_sec * CFS_NSEC_PER_SEC + (uint64_t)time.tv_nsec;
}

uint64_t cfs_heap_trim(void)
{
	const uint64_t start_ns = thread_cpu_ns();
	uint64_t pause_ns;

	malloc_trim(0);
	pause_ns = (thread_cpu_ns() - start_ns) * PAUSE_PER_CPU_TIME;
	return cfs_min(cfs_max(pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS);
}
