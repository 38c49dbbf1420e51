// SPDX-License-Identifier: MIT
/* throttle.c - delays writers: at the mount's limit of dirty bytes, and during a snapshot. */
#include "client/data/dirty/dirty_i.h"

#include "client/core/stall.h"

#define STUCK_MS 10000u /* writers fail when write-back fails, and nothing moved for that long */
#define PACE_WAIT_MS 50u
#define PACE_LINGER_MS 1000u /* for the snapshot's other recalls */

void cfs_dirty_pace_begin(struct cfs_data *d)
{
	d->dirty.pace.drains++;
	d->dirty.pace.ceiling_bytes = cfs_dirty_pending_bytes(d);
}

void cfs_dirty_pace_end(struct cfs_data *d)
{
	d->dirty.pace.drains--;
	d->dirty.pace.ceiling_bytes = 0;
	d->dirty.pace.until_ms = d->n_writers ? cfs_data_now_ms() + PACE_LINGER_MS : 0;
}

static bool exceeds_pace(const struct cfs_data *d)
{
	return cfs_dirty_pending_bytes(d) > CFS_DATA_PACED_BYTES + d->dirty.pace.ceiling_bytes &&
	       (d->dirty.pace.drains ||
		(d->dirty.pace.until_ms && cfs_data_now_ms() < d->dirty.pace.until_ms)) &&
	       !cfs_lease_is_recalled(d); /* that may be waiting for the write's page */
}

void cfs_dirty_pace(struct cfs_data *d)
{
	const uint64_t until_ms = exceeds_pace(d) ? cfs_data_now_ms() + PACE_WAIT_MS : 0;

	while (exceeds_pace(d) && cfs_data_ms_until(until_ms)) {
		cfs_dirty_due_now(d);
		cfs_data_sleep_until(d, until_ms);
	}
}

/* The end of an outage can fail one write-back. */
static bool follows_outage(const struct cfs_data *d)
{
	return cfs_client_was_cut_off(d->g->c, d->ino,
				      cfs_boot_ns() - STUCK_MS * CFS_NSEC_PER_MSEC);
}

/* The kernel waits unkillably for such a write, and drops its pages if it fails. */
static bool passes_limit(const struct cfs_data *d, bool mapped)
{
	struct cfs_client *c = d->g->c;

	return mapped && (cfs_stall_is_on(c, CFS_STALL_WRITE) ||
			  cfs_client_was_cut_off(c, d->ino, UINT64_MAX));
}

int cfs_dirty_throttle(struct cfs_data *d, uint64_t size, bool mapped)
{
	struct cfs_data_ctx *g = d->g;
	struct cfs_dirty_queue *q = cfs_dirty_queue_of(g, d->ino);
	uint64_t dirty = cfs_dirty_total(g), least = dirty;
	uint64_t moved_ms = 0, since = 0;
	int rc = 0;

	if (dirty + size > g->p.dirty_bytes / 2)
		cfs_dirty_kick(g);
	if (dirty + size <= g->p.dirty_bytes)
		return 0;
	CFS_LOCKED(&g->dirty.lock);
	while (!rc) {
		rc = cfs_lease_is_recalled(d) ? CFS_THROTTLE_RECALLED : 0;
		if (rc || cfs_dirty_fits(d, size, g->p.dirty_bytes) || passes_limit(d, mapped))
			break;
		dirty = __atomic_load_n(&q->dirty_bytes, __ATOMIC_RELAXED);
		if (__atomic_load_n(&q->last_error, __ATOMIC_RELAXED) == -EHOSTUNREACH) {
			if (cfs_client_stopping(g->c))
				return -ESHUTDOWN;
			cfs_stall_note(g->c, CFS_STALL_WRITE);
			moved_ms = 0;
		} else if (dirty < least || !moved_ms) {
			least = dirty;
			moved_ms = cfs_data_now_ms();
		} else if (cfs_data_now_ms() - moved_ms > STUCK_MS) {
			/* without an error it is only slow, or the mount wants to wait */
			rc = __atomic_load_n(&q->last_error, __ATOMIC_RELAXED);
			if (rc == -ETIMEDOUT || (rc && rc != -EHOSTUNREACH && !follows_outage(d)))
				break;
		}
		cfs_dirty_kick_locked(g);
		rc = cfs_data_wait_on(g, &g->dirty.throttle_cond, &g->dirty.lock, &since);
	}
	return mapped && rc == -ETIMEDOUT ? 0 : rc;
}

void cfs_dirty_await_progress(struct cfs_data_ctx *g, uint32_t ms)
{
	CFS_LOCKED(&g->dirty.lock);
	cfs_dirty_kick_locked(g);
	cfs_cond_wait_ms(&g->dirty.throttle_cond, &g->dirty.lock, ms);
}
