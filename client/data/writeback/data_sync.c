// SPDX-License-Identifier: MIT
/* data_sync.c - fsync of one file, and see data_sync.h. */
#include "client/data/writeback/detach.h"
#include "client/data/writeback/writeback.h"

#define DRAIN_POLL_MS 20u
#define SORTED_MAX 65536u /* files that a sync puts in order at a time */

/* @rc: of the collection. What it has found is stored even if it failed. */
static int store_collected(struct cfs_data *d, int rc)
{
	const int stored = cfs_given_up(rc) ? 0 : cfs_writeback_locked(d, false);

	return rc ? rc : stored;
}

int cfs_data_flush(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	return store_collected(d, CFS_MEDIUM(d, collect));
}

int cfs_data_flush_range(struct cfs_data *d, uint64_t off, uint64_t len)
{
	CFS_DATA_LOCKED(d);
	off = cfs_min(off, CFS_FILE_SIZE_MAX);
	len = cfs_min(len, CFS_FILE_SIZE_MAX - off);
	return store_collected(d, CFS_MEDIUM(d, collect_range, off, off + len));
}

int cfs_writeback_and_drop(struct cfs_data *d)
{
	int rc = store_collected(d, CFS_MEDIUM(d, collect));

	if (!rc)
		rc = cfs_content_wait_idle(d);
	if (!rc && !cfs_dirty_is_stranded(d))
		cfs_content_drop_clean(d);
	return rc;
}

int cfs_data_fsync_seen(struct cfs_data *d, uint32_t *seen)
{
	int rc;

	CFS_DATA_LOCKED(d);
	CFS_MEDIUM(d, begin_fsync);
	rc = store_collected(d, CFS_MEDIUM(d, collect));
	if (!rc)
		CFS_MEDIUM(d, end_fsync);
	/* After a signal, nobody would hear of a loss. */
	return rc == -EINTR ? rc : cfs_dirty_report_to_fsync(d, seen, rc);
}

int cfs_data_fsync(struct cfs_data *d)
{
	return cfs_data_fsync_seen(d, NULL);
}

static int by_inode(const void *a, const void *b)
{
	const uint64_t left = (*(struct cfs_data *const *)a)->ino;
	const uint64_t right = (*(struct cfs_data *const *)b)->ino;

	return (left > right) - (left < right);
}

struct batch {
	struct cfs_data **files;
	unsigned n;
};

static void flush_batch(void *arg)
{
	const struct batch *b = arg;

	cfs_writeback_many(b->files[0]->g, b->files, b->n);
}

/* A timeout or a signal ends the whole sync; other errors concern one file. */
static int sync_batch(struct cfs_client *c, struct batch b)
{
	int rc = cfs_call_steadily(c, flush_batch, &b) ? -EINTR : 0;

	for (unsigned i = 0; i < b.n && !cfs_given_up(rc); i++) {
		const int err = cfs_data_flush(b.files[i]); /* the batch skips busy files */

		if (err && (!rc || cfs_given_up(err)))
			rc = err;
	}
	return rc;
}

static bool needs_sync(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	CFS_MEDIUM(d, take);
	return cfs_dirty_pending(d) || cfs_dirty_loss_unreported(d) || CFS_MEDIUM(d, uncollected);
}

/* Finds further dirty or lost files, each with a reference. @max is CFS_DATA_FLUSH_MANY or more. */
static unsigned find_unstored(struct cfs_data_walk *walk, struct cfs_data **ret_files, unsigned max)
{
	struct cfs_data *found[CFS_DATA_FLUSH_MANY / 2];
	unsigned count = 0, n;

	while (count + CFS_ARRAY_SIZE(found) <= max &&
	       (n = cfs_data_walk(walk, found, CFS_ARRAY_SIZE(found)))) {
		for (unsigned i = 0; i < n; i++) {
			if (needs_sync(found[i]))
				ret_files[count++] = found[i];
			else
				cfs_data_put(found[i]);
		}
	}
	return count;
}

/* The order of creation, as with the flushers, makes the files neighbours on flash and in S3. */
static int sync_files(struct cfs_client *c)
{
	struct cfs_data **many = malloc(SORTED_MAX * sizeof(struct cfs_data *));
	struct cfs_data *few[CFS_DATA_FLUSH_MANY], **files = many ? many : few;
	struct cfs_data_walk walk = { .g = cfs_data_ctx_of(c) };
	unsigned count;
	int rc = 0;

	while ((count = find_unstored(&walk, files, many ? SORTED_MAX : CFS_DATA_FLUSH_MANY))) {
		qsort(files, count, sizeof(struct cfs_data *), by_inode);
		for (unsigned at = 0; at < count; at += CFS_DATA_FLUSH_MANY) {
			struct batch b = { files + at, cfs_min(count - at, CFS_DATA_FLUSH_MANY) };
			const int err = cfs_given_up(rc) ? 0 : sync_batch(c, b);

			rc = err ? err : rc;
			while (b.n)
				cfs_data_put(b.files[--b.n]);
		}
	}
	free(many);
	return rc;
}

/* Waiting does not end these errors, and deleting must work in spite of them. */
static bool is_refusal(int rc)
{
	return rc == -ENOSPC || rc == -EDQUOT || rc == -EFBIG || rc == -EROFS || rc == -EPERM ||
	       rc == -EACCES;
}

