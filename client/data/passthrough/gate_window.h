/* SPDX-License-Identifier: MIT */
/*
 * gate_window.h - the part of a file that its gate lets through. Private to client/data.
 *
 * The window is a subset of the valid ranges, plus everything beyond the end of the file. The
 * client fetches what waiting processes need, and frees cache space by shutting the gate and
 * dropping clean data. A file can therefore be larger than the cache or its disk.
 * All functions need d->lock.
 */
#ifndef CFS_CLIENT_GATE_WINDOW_H
#define CFS_CLIENT_GATE_WINDOW_H

#include "client/data/passthrough/passthrough.h"

#define CFS_GATE_FETCHERS_MAX 16u /* of one file: half of the threads that serve a shard's gates */

/* ---- gate_take.c ---- */

extern const struct cfs_medium cfs_gate_medium;
/* How many bytes writers may add before they wait for the client again. */
uint64_t cfs_gate_budget(const struct cfs_data *d);
/* Can the cache's disk take @bytes more? And the cache as well? */
bool cfs_gate_disk_has(const struct cfs_data *d, uint64_t bytes);
bool cfs_gate_has_space(const struct cfs_data *d, uint64_t bytes);

/* ---- gate_window.c ---- */

/* What the processes that wait at a gate need. */
struct cfs_gate_needs {
	struct cfs_range fetch; /* the oldest missing range that no thread fetches; or empty */
	unsigned n_unclaimed; /* such ranges, if they do not overlap that one */
	struct cfs_gate_range wanted; /* what a process waits for, and `fetch` is to complete */
	unsigned n_valid; /* ranges that only have to enter the window */
};

struct cfs_gate_needs cfs_gate_needs(const struct cfs_data *d,
				     const struct cfs_gate_ranges *wanted);
/* Makes space for @fetch, and for the budget if @writing. 0 or -errno; drops the lock. */
int cfs_gate_make_space(struct cfs_data *d, struct cfs_range fetch, bool writing);
/* Fetches @needs->fetch, with read-ahead. Returns as cfs_read_fill_all(); drops the lock. */
int cfs_gate_fetch(struct cfs_data *d, const struct cfs_gate_needs *needs);
/* The window, which includes the valid ranges of @wanted. */
void cfs_gate_window(const struct cfs_data *d, const struct cfs_gate_ranges *wanted, bool writing,
		     struct cfs_gate_ranges *ret_window);
/* @how is CFS_GATE_TAKE or CFS_GATE_CLOSE. True: something was written. */
bool cfs_gate_ask(struct cfs_data *d, unsigned long how);

#endif
