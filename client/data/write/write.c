// SPDX-License-Identifier: MIT
/*
 * write.c - cfs_data_write(). Under the exclusive lease a write is local until its write-back.
 * Each step that drops the inode's lock returns AGAIN, because the earlier ones may no longer hold.
 */
#include "client/data/write/write_i.h"

enum { AGAIN = 1 };

/* For a write that does not fit the cache, in the order of trying. */
enum remedy {
	EVICT, /* clean data */
	FLUSH, /* write back and drop this inode's data */
	BYPASS, /* write through; repeated while readers refill the cache file */
	GIVE_UP = BYPASS + 16,
};

struct writing {
	const struct cfs_payload *payload;
	uint64_t kernel_off, kernel_end; /* where the kernel has its pages */
	uint64_t off, size; /* an append moves to the end of the file */
	unsigned how;
	bool needs_lease; /* it cannot be written through */
	bool continued; /* another part of the same request follows */
	enum remedy remedy;
	struct cfs_admission admission;
	struct cfs_slab_draft draft;
};

void cfs_write_touch(struct cfs_data *d, bool kill_priv)
{
	const struct cfs_time now = cfs_data_time();

	cfs_attrs_touch(d, now, &now, kill_priv);
	cfs_backings_advance_clock(d->g);
	cfs_dirty_enqueue(d);
}

static void note_pages_written(struct cfs_data *d, const struct writing *w)
{
	if (!(w->how & (CFS_DATA_MAPPED | CFS_DATA_DIRECT)))
		cfs_folios_written(d, (struct cfs_range){ w->kernel_off, w->kernel_off + w->size },
				   (const void *)w->payload->bytes);
}

static int write_through(struct cfs_data *d, struct writing *w)
{
	int rc;

	w->size = cfs_min(w->size, CFS_OBJECT_MAX);
	rc = cfs_write_through(d, w->payload, w->size, w->kernel_off, w->how, &w->off);
	if (!rc)
		note_pages_written(d, w);
	w->needs_lease = cfs_lease_mode(d) != CFS_LEASE_EXCL;
	return rc == CFS_DATA_UNLEASED ? AGAIN : rc;
}

static int obtain_lease(struct cfs_data *d, const struct writing *w)
{
	const uint64_t end = w->kernel_end;
	const bool mapped = w->how & CFS_DATA_MAPPED;
	unsigned want = (w->needs_lease ? 0 : CFS_WANT_THROUGH) | (mapped ? 0 : CFS_WANT_PART);
	int rc;

	if (cfs_pages_write_may_block(d, w->kernel_off, end, w->how) || cfs_pages_append_pending(d))
		want |= CFS_WANT_IO;
	if (cfs_medium_is_exposed(d))
		rc = CFS_MEDIUM(d, catch_up, CFS_LEASE_EXCL);
	else
		rc = cfs_acquire_lease(d, CFS_LEASE_EXCL, w->kernel_off, end, want, NULL);
	if (rc)
		return rc == CFS_DATA_CONTENDED || rc == -EAGAIN ? AGAIN : rc;
	if (cfs_call_fenced(d->g->c, d->ino))
		return -EIO;
	/* The file changed while this client was evicted, and the page would undo that. */
	return mapped && cfs_pages_state(d) == CFS_PAGES_OUTDATED ? -EIO : 0;
}

static int choose_offset(struct cfs_data *d, struct writing *w)
{
	CFS_MEDIUM(d, take);
	if (w->how & CFS_DATA_AT_END && w->kernel_off != cfs_attrs_size(d))
		return -EAGAIN;
	if (w->how & CFS_DATA_APPEND)
		w->off = cfs_attrs_size(d);
	if (w->off > cfs_attrs_size(d)) /* the hole is not in the cache */
		CFS_MEDIUM(d, shut);
	if (w->off >= CFS_FILE_SIZE_MAX)
		return -EFBIG;
	w->size = cfs_min(w->size, CFS_FILE_SIZE_MAX - w->off);
	return cfs_medium_is_exposed(d) && w->off + w->size > CFS_CACHE_FAR ? -EFBIG : 0;
}

static int secure_space(struct cfs_data *d, struct writing *w)
{
	const bool mapped = w->how & CFS_DATA_MAPPED;
	int rc = cfs_dirty_admit(d, w->off, w->off + w->size, mapped, &w->admission);

	if (rc == -ENODATA && !(rc = cfs_acquire_extents(d, w->admission.lookup_off)))
		return AGAIN;
	if (rc == -EDQUOT && mapped) {
		cfs_dirty_note_discard(d, rc, w->size, "stores through a mapping exceed a quota");
		cfs_pages_drop_later(d, w->off, w->off + w->size);
	}
	return rc == -EAGAIN ? AGAIN : rc;
}

