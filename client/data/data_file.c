// SPDX-License-Identifier: MIT
/* data_file.c - the entry points of data.h for open, close and attributes. */
#include "client/data/data_sync.h"
#include "client/data/passthrough/passthrough.h"

#include <fcntl.h>

bool cfs_open_is_access(int flags)
{
	return (flags & O_ACCMODE) != O_WRONLY && !(flags & O_NOATIME);
}

static void count_open(struct cfs_data *d, int flags)
{
	d->n_open++;
	cfs_readahead_opened(d);
	d->n_writers += (flags & O_ACCMODE) != O_RDONLY;
	d->n_mappers += (flags & O_ACCMODE) == O_RDWR;
	d->n_accessors += cfs_open_is_access(flags);
}

static void count_close(struct cfs_data *d, int flags)
{
	CFS_ASSERT(d->n_open > 0);
	d->n_open--;
	/* the flags of an inherited open were not counted */
	d->n_writers -= d->n_writers && (flags & O_ACCMODE) != O_RDONLY;
	d->n_mappers -= d->n_mappers && (flags & O_ACCMODE) == O_RDWR;
	d->n_accessors -= d->n_accessors && cfs_open_is_access(flags);
}

int cfs_data_open(struct cfs_data *d, int flags)
{
	/* who truncates is going to write */
	unsigned mode = flags & O_TRUNC ? CFS_LEASE_EXCL : CFS_LEASE_SHARED;
	int rc = 0;

	CFS_DATA_LOCKED(d);
	if (cfs_ino_is_view(d->ino) && !d->n_open)
		rc = cfs_backing_check_snapshot(d);
	if (rc)
		return rc;
	if (cfs_ino_is_view(d->ino) && !d->n_open && cfs_lease_mode(d) == CFS_LEASE_NONE &&
	    cfs_medium_is_plain(d))
		cfs_attrs_forget_identity(d);
	if ((flags & O_ACCMODE) != O_RDONLY ||
	    (!d->n_open && !cfs_dirty_any(d) && !cfs_dirty_is_flushing(d)))
		d->opener = cfs_payer_current();
	cfs_pages_note_open(d);
	count_open(d, flags);
	cfs_data_use(d);
	if (!(flags & O_TRUNC))
		cfs_content_verify_restored(d);
	if (cfs_lease_is_recalled(d) || cfs_lease_mode(d) < mode) {
		rc = cfs_acquire_resolve(d);
		if (!rc)
			rc = cfs_acquire_lease(
				d, mode, 0, 0,
				CFS_WANT_ONCE | (cfs_medium_is_exposed(d) ? 0 : CFS_WANT_THROUGH),
				NULL);
		if (rc > 0) /* contended: the server knows that it is open */
			rc = 0;
	}
	if (!rc && (flags & O_ACCMODE) != O_RDONLY)
		rc = cfs_acquire_reopen(d);
	if (!rc)
		cfs_pages_drop_kept(d);
	if (!rc && (flags & O_ACCMODE) == O_RDWR)
		cfs_folios_track(d);
	if (!rc)
		rc = cfs_backing_prepare_open(d, flags);
	if (rc)
		count_close(d, flags);
	return rc;
}

void cfs_data_release(struct cfs_data *d, int flags)
{
	CFS_DATA_LOCKED(d);
	count_close(d, flags);
	d->was_closed = true;
	if (!d->n_mappers)
		cfs_dirty_unmapped(d);
	cfs_acquire_note_closed(d);
	if (!d->n_open) {
		cfs_readahead_end(d);
		cfs_folios_closed(d);
		cfs_ranges_closed(d);
	}
	cfs_acquire_note_claim(d); /* cfs_data_idle() tells the server */
	cfs_data_use(d);
}

void cfs_data_open_inherited(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	d->n_open++;
	cfs_data_use(d);
}

void cfs_data_adopt_payer(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	d->opener = cfs_payer_current();
}

