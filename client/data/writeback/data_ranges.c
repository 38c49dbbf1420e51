// SPDX-License-Identifier: MIT
/*
 * data_ranges.c - writes to a contended file that are cached under range leases
 * (docs/internals/lease-protocol.md). They wait in one future object. Nothing reads them there: the
 * leader recalls the leases for any request that would see the data, also for one of this client. A
 * flush takes what the batch holds when it starts, and writers go on behind that part.
 */
#include "client/core/grant.h"
#include "client/data/writeback/job_i.h"
#include "client/data/writeback/write_streams.h"

CFS_LIMIT(EXTENTS_MAX, 1024u, 1);
CFS_LIMIT(STAGED_EXTENTS_MAX, 16u, 1);
CFS_LIMIT(WRITE_BEHIND_BYTES, CFS_OBJECT_MAX / 2,
	  1024); /* a flusher starts, while writers fill the rest */
#define ASK_PAUSE_MIN_MS 2u /* after a refusal or a recall; doubled each time */
#define ASK_PAUSE_MAX_MS 1000u
CFS_LIMIT(WORTHWHILE_WRITES, 32u, 1); /* under one lease: the pause starts anew */
#define RETRY_MS 1000u

struct batch {
	uint64_t granted_bytes; /* of the space grant */
	uint32_t n_extents;
	bool kill_priv;
	struct cfs_extent
		extents[EXTENTS_MAX_FULL]; /* their objects are filled in for each attempt */
	unsigned char bytes[CFS_OBJECT_MAX]; /* cfs_dirty_batched(d) are in use */
};

struct cfs_data_ranges {
	struct cfs_write_streams streams;
	struct cfs_stride leases[CFS_RANGES_MAX];
	uint32_t n_leases;
	uint64_t allowance_bytes; /* of the leases, under a quota; otherwise 0 */
	uint32_t ends; /* counts cfs_ranges_end(), which voids a grant on its way */
	uint32_t writes; /* since the last one */
	uint32_t pause_ms;
	uint64_t ask_after_ms;
	uint32_t flushing; /* a thread is storing this many extents of the batch */
	const char *doomed; /* why that thread must give it up if it fails; or NULL */
	struct batch *batch; /* NULL unless something is cached, or a writer is about to */
};

struct flush {
	uint64_t session;
	struct cfs_payer payer;
	struct cfs_data *d;
	struct batch *batch;
	uint32_t len, n_extents;
	enum cfs_pool_id pool;
	bool kill_priv;
	bool keep_memory; /* for the next batch */
	bool renewed; /* the allowance is whole again */
	int rc;
};

/* ---- leases ---- */

static void back_off(struct cfs_data_ranges *r)
{
	r->pause_ms = cfs_backoff_next(r->pause_ms, ASK_PAUSE_MIN_MS, ASK_PAUSE_MAX_MS);
	r->ask_after_ms = cfs_data_now_ms() + r->pause_ms;
}

bool cfs_ranges_end(struct cfs_data *d)
{
	struct cfs_data_ranges *r = d->wb.ranges;

	if (!r)
		return false;
	if (r->writes >= WORTHWHILE_WRITES)
		r->pause_ms = 0;
	cfs_acquire_note_range_leases(d, false);
	back_off(r);
	r->ends++;
	r->writes = r->n_leases = 0;
	return cfs_dirty_batched(d);
}

static bool is_leased(const struct cfs_data *d, uint64_t off, uint64_t end)
{
	for (unsigned i = d->wb.ranges->n_leases; i--;)
		if (cfs_stride_covers(&d->wb.ranges->leases[i], off, end))
			return true;
	return false;
}

/* Like a write-through COMMIT, this is never in flight together with an OPEN. */
static void ask(struct cfs_data *d, struct cfs_stride range)
{
	struct cfs_data_ranges *r = d->wb.ranges;
	const uint32_t ends = r->ends;
	struct cfs_range_terms rep = { .allowance_bytes = 0 };
	struct cfs_range_terms req = { .range = { .ino = cfs_cpu_to_le64(d->ino),
						  .off = cfs_cpu_to_le64(range.off),
						  .end = cfs_cpu_to_le64(range.end),
						  .len = cfs_cpu_to_le64(range.len),
						  .stride = cfs_cpu_to_le64(range.step) } };
	const struct iovec body = { &req, sizeof(req) };
	struct cfs_call call = { .opcode = CFS_OP_RANGE,
				 .body = &body,
				 .n_body = 1,
				 .rep = &rep,
				 .rep_max = sizeof(rep) };
	int rc;

	cfs_acquire_begin_unleased(d);
	cfs_data_unlock(d);
	rc = cfs_call(d->g->c, &call);
	cfs_client_changed(d->g->c, d->ino); /* voids a shared lease in the reply to a LOOKUP */
	cfs_data_lock(d);
	cfs_acquire_end_unleased(d);
	if (rc || call.rep_len != body.iov_len || r->ends != ends ||
	    r->n_leases == CFS_RANGES_MAX) {
		back_off(r);
		/* This write recalls the holder, which must not be the first to ask again. */
		r->ask_after_ms -= r->pause_ms / 2;
		return;
	}
	range.end = cfs_min(range.end, cfs_le64_to_cpu(rep.range.end));
	r->allowance_bytes = cfs_le64_to_cpu(rep.allowance_bytes);
	r->leases[r->n_leases++] = range;
	cfs_acquire_note_range_leases(d, true);
}