static int store(struct cfs_data *d, struct writing *w)
{
	const int err = cfs_content_write(d, w->payload->bytes, w->size, w->off,
					  w->remedy >= BYPASS, &w->draft);
	int rc = 0;

	if (!err || err == -EAGAIN)
		return err ? AGAIN : 0;
	if (err == -EFBIG || w->remedy == GIVE_UP) {
		cfs_err("inode %" PRIu64 ": cannot write to its cache file: %s", d->ino,
			strerror(-err));
		return err == -ENOBUFS ? -ENOSPC : err;
	}
	if (err == -ENODATA) {
		rc = cfs_acquire_repair_cache(d);
	} else if (w->remedy == EVICT) {
		cfs_content_make_space(d, err);
	} else {
		cfs_dirty_kick(d->g);
		rc = cfs_writeback_and_drop(d);
	}
	w->remedy++;
	return rc && rc != -EAGAIN ? rc : AGAIN;
}

static int write_locally(struct cfs_data *d, struct writing *w)
{
	int rc = obtain_lease(d, w);

	if (!rc)
		rc = choose_offset(d, w);
	if (!rc)
		rc = secure_space(d, w);
	if (!rc)
		rc = store(d, w);
	if (rc)
		return rc;
	note_pages_written(d, w);
	if (!w->continued) /* after a takeover, the record stands for the whole request */
		cfs_acquire_record_write(d, w->off, w->off + w->size, w->how);
	cfs_write_touch(d, w->how & CFS_DATA_KILLPRIV);
	cfs_dirty_stream(d);
	cfs_content_bound_ranges(d);
	if (w->how & CFS_DATA_MORE)
		cfs_pages_expect_piece(d, (uint32_t)w->payload->writer);
	cfs_pages_placed(d, w->kernel_off, w->off, w->size, w->how);
	return 0;
}

/* Keeps the inode within its limits after a local write. */
static int relieve(struct cfs_data *d)
{
	if (cfs_content_is_bypassed(d)) {
		stat_add(d->g, writes_uncached, 1);
		return cfs_writeback_and_drop(d);
	}
	if (cfs_dirty_ranges(d)->n >= CFS_DATA_DIRTY_RANGES)
		cfs_writeback_locked(d, false); /* the next fsync reports an error */
	return 0;
}

static int apply(struct cfs_data *d, struct writing *w, bool over_limit)
{
	bool through = false;
	int rc = AGAIN;

	if (over_limit) /* so the file exceeds it by one write at most */
		cfs_writeback_most(d);
	cfs_dirty_pace(d);
	cfs_acquire_prepare(d);
	if (!(w->how & CFS_DATA_MAPPED)) {
		cfs_pages_write_begin(d, w->off, w->off + w->size, w->how);
		rc = cfs_parked_await_as_write(d, (struct cfs_range){ w->off, w->kernel_end }, w->how) ?:
			     AGAIN;
	}
	while (rc == AGAIN) {
		cfs_data_use(d);
		through =
			!w->needs_lease && !cfs_medium_is_exposed(d) && cfs_acquire_is_contended(d);
		rc = through ? write_through(d, w) : write_locally(d, w);
	}
	cfs_slab_draft_end(&w->draft);
	if (rc || through)
		cfs_dirty_space_release(d);
	if (rc)
		w->off = w->size = 0;
	if (!(w->how & CFS_DATA_MAPPED))
		cfs_pages_write_end(d, w->off, w->off + w->size, w->how & CFS_DATA_APPEND);
	return rc || through ? rc : relieve(d);
}

static int await_lease(struct cfs_data *d, const struct writing *w)
{
	int rc;

	do {
		cfs_data_use(d);
		rc = obtain_lease(d, w);
	} while (rc == AGAIN);
	return rc;
}

/* Applies the @changes of @whole, unless @rc is an error already. Returns the first error. */
static int apply_parts(struct cfs_data *d, const struct writing *whole,
		       const struct cfs_rangeset *changes, bool over_limit, int rc)
{
	struct cfs_payload payload = *whole->payload;

	for (uint32_t i = 0; i < changes->n; i++) {
		const struct cfs_range change = changes->v[i];
		struct writing part = *whole;

		payload.bytes = (const char *)whole->payload->bytes + (change.off - whole->off);
		part.payload = &payload;
		part.off = change.off;
		part.size = change.end - change.off;
		part.continued = i + 1 < changes->n;
		if (!rc)
			rc = apply(d, &part, over_limit && !i);
		if (rc)
			cfs_folios_forget(d, change.off, change.end);
	}
	return rc;
}

