// SPDX-License-Identifier: MIT
/*
 * backing_refresh.c - brings a backing file up to date in place. Applications keep using it
 * meanwhile: they see old or new bytes, and their own writes stay. See backing.h.
 */
#include "client/core/stall.h"
#include "client/data/passthrough/backing.h"

#include <fcntl.h>
#include <unistd.h>

#define REFRESH_MS 60000u /* for the repetitions of an attempt that a recall has interrupted */

static int cut(struct cfs_data *d, uint64_t size)
{
	int rc = cfs_medium_is_tracked(d) ? cfs_backing_cut_sums(d, size) : 0;

	if (!rc && ftruncate(CFS_MEDIUM_FILE(d)->fd, (off_t)size))
		rc = -errno;
	if (!rc)
		cfs_cachefile_shrunk(&d->g->store, CFS_MEDIUM_FILE(d),
				     cfs_min(size, CFS_MEDIUM_FILE(d)->length));
	cfs_backing_modified(d); /* or the new mtime would pass for a program's write */
	return rc;
}

static bool has_local_changes(const struct cfs_data *d)
{
	const struct cfs_backing *b = d->pt.backing;

	return cfs_medium_is_tracked(d) &&
	       (b->unscanned || b->mappable || b->actual != CFS_MEDIUM_FILE(d)->length);
}

/*
 * Another mount has truncated the file, whose last block has been merged. Local writes beyond the
 * new end count as later ones.
 */
static int shrink(struct cfs_data *d)
{
	const uint64_t length = CFS_MEDIUM_FILE(d)->length;
	const int rc = cfs_backing_merge_zeros(d, cfs_align_up(cfs_attrs_size(d), CFS_SUM_BLOCK),
					       cfs_align_up(length, CFS_SUM_BLOCK));

	if (rc || d->pt.backing->rejected.n)
		return rc;
	if (cfs_backing_zeros(d, cfs_attrs_size(d), length) &&
	    lseek(CFS_MEDIUM_FILE(d)->fd, 0, SEEK_END) == (off_t)length)
		return cut(d, cfs_attrs_size(d));
	cfs_cachefile_shrunk(&d->g->store, CFS_MEDIUM_FILE(d), cfs_attrs_size(d));
	return 0;
}

int cfs_backing_revert(struct cfs_data *d, const char *why)
{
	struct cfs_backing *b = d->pt.backing;
	struct cfs_rangeset lost = { 0 };
	unsigned char local[CFS_SUM_BLOCK];
	struct cfs_range r;
	int rc = 0;

	cfs_rangeset_move(&lost, &b->rejected);
	cfs_rangeset_del(&lost, b->actual, UINT64_MAX);
	cfs_content_rescue(d, &lost, -EIO, why);
	for (uint64_t pos = 0; !rc && cfs_rangeset_next(&lost, pos, &r); pos += CFS_SUM_BLOCK) {
		pos = cfs_max(pos, r.off);
		rc = cfs_cachefile_pread(CFS_MEDIUM_FILE(d), local, CFS_SUM_BLOCK, pos);
		if (rc)
			break;
		cfs_backing_record(d, local, CFS_SUM_BLOCK, pos);
		cfs_content_old_del(d, pos, pos + CFS_SUM_BLOCK);
		cfs_content_valid_del_clean(d, pos, pos + CFS_SUM_BLOCK);
	}
	b->written_outdated = b->ambiguous = false;
	cfs_rangeset_clear(&lost);
	return rc;
}

/* Unlike ftruncate(2), this cannot cut off a concurrent write. */
static int extend(struct cfs_data *d)
{
	if (!cfs_medium_is_tracked(d))
		return cfs_cachefile_resize(&d->g->store, CFS_MEDIUM_FILE(d), cfs_attrs_size(d));
	if (fallocate(CFS_MEDIUM_FILE(d)->fd, 0, (off_t)cfs_attrs_size(d) - 1, 1))
		return -errno;
	cfs_cachefile_wrote(&d->g->store, CFS_MEDIUM_FILE(d), cfs_attrs_size(d) - 1,
			    cfs_attrs_size(d));
	return 0;
}

/* Another program has truncated the cache file. Uncollected writes may have been cut off. */
static int repair(struct cfs_data *d)
{
	struct cfs_backing *b = d->pt.backing;

	if (cfs_medium_is_tracked(d)) {
		cfs_err("inode %" PRIu64
			": its cache file was truncated while it was being written",
			d->ino);
		cfs_dirty_note_loss(d, -EIO, 0);
		if (ftruncate(CFS_MEDIUM_FILE(d)->fd,
			      (off_t)cfs_align_down(b->actual, CFS_SUM_BLOCK)))
			return -errno;
		cfs_blocksums_cut(&b->sums, cfs_align_down(b->actual, CFS_SUM_BLOCK));
	}
	return cfs_acquire_repair_cache(d) ? -EINTR : -EAGAIN;
}

