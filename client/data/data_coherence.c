// SPDX-License-Identifier: MIT
/* data_coherence.c - see data_coherence.h. */
#include "client/data/recall/recall.h"

/* A backing file is refreshed only at open and at locks. */
int cfs_data_recall_writers(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	if (cfs_medium_is_exposed(d))
		return 0;
	return cfs_min(cfs_acquire_lease(d, CFS_LEASE_SHARED, 0, 0, CFS_WANT_ONCE, NULL), 0);
}

int cfs_data_take_stores(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	if (cfs_medium_is_exposed(d))
		return cfs_backing_collect_stores(d);
	/* Invalidation writes dirty pages back. */
	return d->n_mappers && cfs_medium_is_plain(d) ? cfs_pages_drop_all(d) : 0;
}

int cfs_data_store_replacement(struct cfs_client *c, uint64_t ino)
{
	struct cfs_data *d = ino ? cfs_data_find(c, ino) : NULL;
	int rc;

	if (!d)
		return 0;
	rc = cfs_data_take_stores(d);
	if (!rc)
		rc = cfs_data_flush(d);
	cfs_data_lock(d);
	if (!cfs_given_up(rc))
		rc = cfs_dirty_report_silent(d, rc);
	cfs_data_unlock_put(&d);
	return rc;
}

bool cfs_data_lacks_writes(struct cfs_client *c, uint64_t ino)
{
	CFS_DATA_FIND_LOCKED(d, c, ino);

	return d && (cfs_dirty_is_stranded(d) || cfs_dirty_has_silent_loss(d) ||
		     cfs_recall_overtook_cut(d));
}

bool cfs_data_bypasses_pages(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return cfs_medium_is_tracked(d);
}

uint64_t cfs_data_leased_size(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	if (cfs_lease_mode(d) != CFS_LEASE_NONE && !cfs_medium_is_local(d) &&
	    !cfs_medium_is_exposed(d) && cfs_client_live(d->g->c, d->ino))
		return cfs_attrs_size(d);
	return UINT64_MAX;
}