/*
 * Stores only the changed parts of large folios. The kernel has all their pages locked meanwhile.
 * The lease comes first, because a recall during that wait makes the copies to compare with.
 */
static int apply_changes(struct cfs_data *d, const struct writing *whole, bool over_limit)
{
	struct cfs_rangeset changes = { 0 };
	int rc = await_lease(d, whole);

	if (rc)
		return rc;
	cfs_folios_take_changes(d, (struct cfs_range){ whole->off, whole->kernel_end },
				(const void *)whole->payload->bytes, &changes);
	if (!changes.n) /* such a store still sets the file's times */
		cfs_write_touch(d, whole->how & CFS_DATA_KILLPRIV);
	rc = apply_parts(d, whole, &changes, over_limit, 0);
	cfs_rangeset_clear(&changes);
	return rc;
}

/*
 * Applies the parked writes on behalf of @own, whose pages the kernel holds, and whose result was
 * @rc. A lack of space concerns one write, and any other error all that follow.
 */
static int apply_parked(struct cfs_data *d, const struct writing *own, int rc)
{
	for (const struct cfs_parked_write *p = cfs_parked_leave(d); p; p = cfs_parked_next(d)) {
		const struct cfs_payload payload = { .bytes = (const void *)p->bytes };
		const struct writing w = { &payload,
					   .kernel_off = own->kernel_off,
					   .kernel_end = own->kernel_end,
					   .off = p->range.off,
					   .how = own->how,
					   .needs_lease = true };
		const bool over_limit = cfs_dirty_pending_bytes(d) > d->g->p.dirty_bytes;
		const int err = apply_parts(d, &w, &p->changes, over_limit,
					    rc == -EDQUOT || rc == -ENOSPC ? 0 : rc);

		if (err && err != -EDQUOT) /* secure_space() has noted that one */
			cfs_content_rescue_pages(d, p->range, p->bytes, err);
		rc = err ? err : rc;
	}
	return rc;
}

static int write_mapped(struct cfs_data *d, struct writing *w, bool over_limit)
{
	int rc = cfs_parked_enter(d, (struct cfs_range){ w->off, w->kernel_end },
				  (const void *)w->payload->bytes);

	if (rc)
		return rc == CFS_PARKED ? 0 : rc;
	rc = cfs_folios_are_tracked(d) ? apply_changes(d, w, over_limit) : apply(d, w, over_limit);
	return apply_parked(d, w, rc);
}

int64_t cfs_data_write_payload(struct cfs_data *d, struct cfs_payload *payload, uint64_t size,
			       uint64_t off, unsigned how)
{
	struct writing w = { payload,	 .kernel_off = off, .kernel_end = off + size,
			     .off = off, .size = size,	    .how = how };
	struct cfs_data_ctx *g = d->g;
	int rc;

	if (!size)
		return 0;
	if (!(how & CFS_DATA_APPEND) && off >= CFS_FILE_SIZE_MAX)
		return -EFBIG;
	w.needs_lease = how & (CFS_DATA_MAPPED | CFS_DATA_AT_END | CFS_DATA_MORE);
	rc = cfs_dirty_throttle(d, size, how & CFS_DATA_MAPPED);
	if (rc >= 0) {
		const bool over_limit = rc == CFS_THROTTLE_RECALLED;
		CFS_DATA_LOCKED(d);

		rc = how & CFS_DATA_MAPPED ? write_mapped(d, &w, over_limit) :
					     apply(d, &w, over_limit);
	}
	if (how & CFS_DATA_MAPPED)
		cfs_folios_trim(g);
	if (cfs_content_counted(g, cfs_content_total(g)) > g->p.cache_bytes + CFS_OBJECT_MAX)
		cfs_content_evict(g, g->p.cache_bytes, UINT64_MAX);
	return rc ? rc : (int64_t)w.size;
}

int64_t cfs_data_write(struct cfs_data *d, const void *buf, uint64_t size, uint64_t off,
		       unsigned how)
{
	return cfs_data_write_payload(d, &(struct cfs_payload){ .bytes = buf }, size, off, how);
}