/* 0; -EAGAIN: the lease or the content changed meanwhile; or -errno */
static int refresh_once(struct cfs_data *d, enum cfs_lease_mode mode)
{
	uint64_t size;
	int rc = 0;

	if (cfs_attrs_size(d) > CFS_CACHE_FAR)
		return -EFBIG;
	if (d->pt.backing->actual < CFS_MEDIUM_FILE(d)->length)
		return repair(d);
	if (cfs_attrs_size(d) < CFS_MEDIUM_FILE(d)->length && !has_local_changes(d)) {
		rc = cut(d, cfs_attrs_size(d));
	} else if (cfs_attrs_size(d) < CFS_MEDIUM_FILE(d)->length) {
		cfs_content_old_del(d, cfs_align_down(cfs_attrs_size(d), CFS_SUM_BLOCK),
				    UINT64_MAX);
		cfs_content_valid_del_clean(d, cfs_align_down(cfs_attrs_size(d), CFS_SUM_BLOCK),
					    cfs_attrs_size(d));
	}
	size = cfs_attrs_size(d);
	cfs_acquire_begin_fill(d); /* a recall waits a bounded time for it */
	if (!rc)
		rc = cfs_read_fill_all(d);
	if (!rc &&
	    (cfs_lease_mode(d) < mode || cfs_lease_is_lowering(d) || cfs_attrs_size(d) != size ||
	     !cfs_rangeset_covers(cfs_content_valid(d), 0, cfs_attrs_size(d))))
		rc = -EAGAIN;
	cfs_acquire_end_fill(d, rc);
	if (!rc && cfs_attrs_size(d) < CFS_MEDIUM_FILE(d)->length && !d->pt.backing->rejected.n)
		rc = cfs_medium_is_tracked(d) ? shrink(d) : -EAGAIN;
	if (!rc && cfs_attrs_size(d) > CFS_MEDIUM_FILE(d)->length && !d->pt.backing->rejected.n)
		rc = extend(d);
	cfs_backing_modified(d);
	if (!d->pt.backing->rejected.n)
		return rc;
	rc = cfs_backing_revert(d, "another mount has written the same blocks");
	return rc ? rc : -EAGAIN;
}

int cfs_backing_refresh(struct cfs_data *d, enum cfs_lease_mode mode)
{
	uint64_t since_ns = 0;
	bool evicted = false;
	int rc;

	CFS_ASSERT(d->pt.backing->task);
	do {
		rc = cfs_acquire_lease(d, mode, 0, UINT64_MAX, 0, NULL);
		if (rc)
			return rc;
		cfs_backing_observe(d);
		if (cfs_backing_current(d))
			return 0;
		stat_add(d->g, backing_refreshes, 1);
		rc = refresh_once(d, mode);
		if (rc == -ENOSPC && !evicted) {
			cfs_content_evict_others(d, 0);
			evicted = true;
			rc = -EAGAIN;
		}
		if (!since_ns || cfs_client_was_cut_off(d->g->c, d->ino, since_ns) ||
		    cfs_stall_any(d->g->c))
			since_ns = cfs_boot_ns();
	} while ((rc == -EAGAIN || rc == -ENODATA) &&
		 cfs_boot_ns() - since_ns < REFRESH_MS * CFS_NSEC_PER_MSEC);
	if (rc != -EAGAIN && rc != -ENODATA)
		return rc;
	cfs_err("inode %" PRIu64
		": other mounts change it faster than its backing file is refreshed",
		d->ino);
	return -EIO;
}

int cfs_backing_revalidate(struct cfs_data *d)
{
	int rc = cfs_backing_enter(d);

	if (rc)
		return rc == -ENOENT ? 0 : rc;
	rc = cfs_backing_refresh(d, CFS_LEASE_SHARED);
	cfs_backing_leave(d);
	return rc;
}

int cfs_backing_truncated(struct cfs_data *d, uint64_t size)
{
	int rc = 0;

	cfs_backing_observe(d);
	d->pt.backing->written = false; /* the truncation is the later change */
	if (size < d->pt.backing->actual)
		rc = cut(d, size);
	return rc ? rc : cfs_backing_refresh(d, CFS_LEASE_SHARED);
}
