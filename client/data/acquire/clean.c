// SPDX-License-Identifier: MIT
/*
 * clean.c - finds the closed files whose exclusive leases cover no dirty data any more.
 * Heartbeats report them, so that an outage of this client delays their readers less.
 */
#include "client/data/acquire/acquire.h"

/* Further files are not reported. Their exclusive leases end after a minute. */
CFS_LIMIT(CLOSED_MAX, 65536u, 1);
#define UNUSED_MS 1000u /* a file that is in use may well be written again */

static bool may_become_clean(const struct cfs_data *d)
{
	return cfs_lease_mode(d) == CFS_LEASE_EXCL && !d->n_writers &&
	       !(d->n_open && d->g->p.inherited) && !cfs_medium_is_local(d);
}

static bool list_closed(struct cfs_data_ctx *g, uint64_t ino)
{
	struct cfs_closed_files *q = &g->acquire.closed[cfs_shard_of(ino)];
	uint64_t *inos;

	CFS_LOCKED(&g->acquire.lock);
	inos = q->inos;
	if (!(q->n & (q->n - 1))) /* it is full at each power of two */
		inos = q->n < CLOSED_MAX ?
			       reallocarray(inos, cfs_max(2 * q->n, 1u), sizeof(*inos)) :
			       NULL;
	if (!inos)
		return false;
	q->inos = inos;
	q->inos[q->n++] = ino;
	return true;
}

void cfs_acquire_note_closed(struct cfs_data *d)
{
	if (d->acquire.cleanness == CFS_DATA_WRITABLE && may_become_clean(d) &&
	    list_closed(d->g, d->ino))
		d->acquire.cleanness = CFS_DATA_CLOSED;
}

static bool is_clean(const struct cfs_data *d)
{
	return may_become_clean(d) && !cfs_dirty_pending(d) && !cfs_attrs_is_truncating(d) &&
	       !cfs_medium_is_exposed(d) && CFS_MEDIUM(d, access) != CFS_LEASE_EXCL &&
	       cfs_data_now_ms() >= d->used_ms + UNUSED_MS;
}

/* A file that is not clean yet goes back on the list. */
static bool declare_clean(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);
	if (!d || d->acquire.cleanness != CFS_DATA_CLOSED)
		return false;
	d->acquire.cleanness = is_clean(d) ? CFS_DATA_CLEAN : CFS_DATA_WRITABLE;
	cfs_acquire_note_closed(d);
	return cfs_acquire_is_reported_clean(d);
}

struct cfs_clean_report cfs_data_report_clean(struct cfs_client *c, uint32_t mds,
					      cfs_le64 *ret_inos)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	struct cfs_closed_files closed;
	uint32_t n = 0;

	pthread_mutex_lock(&g->acquire.lock);
	closed = g->acquire.closed[mds];
	g->acquire.closed[mds] = (struct cfs_closed_files){ 0 };
	pthread_mutex_unlock(&g->acquire.lock);
	for (uint32_t i = 0; i < closed.n; i++)
		if (n == CFS_CLEAN_REPORT_MAX)
			list_closed(g, closed.inos[i]);
		else if (declare_clean(c, closed.inos[i]))
			ret_inos[n++] = cfs_cpu_to_le64(closed.inos[i]);
	free(closed.inos);
	return (struct cfs_clean_report){
		.n = cfs_cpu_to_le32(n),
		.stranded = cfs_cpu_to_le32(cfs_dirty_any_evicted(g)),
	};
}

void cfs_acquire_start(struct cfs_data_ctx *g)
{
	pthread_mutex_init(&g->acquire.lock, NULL);
}

void cfs_acquire_free(struct cfs_data_ctx *g)
{
	for (uint32_t mds = 0; mds < CFS_SHARDS_MAX; mds++)
		free(g->acquire.closed[mds].inos);
}
