// SPDX-License-Identifier: MIT
/* admit.c - secures space and quota before a write is accepted. Requests drop the inode's lock. */
#include "client/core/grant.h"
#include "client/data/dirty/dirty_i.h"

CFS_LIMIT(LOOKUPS_MAX, 8u, 1); /* extent requests for one write; st_blocks is an estimate beyond */

/* 0 if the extents around [off, end) are known; otherwise -ENODATA. */
static int know_extents(struct cfs_data *d, uint64_t off, uint64_t end, struct cfs_admission *a)
{
	struct cfs_range known;

	off = cfs_align_down(off, cfs_alloc_unit(cfs_stored(d)->flags));
	if (cfs_rangeset_next(&cfs_stored(d)->map.known, off, &known) && known.off <= off)
		off = known.end;
	if (off >= cfs_align_up(end, cfs_alloc_unit(cfs_stored(d)->flags)) ||
	    !cfs_stored(d)->alloc || cfs_stored(d)->is_inline || cfs_lease_is_recalled(d) ||
	    a->lookups++ >= LOOKUPS_MAX)
		return 0;
	a->lookup_off = off;
	return -ENODATA;
}

static uint64_t unused_reservation(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	uint64_t bytes = 0;

	for (const struct cfs_ext *e = cfs_extcache_next(&cfs_stored(d)->map, off);
	     e && e->off < end; e = cfs_extcache_next(&cfs_stored(d)->map, e->end))
		if (e->flags & CFS_EXT_RESERVED)
			bytes += cfs_rangeset_missing(cfs_dirty_ranges(d), cfs_max(off, e->off),
						      cfs_min(end, e->end));
	return bytes;
}

/* Grants come with heartbeats, which the leader does not answer once a recall is long overdue. */
static bool is_recalled(void *d)
{
	return cfs_lease_is_recalled(d);
}

/*
 * A recall may be waiting for the write's pages. write(2) still waits for the verdict: on a full
 * cluster the recall could not store its bytes, and would discard them.
 */
static bool may_await_grant(const struct cfs_data *d, bool mapped)
{
	return !cfs_lease_is_recalled(d) || !mapped;
}

/* One round trip to the leader, without the lock. */
static int ask_for_grant(struct cfs_data *d, uint64_t bytes, struct cfs_admission *a)
{
	int rc;

	cfs_data_unlock(d);
	rc = cfs_grant_wait(d->g->c, d->ino, bytes, &a->since_ns, is_recalled, d);
	if (rc == -EBUSY) /* space is scarce, and stored data takes less than its grant */
		cfs_dirty_kick(d->g);
	cfs_data_lock(d);
	if (!rc)
		d->dirty.space.granted += bytes;
	a->refused = rc == -ENOSPC;
	return cfs_given_up(rc) ? rc : -EAGAIN;
}

int cfs_dirty_admit(struct cfs_data *d, uint64_t off, uint64_t end, bool mapped,
		    struct cfs_admission *a)
{
	uint64_t bytes = cfs_rangeset_missing(cfs_dirty_ranges(d), off, end),
		 need = bytes ? cfs_dirty_space_shortfall(d, bytes) : 0, reserved;
	int rc = cfs_dirty_is_dense(d) ? 0 : know_extents(d, off, end, a);

	if (!rc && cfs_dirty_is_limited(d))
		rc = cfs_dirty_quota_admit(d, cfs_dirty_blocks_missing(d, off, end), a);
	if (rc || cfs_dirty_space_take(d, need))
		return rc;
	rc = know_extents(d, off, end, a);
	if (rc)
		return rc;
	/* A reservation includes its overhead, and the rewrite of a partly filled block. */
	reserved = unused_reservation(d, off, end);
	reserved = reserved && bytes - reserved < CFS_ALLOC_BLOCK ? need : cfs_min(reserved, need);
	if (cfs_dirty_space_take(d, need - reserved)) {
		d->dirty.space.reserved += reserved;
		return 0;
	}
	if (a->refused && !mapped)
		return -ENOSPC;
	if (!a->refused && may_await_grant(d, mapped))
		return ask_for_grant(d, need - reserved, a);
	d->dirty.space.uncovered = true;
	return 0;
}