void cfs_data_claimed(struct cfs_client *c, uint64_t ino)
{
	struct cfs_attr attr = { .ino = cfs_cpu_to_le64(ino) };
	struct cfs_data *d = cfs_data_get(c, &attr);

	if (!d) /* no memory: it is not told, which costs it a question some day */
		return;
	cfs_data_lock(d);
	cfs_acquire_note_claim(d);
	cfs_data_unlock_put(&d);
}

bool cfs_data_attr(struct cfs_data *d, struct cfs_attr *attr)
{
	bool changed = false;

	CFS_DATA_LOCKED(d);
	if (!cfs_medium_is_local(d) &&
	    (cfs_lease_mode(d) == CFS_LEASE_EXCL ||
	     (cfs_dirty_is_stranded(d) && cfs_attrs_is_unchanged(d, attr)))) {
		CFS_MEDIUM(d, take);
		changed = cfs_attrs_overlay(d, attr, cfs_dirty_unallocated(d));
	}
	return CFS_MEDIUM(d, attr, attr) || changed;
}

bool cfs_data_unsaved(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return cfs_medium_is_local(d) || cfs_dirty_pending(d) || CFS_MEDIUM(d, uncollected);
}

uint64_t cfs_data_trim(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	CFS_MEDIUM(d, shut);
	return cfs_dirty_quota_trim(d);
}

bool cfs_data_set_times(struct cfs_data *d, const struct cfs_time *mtime)
{
	CFS_DATA_LOCKED(d);
	CFS_MEDIUM(d, take); /* what was written before has an older time */
	if (cfs_lease_state(d) != CFS_LS_EXCL || !cfs_attrs_are_dirty(d) ||
	    cfs_attrs_own(d).kill_priv || cfs_medium_is_local(d) || cfs_attrs_is_gone(d) ||
	    cfs_attrs_is_truncating(d))
		return false;
	cfs_attrs_touch(d, cfs_data_time(), mtime, false);
	if (mtime)
		CFS_MEDIUM(d, set_attr, *mtime, false);
	return true;
}

bool cfs_data_setattr_done(struct cfs_data *d, const struct cfs_attr *reply, bool mode_set,
			   bool mtime_set)
{
	CFS_DATA_LOCKED(d);
	const bool overtaken = cfs_stored(d)->change > cfs_le64_to_cpu(reply->change);
	struct cfs_attr attr = *reply;

	/* After an eviction, the reply can be older than other mounts' changes. */
	if (overtaken && !mtime_set) {
		attr.mtime = cfs_attrs_own(d).mtime;
		attr.ctime = cfs_time_max(attr.ctime, cfs_attrs_own(d).ctime);
	}
	cfs_attrs_note_layout(d, &attr);
	CFS_MEDIUM(d, set_attr, attr.mtime, mode_set);
	if (cfs_lease_mode(d) != CFS_LEASE_EXCL && !cfs_dirty_is_stranded(d))
		return overtaken;
	CFS_MEDIUM(d, take);
	cfs_attrs_were_set(d, &attr, mode_set);
	if (cfs_dirty_is_flushing(d) && !cfs_dirty_is_stranded(d)) {
		cfs_attrs_mark_dirty(d, false); /* a COMMIT with the old time may come after it */
		cfs_dirty_enqueue(d);
	}
	return overtaken;
}

/* A round trip would dominate the cost of a small file, and its space grant rules out ENOSPC. */
static bool is_stored_at_close(const struct cfs_data *d)
{
	return cfs_dirty_batched(d) ||
	       (d->g->p.cto && cfs_attrs_size(d) >= CFS_BACKING_SMALL && cfs_dirty_pending(d));
}

int cfs_data_error(struct cfs_data *d, uint32_t seen, bool writer)
{
	int rc;

	CFS_DATA_LOCKED(d);
	CFS_MEDIUM(d, take);
	rc = writer ? CFS_MEDIUM(d, publish) : 0;
	if (!rc && ((writer && is_stored_at_close(d)) || cfs_dirty_may_be_refused(d)))
		rc = cfs_writeback_locked(d, false);
	return cfs_dirty_report_to_close(d, seen, writer, rc);
}
