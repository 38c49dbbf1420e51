// SPDX-License-Identifier: MIT
/* store.c - applies writes, truncations and the server's changes to the content. */
#include "client/core/payload.h"
#include "client/data/content/content.h"

#define SLAB_WAIT_MS 20u
#define RUN_IDLE_MS 1000u /* for each bulk_bytes; slower writers would hold slabs for long */
#define REQUEST_PAGES 256u
#define DRAFT_SHARE 8u /* of bulk_bytes; a shorter copy does not repay the write's second attempt */

/* A write that is filling its draft. There is at most one for each future object. */
struct cfs_draft_copier {
	struct cfs_draft_copier *next;
	uint64_t object; /* its offset in the file */
};

/* The run of consecutive writes, including this one. */
static struct cfs_write_run run_with(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	struct cfs_write_run run = d->content.write_run;
	const uint64_t now_ms = cfs_data_now_ms(), bulk_bytes = d->g->sizing.bulk_bytes;

	if (off != run.end || now_ms >= run.until_ms)
		run = (struct cfs_write_run){ .off = off,
					      .end = off,
					      .until_ms = now_ms + RUN_IDLE_MS };
	if ((end - run.off) / bulk_bytes != (run.end - run.off) / bulk_bytes)
		run.until_ms = now_ms + RUN_IDLE_MS;
	run.end = end;
	return run;
}

/* A full direct request lacks up to one of its pages if the program's buffer is not aligned. */
static bool is_stream(const struct cfs_data_ctx *g, struct cfs_write_run run)
{
	return run.end - run.off > g->sizing.bulk_bytes - g->sizing.bulk_bytes / REQUEST_PAGES;
}

/* Whether another write is copying into a slab that one at @off could continue. */
static bool meets_copier(const struct cfs_data *d, uint64_t off)
{
	for (const struct cfs_draft_copier *other = d->content.copiers; other; other = other->next)
		if (other->object == cfs_object_start(off))
			return true;
	return false;
}

/* True: the lock was dropped for the copy. That happens once for a write, and not in a recall. */
static bool make_draft(struct cfs_data *d, const char *bytes, uint64_t size, uint64_t off,
		       struct cfs_slab_draft *draft)
{
	struct cfs_draft_copier self = { d->content.copiers, cfs_object_start(off) };
	struct cfs_draft_copier **link = &d->content.copiers;
	struct cfs_cachestore *s = &d->g->store;

	if (draft->len || size < d->g->sizing.bulk_bytes / DRAFT_SHARE || cfs_lease_is_recalled(d))
		return false;
	if (!cfs_cachefile_draft(s, &d->content.file, draft, size, off))
		return false;
	*link = &self;
	cfs_data_unlock(d);
	cfs_slab_draft_copy(draft, s->slabs, bytes);
	cfs_data_lock(d);
	while (*link != &self)
		link = &(*link)->next;
	*link = self.next;
	cfs_data_wake(d);
	return true;
}

/*
 * Claims the slabs for a write of a stream. Their number; -ENOSPC: the write goes to the cache file;
 * -EAGAIN: the lock was dropped, to wait for a copier, or for write-back that keeps up.
 */
static int claim_slabs(struct cfs_data *d, uint64_t size, uint64_t off)
{
	struct cfs_cachestore *s = &d->g->store;
	unsigned n;
	int rc;

	if (meets_copier(d, off)) {
		if (cfs_lease_is_recalled(d))
			return -ENOSPC;
		cfs_data_sleep(d);
		return -EAGAIN;
	}
	n = cfs_cachefile_slabs_needed(s, &d->content.file, size, off);
	rc = n ? cfs_slabs_claim(s->slabs, n) : 0;
	if (n && cfs_slabs_scarce(s->slabs))
		cfs_dirty_kick_for(d);
	if (rc != -EAGAIN)
		return rc ? rc : (int)n;
	if (cfs_lease_is_recalled(d)) /* it may be waiting for this write's page */
		return -ENOSPC;
	cfs_data_unlock(d);
	cfs_slabs_wait(s->slabs, n, SLAB_WAIT_MS);
	cfs_data_lock(d);
	return -EAGAIN;
}

static int store(struct cfs_data *d, const char *bytes, uint64_t size, uint64_t off, bool stream,
		 struct cfs_slab_draft *draft)
{
	struct cfs_cachestore *s = &d->g->store;
	struct cfs_cachefile *file = &d->content.file;
	uint64_t done = 0;
	int rc;

