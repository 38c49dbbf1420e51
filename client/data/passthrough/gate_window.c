// SPDX-License-Identifier: MIT
/* gate_window.c - see gate_window.h. */
#include "client/data/passthrough/gate_window.h"

#define STEP_BYTES (128 * CFS_KIB) /* as the kernel's read-ahead on the plain path */

static bool is_valid(const struct cfs_data *d, const struct cfs_gate_range *r)
{
	return r->off >= cfs_attrs_size(d) ||
	       cfs_rangeset_covers(cfs_content_valid(d), r->off,
				   cfs_min(r->end, cfs_attrs_size(d)));
}

/* The missing pages of @r. A scan takes a larger step, so that not each small read has to wait. */
static struct cfs_range to_fetch(const struct cfs_data *d, const struct cfs_gate_range *r)
{
	uint64_t end = cfs_align_up(r->end, d->g->page_bytes);
	struct cfs_range gap, run;

	if (is_valid(d, r) ||
	    !cfs_rangeset_gap(cfs_content_valid(d), cfs_align_down(r->off, d->g->page_bytes), end,
			      &gap))
		return (struct cfs_range){ 0, 0 };
	if (gap.off && cfs_rangeset_next(cfs_content_valid(d), gap.off - 1, &run) &&
	    run.off < gap.off && cfs_readahead_in_scan(d))
		end = cfs_max(end, gap.off + cfs_min(gap.off - run.off, STEP_BYTES));
	return (struct cfs_range){ gap.off, cfs_min(end, cfs_attrs_size(d)) };
}

struct cfs_gate_needs cfs_gate_needs(const struct cfs_data *d, const struct cfs_gate_ranges *wanted)
{
	struct cfs_gate_needs needs = { 0 };

	for (uint32_t i = 0; i < wanted->n; i++) {
		const struct cfs_range missing = to_fetch(d, &wanted->range[i]);
		struct cfs_range r;

		needs.n_valid += missing.off == missing.end;
		if (missing.off == missing.end ||
		    cfs_rangeset_within(&d->pt.fetching, missing.off, missing.end, &r) ||
		    (missing.off < needs.fetch.end && needs.fetch.off < missing.end))
			continue;
		if (!needs.n_unclaimed) {
			needs.fetch = missing;
			needs.wanted = wanted->range[i];
		}
		needs.n_unclaimed++;
	}
	return needs;
}

int cfs_gate_make_space(struct cfs_data *d, struct cfs_range fetch, bool writing)
{
	uint64_t bytes = writing ? cfs_gate_budget(d) : 0;

	if (fetch.off < fetch.end)
		bytes += fetch.end - fetch.off + d->pt.fetching.bytes;
	if (cfs_content_valid(d)->n <= CFS_DATA_VALID_RANGES) {
		if (!bytes || cfs_gate_has_space(d, bytes))
			return 0;
		cfs_content_evict_others(
			d, cfs_gate_disk_has(d, bytes) ? cfs_content_cacheable(d->g) : 0);
		if (cfs_gate_has_space(d, bytes) || !CFS_MEDIUM_FILE(d)->blocks.bytes ||
		    (CFS_MEDIUM_FILE(d)->blocks.bytes < bytes && cfs_gate_disk_has(d, bytes)))
			return 0;
	}
	CFS_MEDIUM(d, shut);
	return cfs_writeback_and_drop(d);
}

int cfs_gate_fetch(struct cfs_data *d, const struct cfs_gate_needs *needs)
{
	const uint64_t needed_end = cfs_align_up(needs->wanted.end, d->g->page_bytes);
	const struct cfs_range range = needs->fetch;
	const struct cfs_payer own = cfs_payer_set(d->opener);
	uint64_t fetched = 0;
	int rc;

	cfs_rangeset_add(&d->pt.fetching, range.off, range.end);
	cfs_readahead_note(d, range.off, range.end);
	rc = cfs_read_fill(d, range.off, range.end, &fetched);
	if (rc == -EIO && needed_end < range.end) /* the damage may lie in the rest of the step */
		rc = cfs_read_fill(d, range.off, needed_end, &fetched);
	cfs_rangeset_del(&d->pt.fetching, range.off, range.end);
	if (!d->pt.fetching.n)
		cfs_rangeset_clear(&d->pt.fetching);
	cfs_payer_set(own);
	return rc;
}

void cfs_gate_window(const struct cfs_data *d, const struct cfs_gate_ranges *wanted, bool writing,
		     struct cfs_gate_ranges *ret_window)
{
	const uint64_t limit = writing ? CFS_CACHE_FAR : UINT64_MAX;
	struct cfs_rangeset window = { 0 };
	struct cfs_range r;

	if (cfs_attrs_size(d) < limit)
		cfs_rangeset_add(&window, cfs_attrs_size(d), limit);
	for (uint32_t i = 0; i < wanted->n && window.n < CFS_GATE_RANGES_MAX; i++)
		if (cfs_rangeset_next(cfs_content_valid(d), wanted->range[i].off, &r))
			cfs_rangeset_add(&window, r.off, r.end);
	for (uint32_t i = 0; i < cfs_content_valid(d)->n && window.n < CFS_GATE_RANGES_MAX; i++)
		cfs_rangeset_add(&window, cfs_content_valid(d)->v[i].off,
				 cfs_content_valid(d)->v[i].end);
	*ret_window = (struct cfs_gate_ranges){ .n = window.n };
	for (uint32_t i = 0; i < window.n; i++)
		ret_window->range[i] = (struct cfs_gate_range){ window.v[i].off, window.v[i].end };
	cfs_rangeset_clear(&window);
}