/* ---- the batch ---- */

static void drop_batch(struct cfs_data *d, bool keep_memory)
{
	struct batch *b = d->wb.ranges->batch;

	cfs_grant_release(d->g->c, d->ino, b->granted_bytes);
	cfs_dirty_drop_batched(d, cfs_dirty_batched(d));
	b->granted_bytes = b->n_extents = 0;
	b->kill_priv = false;
	if (!keep_memory) {
		free(b);
		d->wb.ranges->batch = NULL;
	}
}

/* Moves what was written during @f to the start of the batch. */
static void drop_stored(const struct flush *f)
{
	struct cfs_data *d = f->d;
	struct batch *b = f->batch;
	const uint32_t left = cfs_dirty_batched(d) - f->len;
	uint64_t kept;

	if (!left) {
		drop_batch(d, f->keep_memory);
		return;
	}
	b->n_extents -= f->n_extents;
	memmove(b->bytes, b->bytes + f->len, left);
	memmove(b->extents, b->extents + f->n_extents, b->n_extents * sizeof(b->extents[0]));
	for (struct cfs_extent *e = b->extents; e < b->extents + b->n_extents; e++)
		e->obj_off = cfs_cpu_to_le32(cfs_le32_to_cpu(e->obj_off) - f->len);
	kept = cfs_min(b->granted_bytes, cfs_dirty_space_cost(left, b->n_extents));
	cfs_grant_release(d->g->c, d->ino, b->granted_bytes - kept);
	b->granted_bytes = kept;
	cfs_dirty_drop_batched(d, f->len);
	cfs_dirty_enqueue(d);
}

/* The recovery directory takes its bytes from a cache file. That of the inode may be in use. */
static void lose_batch(struct cfs_data *d, int err, const char *why)
{
	const struct batch *b = d->wb.ranges->batch;
	struct cfs_rangeset ranges = { 0 };
	struct cfs_cachefile file;
	int rc;

	cfs_cachefile_init(&file, d->ino);
	rc = cfs_cachefile_bypass(&d->g->store, &file);
	for (const struct cfs_extent *e = b->extents; !rc && e < b->extents + b->n_extents; e++) {
		const uint64_t off = cfs_le64_to_cpu(e->file_off), len = cfs_le32_to_cpu(e->len);

		cfs_rangeset_add(&ranges, off, off + len);
		rc = cfs_cachefile_write(&d->g->store, &file,
					 b->bytes + cfs_le32_to_cpu(e->obj_off), len, off);
	}
	if (rc)
		cfs_dirty_note_discard(d, err, cfs_dirty_batched(d), why);
	else
		cfs_content_rescue_from(d, &file, &ranges, err, why);
	cfs_cachefile_drop(&d->g->store, &file);
	cfs_rangeset_clear(&ranges);
	drop_batch(d, false);
	cfs_ranges_end(d);
}

void cfs_ranges_abandon(struct cfs_data *d, const char *why)
{
	if (!cfs_ranges_end(d))
		return;
	if (d->wb.ranges->flushing)
		d->wb.ranges->doomed = why;
	else
		lose_batch(d, -EIO, why);
}

bool cfs_ranges_reclaim(struct cfs_data *d)
{
	return cfs_ranges_end(d) && !d->wb.ranges->doomed;
}

void cfs_ranges_closed(struct cfs_data *d)
{
	if (!d->wb.ranges || cfs_ranges_end(d))
		return;
	free(d->wb.ranges->batch);
	free(d->wb.ranges);
	d->wb.ranges = NULL;
}

