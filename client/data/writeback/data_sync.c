// SPDX-License-Identifier: MIT
/* data_sync.c - fsync of one file, and see data_sync.h. */
#include "client/data/writeback/data_sync.h"

#include "client/data/passthrough/backing.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define DRAIN_POLL_MS 20u
#define SORTED_MAX 65536u /* files that a sync puts in order at a time */

/* @rc: of the collection. What it has found is stored even if it failed. */
static int store_collected(struct cfs_data *d, int rc)
{
	const int stored = cfs_given_up(rc) ? 0 : cfs_data_flush_inode(d, false);

	return rc ? rc : stored;
}

int cfs_data_flush(struct cfs_data *d)
{
	int rc;

	pthread_mutex_lock(&d->lock);
	rc = cfs_backing_sync(d);
	pthread_mutex_unlock(&d->lock);
	return store_collected(d, rc);
}

int cfs_data_flush_range(struct cfs_data *d, uint64_t off, uint64_t len)
{
	int rc;

	off = cfs_min(off, CFS_FILE_SIZE_MAX);
	pthread_mutex_lock(&d->lock);
	rc = cfs_backing_collect_range(d, off, off + cfs_min(len, CFS_FILE_SIZE_MAX - off));
	pthread_mutex_unlock(&d->lock);
	return store_collected(d, rc);
}

int cfs_data_fsync_seen(struct cfs_data *d, uint32_t *seen)
{
	int rc;

	pthread_mutex_lock(&d->lock);
	if (d->pt.backing)
		d->pt.backing->unscanned |= d->pt.backing->unsettled;
	pthread_mutex_unlock(&d->lock);
	rc = cfs_data_flush(d);
	if (rc == -EINTR) /* nobody hears of a loss now */
		return rc;
	pthread_mutex_lock(&d->lock);
	if (!rc && d->pt.backing)
		d->pt.backing->unsettled = false;
	if (!rc && cfs_data_tracked(d) &&
	    !d->meta.gone) /* later writes must meet current content */
		cfs_backing_revalidate(d);
	if (d->wb.loss.err && *seen != d->wb.loss.seq) {
		rc = d->wb.loss.err;
		d->wb.loss.told = true;
		d->wb.loss.saved = false;
		d->wb.loss.bytes = 0;
	}
	*seen = d->wb.loss.seq;
	pthread_mutex_unlock(&d->lock);
	return rc;
}

int cfs_data_fsync(struct cfs_data *d)
{
	return cfs_data_fsync_seen(d, &d->wb.loss.seen);
}

/* A pass over the inode table. Zero-initialised: at the start. */
struct scan {
	unsigned shard;
	uint32_t pos;
	unsigned n;
	struct cfs_data *v[CFS_DATA_FLUSH_MANY];
};

static bool needs_attention(struct cfs_data *d)
{
	bool needs;

	pthread_mutex_lock(&d->lock);
	cfs_data_gate_take(d);
	needs = cfs_data_pending(d) || cfs_data_loss_unreported(d) || cfs_backing_uncollected(d);
	pthread_mutex_unlock(&d->lock);
	return needs;
}

/* Release the previous batch and collect the next one of dirty or lost files. False: the end. */
static bool scan_next(struct cfs_data_ctx *g, struct scan *s)
{
	while (s->n)
		cfs_data_put(s->v[--s->n]);
	while (g && s->shard < CFS_DATA_SHARDS && s->n <= CFS_DATA_FLUSH_MANY / 2) {
		struct cfs_data **found = s->v + s->n;
		unsigned n = cfs_data_walk(g, s->shard, &s->pos, found, CFS_DATA_FLUSH_MANY - s->n);

		for (unsigned i = 0; i < n; i++) {
			if (needs_attention(found[i]))
				s->v[s->n++] = found[i];
			else
				cfs_data_put(found[i]);
		}
		if (!n) {
			s->shard++;
			s->pos = 0;
		}
	}
	return s->n;
}

static void flush_batch(void *arg)
{
	struct scan *s = arg;

	cfs_data_flush_many(s->v[0]->g, s->v, s->n);
}

/* A timeout or a signal ends the whole sync; other errors concern one file. */
static int sync_batch(struct cfs_client *c, struct scan *s)
{
	int rc = cfs_call_steadily(c, flush_batch, s) ? -EINTR : 0;

	for (unsigned i = 0; i < s->n && !cfs_given_up(rc); i++) {
		struct cfs_data *d = s->v[i];
		int err = cfs_data_flush(d); /* the batch skips busy files */

		if (err && (!rc || cfs_given_up(err)))
			rc = err;
	}
	return rc;
}

static int by_inode(const void *a, const void *b)
{
	const uint64_t left = (*(struct cfs_data *const *)a)->ino;
	const uint64_t right = (*(struct cfs_data *const *)b)->ino;

	return (left > right) - (left < right);
}

/*
 * Takes the files' references. They are stored in the order of their creation, as by the flushers,
 * so that they become neighbours on flash and in S3. @rc: the sync's result so far.
 */
static int sync_in_order(struct cfs_client *c, struct cfs_data **files, unsigned count, int rc)
{
	struct scan batch;

	qsort(files, count, sizeof(struct cfs_data *), by_inode);
	for (unsigned at = 0; at < count; at += CFS_DATA_FLUSH_MANY) {
		int err;

		batch.n = cfs_min(count - at, CFS_DATA_FLUSH_MANY);
		memcpy(batch.v, files + at, batch.n * sizeof(struct cfs_data *));
		err = cfs_given_up(rc) ? 0 : sync_batch(c, &batch);
		rc = err ? err : rc;
		while (batch.n)
			cfs_data_put(batch.v[--batch.n]);
	}
	return rc;
}

