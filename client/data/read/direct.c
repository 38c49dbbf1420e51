// SPDX-License-Identifier: MIT
/*
 * direct.c - reads that go from stored objects to the caller's buffer, past the cache.
 *
 * Objects never change, so a read takes effect when it is planned under the lease, and holds nothing
 * of the file afterwards. Whatever cannot be planned, or fails later, takes the ordinary path.
 */
#include "client/data/read/plan.h"

/* Is the file's content exactly what the cluster has? */
static bool is_settled(const struct cfs_data *d)
{
	return cfs_lease_mode(d) != CFS_LEASE_NONE && !cfs_lease_is_recalled(d) &&
	       !cfs_attrs_is_truncating(d) && !cfs_pages_have_writers(d) &&
	       !cfs_attrs_is_resizing(d) && !cfs_stored(d)->is_inline && !cfs_attrs_is_gone(d) &&
	       cfs_medium_is_plain(d) && !cfs_dirty_pending(d) &&
	       cfs_attrs_size(d) == cfs_stored(d)->size && cfs_client_live(d->g->c, d->ino);
}

bool cfs_direct_plan(struct cfs_data *d, void *buf, uint64_t size, uint64_t off,
		     struct cfs_read_plan *ret)
{
	struct cfs_read_cursor at = { .buf = buf, .off = off, .pos = off };

	CFS_DATA_LOCKED(d);
	cfs_data_use(d);
	ret->end = at.end =
		off + cfs_min(size, cfs_attrs_size(d) - cfs_min(cfs_attrs_size(d), off));
	return size <= CFS_OBJECT_MAX && is_settled(d) &&
	       !cfs_plan_make(d, cfs_plan_view(d, false), &at, ret) && ret->end == at.end &&
	       ret->n_fetches <= CFS_DIRECT_PIECES_MAX;
}

int64_t cfs_data_read_direct(struct cfs_data *d, void *buf, uint64_t size, uint64_t off)
{
	struct cfs_read_plan plan;

	if (cfs_readahead_note_direct(d, size, off) || !cfs_direct_plan(d, buf, size, off, &plan))
		return cfs_data_read(d, buf, size, off);
	cfs_data_fetch(d->g, d->ino, plan.fetches, plan.n_fetches);
	for (unsigned i = 0; i < plan.n_fetches; i++)
		free(plan.fetches[i].bounce);
	for (unsigned i = 0; i < plan.n_fetches; i++) {
		if (cfs_given_up(plan.fetches[i].rc))
			return plan.fetches[i].rc;
		if (plan.fetches[i].rc)
			return cfs_data_read(d, buf, size, off);
	}
	return (int64_t)(plan.end - off);
}
