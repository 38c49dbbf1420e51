// SPDX-License-Identifier: MIT
/* write_window.c - see write_window.h. Concurrent updates may be lost, which only delays it. */
#include "client/data/writeback/write_window.h"

#include "base/base.h"
#include "client/data/object_size.h"

#define GROW_BELOW 3u /* round trips for one object; more means that it has waited in a queue */
#define SHRINK_ABOVE 4u

void cfs_write_window_init(struct cfs_write_window *w, uint64_t max_bytes)
{
	const uint64_t fit =
		cfs_min(max_bytes / cfs_object_bytes(), (uint64_t)CFS_WRITE_WINDOW_MAX);

	*w = (struct cfs_write_window){ .objects = CFS_WRITE_WINDOW_MIN,
					.max = cfs_max((unsigned)fit, CFS_WRITE_WINDOW_MIN) };
}

void cfs_write_window_round_trip(struct cfs_write_window *w, uint64_t ns)
{
	const uint64_t shortest = __atomic_load_n(&w->shortest_ns, __ATOMIC_RELAXED);

	if (!shortest || ns < shortest)
		__atomic_store_n(&w->shortest_ns, ns, __ATOMIC_RELAXED);
}

unsigned cfs_write_window_adapt(struct cfs_write_window *w, uint64_t ns)
{
	const uint64_t shortest = __atomic_load_n(&w->shortest_ns, __ATOMIC_RELAXED);
	unsigned objects = cfs_write_window(w);

	if (ns < GROW_BELOW * shortest && objects < w->max)
		objects++;
	else if (ns > SHRINK_ABOVE * shortest && objects > CFS_WRITE_WINDOW_MIN)
		objects--;
	__atomic_store_n(&w->objects, objects, __ATOMIC_RELAXED);
	return objects;
}
