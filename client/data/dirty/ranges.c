// SPDX-License-Identifier: MIT
/* ranges.c - moves bytes between clean, dirty and in flight, and charges them to the mount. */
#include "client/data/dirty/dirty_i.h"

#define RETRY_MIN_MS 100u
#define RETRY_MAX_MS 10000u

uint64_t cfs_dirty_total(const struct cfs_data_ctx *g)
{
	return __atomic_load_n(&g->dirty.bytes, __ATOMIC_RELAXED);
}

/*
 * A shard that is down can hold all of the limit. The others may therefore go on with an eighth
 * each up to one and a half times the limit, and beyond that with one write at a time.
 */
bool cfs_dirty_fits(const struct cfs_data *d, uint64_t size, uint64_t limit)
{
	const struct cfs_dirty_queue *q = cfs_dirty_queue_of(d->g, d->ino);
	const uint64_t own = __atomic_load_n(&q->dirty_bytes, __ATOMIC_RELAXED);
	const uint64_t all = cfs_dirty_total(d->g) + size;

	return all <= limit || !own || (own + size <= limit / 8 && all <= limit + limit / 2);
}

static void wake_writers(struct cfs_data_ctx *g)
{
	CFS_LOCKED(&g->dirty.lock);
	pthread_cond_broadcast(&g->dirty.throttle_cond);
}

void cfs_dirty_add(struct cfs_data *d, uint64_t off, uint64_t end)
{
	CFS_TEST_ASSERT(cfs_lease_mode(d) == CFS_LEASE_EXCL);
	cfs_dirty_charge(d, cfs_rangeset_add(&d->dirty.ranges, off, end));
}

static void clear(struct cfs_data *d, struct cfs_rangeset *set)
{
	cfs_dirty_uncharge(d, set->bytes);
	cfs_rangeset_clear(set);
}

bool cfs_dirty_cut(struct cfs_data *d, uint64_t size)
{
	const uint64_t unit = cfs_alloc_unit(cfs_stored(d)->flags),
		       last = cfs_align_down(size, unit);

	cfs_dirty_uncharge(d, cfs_rangeset_del(&d->dirty.ranges, size, UINT64_MAX));
	cfs_rangeset_del(&d->dirty.space.fresh, cfs_align_up(size, unit), UINT64_MAX);
	return last < size && cfs_rangeset_covers(&d->dirty.space.fresh, last, size) &&
	       cfs_rangeset_last(&d->dirty.ranges).end <= last;
}

void cfs_dirty_discard(struct cfs_data *d, int err)
{
	if (err && (cfs_dirty_any(d) || cfs_dirty_is_flushing(d))) {
		cfs_err("inode %" PRIu64 ": lost %" PRIu64 " bytes that were not yet written back",
			d->ino, cfs_dirty_pending_bytes(d));
		cfs_dirty_note_loss(d, err, cfs_dirty_pending_bytes(d));
	}
	clear(d, &d->dirty.ranges);
	cfs_attrs_disown(d, true);
	d->dirty.err_now = 0;
}

void cfs_dirty_free(struct cfs_data *d)
{
	CFS_ASSERT(!d->dirty.ranges.n && d->dirty.queue.place == CFS_UNQUEUED);
	cfs_dirty_unstrand(d);
	cfs_dirty_space_release(d);
}

void cfs_dirty_begin_flush(struct cfs_data *d)
{
	CFS_ASSERT(!cfs_dirty_is_flushing(d) && cfs_lease_mode(d) == CFS_LEASE_EXCL);
	d->dirty.flush = CFS_FLUSH_RUNNING;
}

void cfs_dirty_launch(struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_range r = { off, off };

	while (cfs_rangeset_next(&d->dirty.ranges, r.end, &r) && r.off < end)
		cfs_rangeset_add(&d->dirty.flight, cfs_max(r.off, off), cfs_min(r.end, end));
	cfs_rangeset_del(&d->dirty.ranges, off, end);
}

void cfs_dirty_landed(struct cfs_data *d, const struct cfs_attr *attr, uint64_t end)
{
	const uint64_t bytes = cfs_rangeset_del(&d->dirty.flight, 0, end);

	if (cfs_dirty_is_stranded(d))
		cfs_dirty_stranded_stored(d, attr, end);
	d->dirty.pace.ceiling_bytes -= cfs_min(d->dirty.pace.ceiling_bytes, bytes / 2);
	cfs_dirty_space_release(d);
	cfs_dirty_uncharge(d, bytes);
	cfs_data_wake(d);
	wake_writers(d->g);
}

void cfs_dirty_note_result(struct cfs_data *d, int rc)
{
	d->dirty.err_now = rc == -EINTR ? 0 : rc; /* a signal says nothing about the file */
	d->dirty.retry_ms =
		rc ? cfs_backoff_next(d->dirty.retry_ms, RETRY_MIN_MS, RETRY_MAX_MS) : 0;
}

void cfs_dirty_end_flush(struct cfs_data *d, int rc, bool lost)
{
	struct cfs_dirty_queue *q = cfs_dirty_queue_of(d->g, d->ino);

	CFS_ASSERT(cfs_dirty_is_flushing(d));
	if (!lost) {
		for (uint32_t i = 0; i < d->dirty.flight.n; i++)
			cfs_dirty_add(d, d->dirty.flight.v[i].off, d->dirty.flight.v[i].end);
		d->dirty.stranded.refused &= rc != 0;
		cfs_dirty_note_result(d, rc);
		__atomic_store_n(&q->last_error, d->dirty.err_now, __ATOMIC_RELAXED);
	}
	clear(d, &d->dirty.flight);
	cfs_dirty_space_release(d);
	d->dirty.flush = CFS_FLUSH_IDLE;
	wake_writers(d->g);
}

void cfs_dirty_add_batched(struct cfs_data *d, uint32_t bytes)
{
	d->dirty.batched_bytes += bytes;
	cfs_dirty_charge(d, bytes);
}

void cfs_dirty_drop_batched(struct cfs_data *d, uint32_t bytes)
{
	cfs_dirty_uncharge(d, bytes);
	d->dirty.batched_bytes -= bytes;
	cfs_dirty_note_result(d, 0);
	wake_writers(d->g);
}
