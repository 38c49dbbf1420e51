// SPDX-License-Identifier: MIT
/* backing_events.c - the events of data_coherence.h at which a backing file meets the cluster. */
#include "client/data/passthrough/backing.h"

int cfs_data_unlocking(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	/* Readers that merely could map the file must not pay for a scan at every unlock. */
	if (d->pt.backing && (d->pt.backing->write_locked || d->pt.backing->speculative))
		return cfs_backing_publish(d);
	return 0;
}

bool cfs_data_seal(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);
	struct cfs_backing *b = d && cfs_medium_is_tracked(d) ? d->pt.backing : NULL;

	if (!b)
		return false;
	cfs_backing_observe(d);
	if (d->n_writers || b->mappable || b->scan_owed || b->actual > CFS_MEDIUM_FILE(d)->length)
		return true;
	b->sealed = true;
	return false;
}

int cfs_data_locked(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	const int rc = cfs_pages_refresh(d);

	return rc ? rc : cfs_backing_revalidate(d);
}

bool cfs_data_needs_size(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return d->g->p.cto && !d->pt.pass && (d->n_open > d->n_writers || d->n_mappers);
}

bool cfs_data_needs_refresh(struct cfs_data *d)
{
	if (cfs_data_needs_size(d))
		return true;
	CFS_DATA_LOCKED(d);
	if (cfs_pages_have_outlived(d))
		return true;
	return d->pt.backing && !(cfs_backing_current(d) && cfs_client_live(d->g->c, d->ino));
}

bool cfs_data_take_unchecked_write(struct cfs_data *d)
{
	bool written = false;

	CFS_DATA_LOCKED(d);
	if (d->pt.backing && d->pt.backing->speculative) {
		cfs_backing_observe(d);
		written = d->pt.backing->mode_unchecked;
		d->pt.backing->mode_unchecked = false;
	}
	return written;
}

void cfs_data_write_locking(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	cfs_acquire_note_write_lock(d);
	if (d->pt.backing)
		d->pt.backing->write_locked = true;
}

int cfs_backing_collect_stores(struct cfs_data *d)
{
	return d->pt.backing->mappable ? cfs_backing_collect(d) : 0;
}