static int store_closed(struct cfs_data *d, uint64_t last_close)
{
	const int rc = cfs_data_flush(d);

	CFS_DATA_LOCKED(d);
	if (cfs_given_up(rc) || (rc && !is_refusal(rc) && cfs_dirty_pending(d)))
		return rc;
	/* Also after a refusal, or each removal of `rm -r` would send the same data again. */
	cfs_dirty_closed_stored(d, last_close);
	return 0;
}

int cfs_data_store_closed(struct cfs_client *c, struct cfs_closed_set files,
			  const struct cfs_waiting_change *change)
{
	struct cfs_closed_search search = { .wanted = files };
	struct cfs_data *found[CFS_DATA_FLUSH_MANY];
	struct batch b = { .files = found };
	bool stands_aside = false;
	int rc = 0;

	while (!rc && (b.n = cfs_dirty_find_closed(cfs_data_ctx_of(c), &search, found,
						   CFS_ARRAY_SIZE(found)))) {
		if (change && !stands_aside)
			stands_aside = cfs_pages_stand_aside(change);
		/* A caller of the library could not cancel the batch. */
		if (b.n > 1 && !cfs_data_may_detach(found[0]) &&
		    cfs_call_steadily(c, flush_batch, &b))
			rc = -EINTR;
		for (unsigned i = 0; i < b.n; i++) {
			if (!rc)
				rc = store_closed(found[i], search.found_at);
			cfs_data_put(found[i]);
		}
	}
	if (stands_aside)
		cfs_pages_stand_aside_end(change);
	return rc;
}

bool cfs_data_may_have_stored(struct cfs_data *d, uint64_t off)
{
	CFS_DATA_LOCKED(d);
	return cfs_lease_mode(d) == CFS_LEASE_NONE || off < cfs_stored(d)->size;
}

static bool reclaim(struct cfs_data *d, void *arg)
{
	int *rc = arg;

	if (cfs_dirty_is_stranded(d) && cfs_client_live(d->g->c, d->ino))
		*rc = cfs_acquire_resolve(d);
	return !cfs_given_up(*rc);
}

int cfs_data_reclaim_stranded(struct cfs_client *c)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	int rc = 0;

	if (g && cfs_dirty_any_stranded(g))
		cfs_data_for_each((struct cfs_data_walk){ .g = g }, reclaim, &rc);
	return cfs_given_up(rc) ? rc : 0;
}

int cfs_data_sync_all(struct cfs_client *c, uint32_t *seen)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	int rc = sync_files(c);

	return !g || cfs_given_up(rc) ? rc : cfs_dirty_report_to_syncfs(g, seen, rc);
}

static bool start_draining(struct cfs_data *d, void *unused)
{
	(void)unused;
	CFS_MEDIUM(d, take);
	d->wb.drain_flushes =
		cfs_dirty_is_flushing(d) +
		(cfs_dirty_any(d) || cfs_dirty_is_stranded(d) || cfs_dirty_batched(d));
	return true;
}

static bool is_drained(struct cfs_data *d, void *arg)
{
	bool *drained = arg;

	*drained = !d->wb.drain_flushes || !cfs_dirty_pending(d);
	return *drained;
}

bool cfs_data_drain(struct cfs_client *c, uint32_t stall_ms)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	uint64_t seen = UINT64_MAX, progress, progress_ms = 0;

	cfs_data_for_each((struct cfs_data_walk){ .g = g }, start_draining, NULL);
	for (;; seen = progress) {
		bool drained = true;

		cfs_data_for_each((struct cfs_data_walk){ .g = g }, is_drained, &drained);
		if (drained)
			return true;
		progress = __atomic_load_n(&g->wb.drain_progress, __ATOMIC_RELAXED);
		if (progress != seen)
			progress_ms = cfs_data_now_ms();
		else if (cfs_data_now_ms() - progress_ms >= stall_ms || cfs_client_stopping(c))
			return false;
		cfs_dirty_await_progress(g, DRAIN_POLL_MS);
	}
}

void cfs_data_unstored(struct cfs_client *c, void (*cb)(void *arg, const struct cfs_unstored *file),
		       void *arg)
{
	struct cfs_data_walk walk = { .g = cfs_data_ctx_of(c) };
	struct cfs_data *files[CFS_DATA_FLUSH_MANY];
	char path[PATH_MAX];
	unsigned n;

	while ((n = find_unstored(&walk, files, CFS_ARRAY_SIZE(files)))) {
		for (unsigned i = 0; i < n; i++) {
			struct cfs_unstored file = { .ino = files[i]->ino, .path = path };

			cfs_data_path(files[i], path, sizeof(path));
			if (cfs_dirty_describe(files[i], &file))
				cb(arg, &file);
			cfs_data_put(files[i]);
		}
	}
}

void cfs_data_start_writeback(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	CFS_MEDIUM(d, take);
	if (cfs_dirty_any(d))
		cfs_dirty_due_now(d);
}

int cfs_data_prepare_reservation(struct cfs_data *d, uint64_t end)
{
	int rc = cfs_data_flush(d);

	if (rc || end <= CFS_INLINE_MAX)
		return rc;
	cfs_data_lock(d);
	rc = cfs_acquire_lease(d, CFS_LEASE_SHARED, 0, 0, 0, NULL);
	if (!rc && cfs_stored(d)->is_inline)
		rc = cfs_acquire_lease(d, CFS_LEASE_EXCL, 0, 0, 0, NULL);
	if (!rc && cfs_stored(d)->is_inline) {
		cfs_attrs_demand_extent(d);
		cfs_dirty_enqueue(d);
	}
	cfs_data_unlock(d);
	return rc ? rc : cfs_data_flush(d);
}
