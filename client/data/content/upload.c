// SPDX-License-Identifier: MIT
/* upload.c - lends dirty bytes to write-back, and drops those that need not stay afterwards. */
#include "client/data/content/content.h"

CFS_LIMIT(KEEP_MAX, CFS_MIB, 1024);

int cfs_content_read_flight(struct cfs_data *d, void *buf, uint32_t len, uint64_t off)
{
	int rc = cfs_cachefile_pin(&d->g->store, &d->content.file);

	if (rc)
		return rc == -EAGAIN ? cfs_content_read(d, buf, len, off) : rc;
	cfs_data_unlock(d);
	rc = cfs_cachefile_read_pinned(&d->g->store, &d->content.file, buf, len, off);
	cfs_data_lock(d);
	cfs_content_unpin(d);
	return rc || cfs_content_is_doomed(d) ? rc : CFS_MEDIUM(d, uploading, buf, off, off + len);
}

/* A tracked file needs a stable copy, for the hashes of what was uploaded. */
int cfs_content_pin(struct cfs_data *d, uint64_t end)
{
	if (cfs_medium_is_tracked(d) || end > cfs_min(d->content.file.length, CFS_CACHE_FAR))
		return -1;
	return cfs_cachefile_pin(&d->g->store, &d->content.file) ? -1 : d->content.file.fd;
}

void cfs_content_unpin(struct cfs_data *d)
{
	cfs_cachefile_unpin(&d->g->store, &d->content.file);
}

struct cfs_cache_slab *cfs_content_slab(struct cfs_data *d, uint64_t off, uint64_t end)
{
	return cfs_cachefile_slab(&d->g->store, &d->content.file, off, end);
}

static bool is_clean(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_range dirty;

	return !cfs_rangeset_next(cfs_dirty_ranges(d), off, &dirty) || dirty.off >= end;
}

/*
 * Long pieces go, because the kernel's page cache has them. A large file that is copied in would
 * otherwise take its size in memory a second time, and in writes to the cache's disk.
 */
void cfs_content_streamed(struct cfs_data *d, uint64_t off, uint64_t end)
{
	if (d->content.n_io || d->content.file.mem || !cfs_medium_is_plain(d) || d->g->p.cto)
		return;
	if (end - off >= KEEP_MAX && is_clean(d, off, end))
		cfs_content_punch_clean(d, off, end);
}

/* Slabs are for dirty data. A clean one goes, or moves to the cache file if it is being read. */
void cfs_content_settle_slabs(struct cfs_data *d)
{
	struct cfs_cache_slab *slab;
	struct cfs_range r = { 0, 0 };

	while ((slab = cfs_content_slab(d, r.end, UINT64_MAX))) {
		r = cfs_slab_range(slab);
		cfs_slab_put(slab);
		if (!is_clean(d, r.off, r.end))
			continue;
		if (d->content.n_io) {
			cfs_cachefile_spill_slabs(&d->g->store, &d->content.file, r.off, r.end);
			continue;
		}
		/* The start of its run goes too, before the kernel has written that to the disk. */
		if (r.off % cfs_object_bytes() <= d->g->sizing.bulk_bytes &&
		    is_clean(d, cfs_object_start(r.off), r.off))
			r.off = cfs_object_start(r.off);
		cfs_content_old_del(d, r.off, r.end);
		cfs_content_punch_clean(d, r.off, r.end);
	}
}
