/* SPDX-License-Identifier: MIT */
/*
 * write_window.h - how many objects one write-back keeps in flight. Like the read-ahead window, it
 * tends to three times the rate multiplied by the shortest round trip. Any thread.
 */
#ifndef CFS_CLIENT_DATA_WRITEBACK_WRITE_WINDOW_H
#define CFS_CLIENT_DATA_WRITEBACK_WRITE_WINDOW_H

#include "base/limit.h"

#include <stdint.h>

CFS_LIMIT(CFS_WRITE_WINDOW_MIN, 8u, 2); /* objects of 4 MiB */
#define CFS_WRITE_WINDOW_MAX 64u

struct cfs_write_window {
	unsigned objects; /* atomic */
	unsigned max;
	uint64_t shortest_ns; /* atomic; 0: unknown */
};

void cfs_write_window_init(struct cfs_write_window *w, uint64_t max_bytes);
/* A COMMIT, which is short and waits for a disk like an object does, has taken this long. */
void cfs_write_window_round_trip(struct cfs_write_window *w, uint64_t ns);
/* With a full window, the oldest object has taken this long. Returns the new window. */
unsigned cfs_write_window_adapt(struct cfs_write_window *w, uint64_t ns);

static inline unsigned cfs_write_window(const struct cfs_write_window *w)
{
	return __atomic_load_n(&w->objects, __ATOMIC_RELAXED);
}

#endif
