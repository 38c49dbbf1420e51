/* SPDX-License-Identifier: MIT */
/*
 * lock_callers.h - a copy of who waits for file locks. Finding the dying ones reads /proc, which
 * must not hold up the lists of waiters. A set belongs to one thread, which frees `items`.
 */
#ifndef CFS_CLIENT_FS_LOCK_CALLERS_H
#define CFS_CLIENT_FS_LOCK_CALLERS_H

#include "client/fs/lock/locks.h"

struct cfs_lock_caller {
	uint64_t unique, cancel_ns;
	uint32_t pid;
};

struct cfs_lock_callers {
	struct cfs_lock_caller *items;
	uint32_t count, capacity; /* the limit on waiters bounds both */
	bool dying;
};

/* Without memory, the caller is left for the next look. */
void cfs_lock_callers_add(struct cfs_lock_callers *callers, const struct cfs_lock_waiter *w);
/* Removes the others, and sorts the set. */
void cfs_lock_callers_keep_dying(struct cfs_lock_callers *callers, cfs_gives_up_fn *gives_up);
/* The set is sorted and not empty. */
bool cfs_lock_callers_have(const struct cfs_lock_callers *callers, uint64_t unique);

#endif
