// SPDX-License-Identifier: MIT
/*
 * data_kept.c - the kernel's pages of a closed file outlive a lease that is merely given back.
 *
 * Only an open file can reach them, and an open takes a lease first. If the file's key is unchanged
 * by then, they are valid again. Otherwise they are dropped before the open returns. No request has
 * one of them locked, so that cannot block. The inode stays in the table until one of the two.
 */
#include "client/core/client.h"
#include "client/data/pages/pages.h"

/* A process that takes the mount over would not know of them. */
bool cfs_pages_may_keep(const struct cfs_data *d)
{
	struct cfs_cache_key key;

	return d->g->p.inval_pages && !d->g->c->persist && !d->n_open && cfs_medium_is_plain(d) &&
	       !cfs_attrs_is_gone(d) && !d->pages.suspect && d->pages.state == CFS_PAGES_CURRENT &&
	       !cfs_content_is_doomed(d) && !cfs_content_is_busy(d) && cfs_attrs_key(d, &key);
}

/* Pages that have failed a validation keep their key, which never matches again. */
void cfs_pages_keep(struct cfs_data *d)
{
	if (!d->pages.kept)
		d->pages.kept = cfs_attrs_key(d, &d->pages.kept_key);
}

/* A session's deadline drops only the pages of open files. These have no key, so they never match. */
void cfs_pages_note_open(struct cfs_data *d)
{
	if (d->g->p.inval_pages && !d->n_open && cfs_lease_mode(d) != CFS_LEASE_NONE &&
	    !cfs_client_live(d->g->c, d->ino))
		d->pages.kept = true;
}

static void forget(struct cfs_data *d)
{
	d->pages.kept = false;
	d->pages.kept_key = (struct cfs_cache_key){ 0 };
}

void cfs_pages_validate(struct cfs_data *d)
{
	struct cfs_cache_key key;

	if (d->pages.kept && cfs_attrs_key(d, &key) &&
	    cfs_cache_key_equal(&key, &d->pages.kept_key))
		forget(d);
}

/* It counts as a recall, so that other opens wait. */
void cfs_pages_drop_kept(struct cfs_data *d)
{
	while (d->pages.kept && cfs_lease_is_recalled(d))
		cfs_data_sleep(d);
	if (!d->pages.kept)
		return;
	cfs_lease_step(d, CFS_LE_RECALL);
	cfs_pages_drop_now(d, 0, UINT64_MAX);
	forget(d);
	cfs_lease_step(d, CFS_LE_END);
}
