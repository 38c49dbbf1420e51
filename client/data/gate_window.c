// SPDX-License-Identifier: MIT
/* gate_window.c - see gate_window.h. */
#include "client/data/gate_window.h"

#include <sys/statvfs.h>

#define BUDGET_SHARE 4u /* of dirtysize, and of the free space on the cache's disk */
#define AHEAD_FIRST (256 * CFS_KIB) /* read-ahead at the start of a file */
#define AHEAD_MAX (8 * CFS_MIB)

static uint64_t disk_free(const struct cfs_data *d)
{
	struct statvfs sv;

	return fstatvfs(d->g->store.dirfd, &sv) ? UINT64_MAX : (uint64_t)sv.f_bavail * sv.f_frsize;
}

uint64_t cfs_gate_budget(const struct cfs_data *d)
{
	const uint64_t bytes = cfs_min(d->g->p.dirty_bytes, disk_free(d)) / BUDGET_SHARE;

	return cfs_max(bytes, (uint64_t)CFS_GATE_SPAN);
}

static bool is_valid(const struct cfs_data *d, const struct cfs_gate_range *r)
{
	return r->off >= d->size ||
	       cfs_rangeset_covers(&d->valid, r->off, cfs_min(r->end, d->size));
}

/* Read-ahead grows with the valid run that leads up to the range. */
static struct cfs_range to_fetch(const struct cfs_data *d, const struct cfs_gate_range *r)
{
	const uint64_t off = cfs_align_down(r->off, d->g->page_bytes);
	uint64_t ahead = off ? 0 : AHEAD_FIRST;
	struct cfs_range run;

	if (is_valid(d, r))
		return (struct cfs_range){ 0, 0 };
	if (off && cfs_rangeset_next(&d->valid, off - 1, &run) && run.off < off)
		ahead = cfs_min(off - run.off, cfs_min(AHEAD_MAX, d->g->p.cache_bytes / 32));
	return (struct cfs_range){ off, cfs_min(cfs_align_up(r->end, d->g->page_bytes) + ahead,
						d->size) };
}

/* Twice the bytes, because other gates may use the same free space. */
static bool disk_has(const struct cfs_data *d, uint64_t bytes)
{
	return disk_free(d) >= 2 * bytes;
}

static bool has_space(const struct cfs_data *d, uint64_t bytes)
{
	return cfs_data_cache_fits(d->g, bytes) && disk_has(d, bytes);
}

bool cfs_gate_may_continue(const struct cfs_data *d)
{
	return __atomic_load_n(&d->g->dirty_bytes, __ATOMIC_RELAXED) <= d->g->p.dirty_bytes &&
	       has_space(d, cfs_gate_budget(d));
}

int cfs_gate_make_space(struct cfs_data *d, const struct cfs_gate_ranges *wanted, bool writing)
{
	uint64_t bytes = writing ? cfs_gate_budget(d) : 0;

	for (uint32_t i = 0; i < wanted->n; i++) {
		const struct cfs_range r = to_fetch(d, &wanted->range[i]);

		bytes += r.end - r.off;
	}
	if (d->valid.n <= CFS_DATA_VALID_RANGES) {
		if (!bytes || has_space(d, bytes))
			return 0;
		cfs_data_evict_others(d, disk_has(d, bytes) ? cfs_data_cacheable(d->g) : 0);
		if (has_space(d, bytes) || !d->cf.blocks.bytes ||
		    (d->cf.blocks.bytes < bytes && disk_has(d, bytes)))
			return 0;
	}
	cfs_data_gate_shut(d);
	return cfs_data_cache_empty(d);
}

int cfs_gate_fetch(struct cfs_data *d, const struct cfs_gate_ranges *wanted)
{
	uint64_t fetched = 0;
	int rc = 0;

	for (uint32_t i = 0; i < wanted->n && !rc; i++) {
		const struct cfs_range r = to_fetch(d, &wanted->range[i]);

		rc = cfs_data_complete_range(d, r.off, r.end, &fetched);
	}
	return rc;
}

bool cfs_gate_window(const struct cfs_data *d, const struct cfs_gate_ranges *wanted, bool writing,
		     struct cfs_gate_ranges *ret_window)
{
	const uint64_t limit = writing ? CFS_CACHE_FAR : UINT64_MAX;
	struct cfs_rangeset window = { 0 };
	struct cfs_range r;

	for (uint32_t i = 0; i < wanted->n; i++)
		if (!is_valid(d, &wanted->range[i]))
			return false;
	if (d->size < limit)
		cfs_rangeset_add(&window, d->size, limit);
	for (uint32_t i = 0; i < wanted->n; i++)
		if (cfs_rangeset_next(&d->valid, wanted->range[i].off, &r))
			cfs_rangeset_add(&window, r.off, r.end);
	for (uint32_t i = 0; i < d->valid.n && window.n < CFS_GATE_RANGES_MAX; i++)
		cfs_rangeset_add(&window, d->valid.v[i].off, d->valid.v[i].end);
	*ret_window = (struct cfs_gate_ranges){ .n = window.n };
	for (uint32_t i = 0; i < window.n; i++)
		ret_window->range[i] = (struct cfs_gate_range){ window.v[i].off, window.v[i].end };
	cfs_rangeset_clear(&window);
	return true;
}
