// SPDX-License-Identifier: MIT
/* loss.c - counts losses of dirty data, and reports each once, as the kernel's errseq_t does. */
#include "base/escape.h"
#include "client/data/dirty/dirty_i.h"

#define LOGGED_NAME_MAX 512u
/* Of an open file's `seen`. Its top bit means that only fsync reports that loss. */
#define SEQ_MASK 0x7fffffffu

void cfs_data_count_loss(struct cfs_client *c, int err)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	if (!g)
		return;
	CFS_LOCKED(&g->dirty.lock);
	g->dirty.loss_seq++;
	g->dirty.loss_err = err;
}

int cfs_dirty_report_to_syncfs(struct cfs_data_ctx *g, uint32_t *seen, int rc)
{
	CFS_LOCKED(&g->dirty.lock);
	if (*seen != g->dirty.loss_seq)
		rc = g->dirty.loss_err;
	*seen = g->dirty.loss_seq;
	return rc;
}

uint32_t cfs_data_loss_seq(struct cfs_client *c)
{
	uint32_t seq = 0;

	cfs_dirty_report_to_syncfs(cfs_data_ctx_of(c), &seq, 0);
	return seq;
}

void cfs_dirty_note_loss(struct cfs_data *d, int err, uint64_t bytes)
{
	/* A timeout would tell the caller to try again, and would end a sync before its report. */
	if (cfs_call_gave_up(err))
		err = -EIO;
	d->dirty.loss.err = err;
	__atomic_store_n(&d->dirty.loss.seq, (d->dirty.loss.seq + 1) & SEQ_MASK, __ATOMIC_RELAXED);
	d->dirty.loss.report = CFS_LOSS_SILENT;
	d->dirty.loss.bytes += bytes;
	stat_add(d->g, files_lost, 1);
	cfs_data_count_loss(d->g->c, err);
}

void cfs_dirty_note_discard(struct cfs_data *d, int err, uint64_t bytes, const char *why)
{
	char path[PATH_MAX], name[LOGGED_NAME_MAX];

	if (!cfs_dirty_loss_unreported(d) || d->dirty.loss.err != err) {
		cfs_data_path(d, path, sizeof(path));
		cfs_err("%s: data is discarded: %s", cfs_escape(path, name, sizeof(name)), why);
	}
	cfs_dirty_note_loss(d, err, bytes);
}

void cfs_dirty_note_saved(struct cfs_data *d)
{
	d->dirty.loss.saved = true;
	if (__atomic_load_n(&d->g->unmounting, __ATOMIC_RELAXED))
		__atomic_add_fetch(&d->g->dirty.n_saved, 1, __ATOMIC_RELAXED);
}

uint64_t cfs_data_saved_files(struct cfs_client *c)
{
	struct cfs_data_ctx *g = cfs_data_ctx_of(c);

	return g ? __atomic_load_n(&g->dirty.n_saved, __ATOMIC_RELAXED) : 0;
}

const char *cfs_data_cache_path(struct cfs_client *c)
{
	return cfs_data_ctx_of(c)->cachedir;
}

bool cfs_dirty_describe(struct cfs_data *d, struct cfs_unstored *file)
{
	CFS_DATA_LOCKED(d);
	if (cfs_dirty_pending(d)) {
		file->err = -d->dirty.err_now;
		file->bytes = cfs_dirty_pending_bytes(d) + cfs_dirty_stranded(d)->bytes +
			      cfs_dirty_batched(d);
		return true;
	}
	file->lost = cfs_dirty_loss_unreported(d);
	file->saved = d->dirty.loss.saved;
	file->err = -d->dirty.loss.err;
	file->bytes = d->dirty.loss.bytes;
	return file->lost;
}

bool cfs_dirty_has_silent_loss(const struct cfs_data *d)
{
	return d->dirty.loss.err && d->dirty.loss.report == CFS_LOSS_SILENT;
}

uint32_t cfs_data_error_seen(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	if (!cfs_dirty_loss_unreported(d))
		return d->dirty.loss.seq;
	return ((d->dirty.loss.seq - 1) & SEQ_MASK) |
	       (cfs_dirty_has_silent_loss(d) ? 0 : ~SEQ_MASK);
}

uint32_t cfs_data_loss_mark(const struct cfs_data *d)
{
	return __atomic_load_n(&d->dirty.loss.seq, __ATOMIC_RELAXED);
}

int cfs_data_lost_since(struct cfs_data *d, uint32_t loss_mark)
{
	CFS_DATA_LOCKED(d);
	return cfs_dirty_loss_since(d, &loss_mark);
}

int cfs_dirty_report_silent(struct cfs_data *d, int rc)
{
	if (!cfs_dirty_has_silent_loss(d))
		return rc;
	d->dirty.loss.report = CFS_LOSS_TOLD_BY_CLOSE;
	return d->dirty.loss.err;
}

int cfs_dirty_report_to_close(struct cfs_data *d, uint32_t seen, bool writer, int rc)
{
	if (seen & ~SEQ_MASK) /* an earlier close(2) has reported that loss */
		seen = (seen + 1) & SEQ_MASK;
	if (cfs_dirty_loss_since(d, &seen))
		return cfs_dirty_report_silent(d, d->dirty.loss.err);
	if (!writer) /* Data that is still dirty is no concern of a reader. */
		return 0;
	/* An outage is no error. */
	return rc || d->dirty.err_now == -EHOSTUNREACH ? rc : d->dirty.err_now;
}

int cfs_dirty_report_to_fsync(struct cfs_data *d, uint32_t *seen, int rc)
{
	if (!cfs_dirty_loss_since(d, seen ? seen : &d->dirty.loss.seen))
		return rc;
	d->dirty.loss.report = CFS_LOSS_TOLD_BY_FSYNC;
	d->dirty.loss.saved = false;
	d->dirty.loss.bytes = 0;
	return d->dirty.loss.err;
}

void cfs_dirty_forget_loss(struct cfs_data *d, bool any)
{
	if (any)
		d->dirty.loss.report = CFS_LOSS_TOLD_BY_FSYNC;
	if (!d->n_open && !cfs_dirty_loss_unreported(d))
		d->dirty.loss.err = 0;
}