/* Without a @map_epoch, the object travels inside the COMMIT. */
static int commit(struct flush *f, const struct cfs_oid *oid, uint64_t map_epoch)
{
	const bool staged = !map_epoch;
	struct batch *b = f->batch;
	const struct cfs_time now = cfs_data_time();
	struct cfs_data_commit ci = {
		.session = f->session,
		.payer = f->payer,
		.ino = f->d->ino,
		.mtime = now,
		.flags = CFS_CI_WRITEBACK | CFS_CI_COVERED | CFS_CI_MTIME |
			 (f->kill_priv ? CFS_CI_KILLPRIV : 0) | (staged ? CFS_CI_STAGE : 0),
		.writeback = { .ctime = now },
		.inl = b->bytes,
		.inline_len = staged ? f->len : 0,
		.ext = b->extents,
		.n_ext = f->n_extents,
		.map_epoch = map_epoch,
	};

	for (uint32_t i = 0; i < f->n_extents; i++) {
		b->extents[i].oid = *oid;
		b->extents[i].obj_len = cfs_cpu_to_le32(f->len);
	}
	cfs_data_commit_alone(f->d->g, &ci);
	f->renewed = ci.renewed;
	return ci.rc;
}

static void store(struct flush *f)
{
	struct cfs_data *d = f->d;
	struct cfs_extent object;
	uint64_t map_epoch;
	bool doomed;

	f->rc = -EMSGSIZE;
	if (!cfs_layout_exceeds_replicas(f->pool) && f->len <= CFS_STAGE_LARGE_MAX &&
	    f->n_extents <= STAGED_EXTENTS_MAX) {
		object.oid = cfs_client_new_oid(d->g->c, d->ino);
		f->rc = commit(f, &object.oid, 0);
	}
	if (f->rc == -EMSGSIZE) {
		f->rc = cfs_data_object_put(d->g, d->ino, f->pool, f->batch->bytes, f->len, &object,
					    &map_epoch);
		cfs_data_lock(d);
		doomed = d->wb.ranges->doomed;
		cfs_data_unlock(d);
		if (!f->rc)
			f->rc = doomed ? -EIO : commit(f, &object.oid, map_epoch);
	}
	cfs_client_changed(d->g->c, d->ino);
}

/* The leader's answers. After other errors the COMMIT may succeed later. */
static bool is_refusal(int rc)
{
	return rc == -EBUSY || rc == -ENOENT || rc == -ESTALE || rc == -EDQUOT || rc == -EROFS ||
	       rc == -EPERM || rc == -EACCES || rc == -EINVAL || rc == -EFBIG;
}

static void run_flush(void *arg)
{
	struct flush *f = arg;
	struct cfs_data *d = f->d;
	struct cfs_data_ranges *r = d->wb.ranges;

	store(f);
	CFS_DATA_LOCKED(d);
	if (!f->rc) {
		drop_stored(f);
		if (!f->renewed && r->allowance_bytes)
			cfs_ranges_end(d);
		d->wb.drain_flushes = 0;
		if (r->doomed && cfs_dirty_batched(d))
			lose_batch(d, -EIO, r->doomed);
	} else if (r->doomed || is_refusal(f->rc)) {
		f->rc = -EIO;
		lose_batch(d, f->rc, r->doomed ? r->doomed : "the server has refused them");
	} else {
		cfs_dirty_note_result(d, f->rc);
		cfs_dirty_enqueue(d);
	}
	r->flushing = 0;
	r->doomed = NULL;
	cfs_attrs_forget_extents(d);
	if (!d->n_open)
		cfs_ranges_closed(d);
	cfs_data_wake(d);
}

static int await_flush(struct cfs_data *d)
{
	uint64_t since = 0;
	int rc = 0;

	while (!rc && cfs_dirty_batched(d) && d->wb.ranges->flushing)
		rc = cfs_data_wait(d, &since);
	return rc;
}

static int flush(struct cfs_data *d, bool keep_memory)
{
	struct flush f = { .d = d, .rc = await_flush(d) };

	if (f.rc || !cfs_dirty_batched(d))
		return f.rc;
	f.batch = d->wb.ranges->batch;
	f.len = cfs_dirty_batched(d);
	f.n_extents = f.batch->n_extents;
	f.kill_priv = f.batch->kill_priv;
	f.session = cfs_client_session(d->g->c, d->ino);
	f.payer = d->opener;
	f.pool = cfs_stored(d)->pool;
	f.keep_memory = keep_memory;
	d->wb.ranges->flushing = f.n_extents;
	stat_add(d->g, flushes, 1);
	cfs_data_unlock(d);
	if (cfs_call_steadily(d->g->c, run_flush, &f))
		f.rc = -EINTR;
	cfs_data_lock(d);
	return f.rc;
}

int cfs_ranges_flush(struct cfs_data *d)
{
	return flush(d, false);
}

void cfs_ranges_recall(struct cfs_data *d)
{
	struct cfs_recall_limit limit = { .tried_ms = cfs_data_now_ms() };
	int rc;

	cfs_ranges_end(d);
	while ((rc = flush(d, false)) && cfs_dirty_batched(d)) {
		if (cfs_writeback_is_hopeless(d, &limit, rc))
			cfs_ranges_abandon(
				d, "another client needs the file, and write-back keeps failing");
		else
			cfs_data_sleep_ms(d, RETRY_MS);
	}
}

