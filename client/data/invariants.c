// SPDX-License-Identifier: MIT
/* invariants.c - what is true of an inode whenever its lock is free. Test builds assert it. */
#include "client/data/read/read.h"

#define RANGES_MAX 16u /* that are checked, so that the cost does not grow with the file */

static void check_lease(const struct cfs_data *d)
{
	CFS_ASSERT(cfs_lease_mode(d) == CFS_LEASE_EXCL || !cfs_dirty_any(d));
	CFS_ASSERT(!cfs_acquire_is_opening(d) || !cfs_acquire_is_unleased(d));
	CFS_ASSERT(!cfs_acquire_is_reported_clean(d) || !cfs_dirty_pending_bytes(d));
	if (cfs_lease_mode(d) == CFS_LEASE_NONE) {
		CFS_ASSERT(!cfs_content_valid(d)->n);
		return;
	}
	CFS_ASSERT(!cfs_acquire_is_unleased(d) && !cfs_dirty_is_stranded(d) &&
		   !cfs_content_is_doomed(d));
	CFS_ASSERT(cfs_stored(d)->size <= cfs_attrs_size(d));
}

/* Whether the last ranges of @set are in order and apart, and lie in @whole. */
static bool ends_within(const struct cfs_rangeset *set, const struct cfs_rangeset *whole)
{
	for (uint32_t i = set->n - cfs_min(set->n, RANGES_MAX); i < set->n; i++) {
		const struct cfs_range r = set->v[i];

		if (r.off >= r.end || (i && set->v[i - 1].end >= r.off) ||
		    !cfs_rangeset_covers(whole, r.off, r.end))
			return false;
	}
	return true;
}

static void check_ranges(const struct cfs_data *d)
{
	const struct cfs_rangeset *dirty = cfs_dirty_ranges(d), *valid = cfs_content_valid(d);

	CFS_ASSERT(dirty->bytes <= cfs_content_held(d));
	CFS_ASSERT(ends_within(dirty, valid));
	CFS_ASSERT(cfs_lease_mode(d) != CFS_LEASE_EXCL || ends_within(cfs_dirty_flight(d), valid));
	CFS_ASSERT(cfs_rangeset_last(dirty).end <= cfs_attrs_size(d));
	CFS_ASSERT(cfs_content_is_busy(d) || !cfs_content_is_doomed(d));
	CFS_ASSERT(cfs_dirty_is_flushing(d) || !cfs_dirty_flight(d)->bytes);
	CFS_ASSERT(cfs_dirty_is_stranded(d) || !cfs_dirty_stranded(d)->bytes);
	CFS_ASSERT(cfs_dirty_total(d->g) >= cfs_dirty_pending_bytes(d) +
						    cfs_dirty_stranded(d)->bytes +
						    cfs_dirty_batched(d));
}

static void check_medium(const struct cfs_data *d)
{
	const enum cfs_lease_mode access = CFS_MEDIUM(d, access);

	CFS_ASSERT(access <= cfs_lease_mode(d));
	CFS_ASSERT(!access || (!cfs_lease_is_lowering(d) && !cfs_attrs_is_truncating(d)));
}

void cfs_data_check(const struct cfs_data *d)
{
	check_lease(d);
	check_ranges(d);
	check_medium(d);
}