static int sync_files(struct cfs_client *c)
{
	struct cfs_data **files = malloc(SORTED_MAX * sizeof(struct cfs_data *));
	struct scan s = { 0 };
	unsigned count = 0;
	int rc = 0;

	for (; scan_next(cfs_data_ctx_of(c), &s); s.n = 0) {
		if (!files) {
			rc = sync_in_order(c, s.v, s.n, rc);
			continue;
		}
		if (count + s.n > SORTED_MAX) {
			rc = sync_in_order(c, files, count, rc);
			count = 0;
		}
		memcpy(files + count, s.v, s.n * sizeof(struct cfs_data *));
		count += s.n;
	}
	if (count)
		rc = sync_in_order(c, files, count, rc);
	free(files);
	return rc;
}

int cfs_data_reclaim_stranded(struct cfs_client *c)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	struct scan s = { 0 };
	int rc = 0;

	if (!g || !__atomic_load_n(&g->n_evicted, __ATOMIC_RELAXED))
		return 0;
	while (scan_next(g, &s)) {
		for (unsigned i = 0; i < s.n && !cfs_given_up(rc); i++) {
			pthread_mutex_lock(&s.v[i]->lock);
			if (s.v[i]->wb.evicted && cfs_client_live(c, s.v[i]->ino))
				rc = cfs_data_resolve(s.v[i]);
			pthread_mutex_unlock(&s.v[i]->lock);
		}
	}
	return cfs_given_up(rc) ? rc : 0;
}

void cfs_data_count_loss(struct cfs_client *c, int err)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	if (!g)
		return;
	pthread_mutex_lock(&g->list_lock);
	g->loss_seq++;
	g->loss_err = err;
	pthread_mutex_unlock(&g->list_lock);
}

uint32_t cfs_data_loss_seq(struct cfs_client *c)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	uint32_t seq;

	pthread_mutex_lock(&g->list_lock);
	seq = g->loss_seq;
	pthread_mutex_unlock(&g->list_lock);
	return seq;
}

int cfs_data_sync_all(struct cfs_client *c, uint32_t *seen)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	int rc = sync_files(c);

	if (!g || cfs_given_up(rc))
		return rc;
	pthread_mutex_lock(&g->list_lock);
	if (*seen != g->loss_seq)
		rc = g->loss_err;
	*seen = g->loss_seq;
	pthread_mutex_unlock(&g->list_lock);
	return rc;
}

/* How many files does the drain wait for? start: all that are dirty now. */
static uint64_t count_draining(struct cfs_data_ctx *g, bool start)
{
	struct scan s = { 0 };
	uint64_t n = 0;

	while (scan_next(g, &s)) {
		for (unsigned i = 0; i < s.n; i++) {
			struct cfs_data *d = s.v[i];

			pthread_mutex_lock(&d->lock);
			if (start)
				d->wb.drain_flushes =
					d->wb.flushing + (cfs_data_is_dirty(d) || d->wb.stranded ||
							  d->wb.range_bytes);
			n += d->wb.drain_flushes && cfs_data_pending(d);
			pthread_mutex_unlock(&d->lock);
		}
	}
	return n;
}

bool cfs_data_drain(struct cfs_client *c, uint32_t stall_ms)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);
	uint64_t seen = 0, progress_ms = 0;

	for (bool start = true; count_draining(g, start); start = false) {
		uint64_t progress = __atomic_load_n(&g->drain_progress, __ATOMIC_RELAXED);

		if (start || progress != seen)
			progress_ms = cfs_data_now_ms();
		else if (cfs_data_now_ms() - progress_ms >= stall_ms || cfs_client_stopping(c))
			return false;
		seen = progress;
		cfs_data_kick(g);
		pthread_mutex_lock(&g->list_lock);
		cfs_cond_wait_ms(&g->throttle_cond, &g->list_lock, DRAIN_POLL_MS);
		pthread_mutex_unlock(&g->list_lock);
	}
	return true;
}

void cfs_data_unstored(struct cfs_client *c, void (*cb)(void *arg, const struct cfs_unstored *file),
		       void *arg)
{
	struct scan s = { 0 };
	char path[PATH_MAX];

	while (scan_next(cfs_data_ctx_of(c), &s)) {
		for (unsigned i = 0; i < s.n; i++) {
			struct cfs_data *d = s.v[i];
			struct cfs_unstored file = { .ino = d->ino, .path = path };
			bool pending;

			pthread_mutex_lock(&d->lock);
			pending = cfs_data_pending(d);
			file.lost = !pending && cfs_data_loss_unreported(d);
			file.saved = file.lost && d->wb.loss.saved;
			file.err = -(pending ? d->wb.err_now : d->wb.loss.err);
			file.bytes = pending ? d->wb.dirty.bytes + d->wb.flight_bytes +
						       d->wb.stranded_dirty.bytes +
						       d->wb.range_bytes :
					       d->wb.loss.bytes;
			pthread_mutex_unlock(&d->lock);
			cfs_data_path(d, path, sizeof(path));
			if (pending || file.lost)
				cb(arg, &file);
		}
	}
}

uint64_t cfs_data_saved_files(struct cfs_client *c)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	return g ? __atomic_load_n(&g->saved_at_stop, __ATOMIC_RELAXED) : 0;
}

void cfs_data_start_writeback(struct cfs_data *d)
{
	pthread_mutex_lock(&d->lock);
	cfs_data_gate_take(d);
	if (cfs_data_is_dirty(d))
		cfs_data_due_now(d);
	pthread_mutex_unlock(&d->lock);
}