/* ---- writes ---- */

static bool overlaps_batch(const struct batch *b, uint64_t off, uint64_t end)
{
	for (const struct cfs_extent *e = b->extents; e < b->extents + b->n_extents; e++)
		if (cfs_le64_to_cpu(e->file_off) < end &&
		    off < cfs_le64_to_cpu(e->file_off) + cfs_le32_to_cpu(e->len))
			return true;
	return false;
}

/* Each extent may begin and end inside a new block. */
static bool batch_fits(const struct cfs_data *d, uint32_t len)
{
	const struct cfs_data_ranges *r = d->wb.ranges;
	const uint64_t bytes = (uint64_t)cfs_dirty_batched(d) + len;
	const uint64_t n_extents = (r->batch ? r->batch->n_extents : 0) + 1;

	return bytes <= CFS_OBJECT_MAX && n_extents <= EXTENTS_MAX &&
	       (!r->allowance_bytes ||
		bytes + 2 * n_extents * CFS_ALLOC_BLOCK <= r->allowance_bytes);
}

/* False without memory or a space grant. */
static bool prepare_batch(struct cfs_data *d, uint32_t len)
{
	struct cfs_data_ranges *r = d->wb.ranges;
	uint64_t need;

	if (!r->batch && (r->batch = malloc(sizeof(*r->batch))))
		memset(r->batch, 0, offsetof(struct batch, extents));
	if (!r->batch)
		return false;
	need = cfs_dirty_space_cost(cfs_dirty_batched(d) + len, r->batch->n_extents + 1);
	if (need > r->batch->granted_bytes &&
	    !cfs_grant_take(d->g->c, d->ino, need - r->batch->granted_bytes))
		return false;
	r->batch->granted_bytes = cfs_max(r->batch->granted_bytes, need);
	return true;
}

static void add_to_batch(struct cfs_data *d, const struct cfs_range_write *w)
{
	struct batch *b = d->wb.ranges->batch;
	struct cfs_extent *last =
		b->n_extents > d->wb.ranges->flushing ? &b->extents[b->n_extents - 1] : NULL;

	CFS_TEST_ASSERT(cfs_lease_mode(d) == CFS_LEASE_NONE &&
			!overlaps_batch(b, w->off, w->off + w->len));
	if (!last || cfs_le64_to_cpu(last->file_off) + cfs_le32_to_cpu(last->len) != w->off) {
		last = &b->extents[b->n_extents++];
		*last = (struct cfs_extent){ .file_off = cfs_cpu_to_le64(w->off),
					     .obj_off = cfs_cpu_to_le32(cfs_dirty_batched(d)) };
	}
	last->len = cfs_cpu_to_le32(cfs_le32_to_cpu(last->len) + w->len);
	memcpy(b->bytes + cfs_dirty_batched(d), w->bytes, w->len);
	b->kill_priv |= w->kill_priv;
	if (!cfs_dirty_batched(d))
		cfs_dirty_enqueue(d);
	cfs_dirty_add_batched(d, w->len);
	if (cfs_dirty_batched(d) >= WRITE_BEHIND_BYTES && !d->wb.ranges->flushing)
		cfs_dirty_due_now(d);
	d->wb.ranges->writes += d->wb.ranges->writes < WORTHWHILE_WRITES;
	stat_add(d->g, writes_in_ranges, 1);
}

int cfs_ranges_write(struct cfs_data *d, const struct cfs_range_write *w, bool first_attempt)
{
	const uint64_t end = w->off + w->len;
	struct cfs_data_ranges *r = d->wb.ranges;
	struct cfs_stride ahead;
	bool leased;

	if (!r && d->n_open)
		r = d->wb.ranges = calloc(1, sizeof(*r));
	if (!r)
		return CFS_RANGES_UNCOVERED;
	leased = is_leased(d, w->off, end);
	if (first_attempt && cfs_write_streams_note(&r->streams, w->writer, w->off, end, &ahead) &&
	    !leased && cfs_data_now_ms() >= r->ask_after_ms) {
		ask(d, ahead);
		return CFS_RANGES_AGAIN;
	}
	if (cfs_dirty_batched(d) && (overlaps_batch(r->batch, w->off, end) ||
				     (leased && (r->doomed || !batch_fits(d, w->len))))) {
		const int rc = r->flushing ? await_flush(d) : flush(d, true);

		return rc ? rc : CFS_RANGES_AGAIN;
	}
	if (!leased || !batch_fits(d, w->len) || !cfs_client_live(d->g->c, d->ino) ||
	    cfs_call_fenced(d->g->c, d->ino) || !prepare_batch(d, w->len))
		return CFS_RANGES_UNCOVERED;
	add_to_batch(d, w);
	return 0;
}