	/* An append may have moved since its draft was made. */
	if (draft->len && draft->off == off && draft->len <= size &&
	    cfs_cachefile_publish(s, file, draft)) {
		done = draft->len;
		stat_add(d->g, bytes_drafted, done);
	}
	cfs_slab_draft_end(draft);
	/* What follows a draft starts a slab of its own. */
	if (stream && done < size && (done || !meets_copier(d, off)))
		done += cfs_cachefile_append(s, file, bytes + done, size - done, off + done);
	rc = cfs_cachefile_write(s, file, bytes + done, size - done, off + done);
	CFS_MEDIUM(d, modified);
	return rc;
}

static void note_write(struct cfs_data *d, uint64_t off, uint64_t end)
{
	const uint64_t old_size = cfs_attrs_size(d);

	cfs_dirty_blocks_add(d, off, end);
	cfs_content_mark_dirty(d, off, end);
	cfs_attrs_grow(d, end);
	d->content.heat += end - off;
	CFS_MEDIUM(d, wrote, off, end, old_size);
}

int cfs_content_write(struct cfs_data *d, const char *bytes, uint64_t size, uint64_t off,
		      bool bypass, struct cfs_slab_draft *draft)
{
	const struct cfs_write_run run = run_with(d, off, off + size);
	struct cfs_data_ctx *g = d->g;
	int claimed = -ENOSPC, rc = 0;

	if (draft->len) /* it has waited for slabs once, and must not wait while it holds one */
		claimed = 0;
	else if (is_stream(g, run) && g->store.slabs && !d->content.file.kept)
		claimed = claim_slabs(d, size, off);
	if (claimed >= 0 && !bypass && make_draft(d, bytes, size, off, draft)) {
		if (claimed)
			cfs_slabs_unclaim(g->store.slabs, (unsigned)claimed);
		claimed = -EAGAIN;
	}
	if (claimed == -EAGAIN) {
		d->content.write_run.until_ms = cfs_data_now_ms() + RUN_IDLE_MS;
		return -EAGAIN;
	}
	cfs_content_old_del(d, off,
			    off + size); /* a write that fails may still have changed them */
	cfs_cachefile_keep_in_memory(&g->store, &d->content.file, off, off + size);
	if (bypass && !d->content.file.on_disk)
		rc = cfs_cachefile_bypass(&g->store, &d->content.file);
	else if (!d->content.file.kept && !cfs_content_fits(g, size))
		rc = -ENOBUFS;
	if (!rc)
		rc = store(d, bytes, size, off, claimed >= 0, draft);
	if (claimed > 0)
		cfs_slabs_unclaim(g->store.slabs, (unsigned)claimed);
	if (rc)
		return rc;
	d->content.write_run = run;
	note_write(d, off, off + size);
	return 0;
}

void cfs_content_cut(struct cfs_data *d, uint64_t size)
{
	const bool needs_zero = cfs_dirty_cut(d, size);

	CFS_ASSERT(!cfs_content_is_busy(d));
	cfs_content_punch_clean(d, size, cfs_attrs_size(d));
	cfs_content_valid_del(d, size, UINT64_MAX);
	cfs_content_old_discard(d, size, UINT64_MAX);
	if (needs_zero && !cfs_content_fill(d, size - 1, size, ""))
		cfs_content_mark_dirty(d, size - 1, size);
	else if (needs_zero) /* the block will not be allocated after all */
		cfs_dirty_blocks_stored(d, size - 1, size);
	cfs_dirty_space_release(d);
	cfs_attrs_cut(d, size);
}

/* Dirty bytes were written after the change, and stay. */
void cfs_content_changed(struct cfs_data *d, uint64_t off, uint64_t end,
			 const struct cfs_attr *attr)
{
	cfs_attrs_changed(d, off, end, attr, cfs_rangeset_last(cfs_dirty_ranges(d)).end);
	if (d->content.old)
		d->content.old->keyed = false;
	if (cfs_lease_mode(d) == CFS_LEASE_NONE)
		return;
	cfs_content_old_discard(d, off, end);
	cfs_content_punch_clean(d, off, end);
	cfs_content_valid_del(d, cfs_attrs_size(d), UINT64_MAX);
}
