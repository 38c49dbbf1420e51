// SPDX-License-Identifier: MIT
/* lock_callers.c - see lock_callers.h. */
#include "client/fs/lock/lock_callers.h"

#include <stdlib.h>

#define FIRST_CAPACITY 16u

void cfs_lock_callers_add(struct cfs_lock_callers *callers, const struct cfs_lock_waiter *w)
{
	if (callers->count == callers->capacity) {
		const uint32_t capacity =
			callers->capacity ? 2 * callers->capacity : FIRST_CAPACITY;
		struct cfs_lock_caller *items =
			reallocarray(callers->items, capacity, sizeof(*items));

		if (!items)
			return;
		callers->items = items;
		callers->capacity = capacity;
	}
	callers->items[callers->count++] =
		(struct cfs_lock_caller){ w->unique, w->cancel_ns, w->pid };
}

static int by_request(const void *lhs, const void *rhs)
{
	const struct cfs_lock_caller *a = lhs, *b = rhs;

	return (a->unique > b->unique) - (a->unique < b->unique);
}

void cfs_lock_callers_keep_dying(struct cfs_lock_callers *callers, cfs_gives_up_fn *gives_up)
{
	uint32_t kept = 0;

	for (uint32_t i = 0; i < callers->count; i++)
		if (gives_up(callers->items[i].pid, callers->items[i].cancel_ns))
			callers->items[kept++] = callers->items[i];
	callers->count = kept;
	callers->dying = true;
	if (kept)
		qsort(callers->items, kept, sizeof(callers->items[0]), by_request);
}

bool cfs_lock_callers_have(const struct cfs_lock_callers *callers, uint64_t unique)
{
	const struct cfs_lock_caller key = { .unique = unique };

	return bsearch(&key, callers->items, callers->count, sizeof(key), by_request);
}
