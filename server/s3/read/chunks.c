// SPDX-License-Identifier: MIT
/* chunks.c - see chunks.h. */
#include "server/s3/read/chunks.h"

#include "server/s3/names.h"
#include "server/s3/read/read_failures.h"
#include "server/s3/read/window.h"
#include "server/store/codec.h"

#include <errno.h>
#include <stdlib.h>

#define LOADING_MAX 256u
#define EXPIRY_NS (10 * CFS_NSEC_PER_SEC) /* between checks, while there are chunks */
#define EXPIRY_PAUSE_NS (100 * CFS_NSEC_PER_MSEC) /* between the steps of a large expiry */
#define RETRY_MS 5000u
#define QUICK_NS CFS_NSEC_PER_SEC /* a request that fails sooner was not retried */

struct load {
	struct cfs_job job;
	struct cfs_chunks *chunks;
	struct cfs_chunk *chunk;
	uint64_t start_ns;
	struct cfs_bucket_req req;
};

struct cfs_chunks {
	struct cfs_reactor *reactor;
	struct cfs_bucket *bucket;
	unsigned loading;
	struct cfs_list queue; /* of reads that need a GET; empty unless one is under way */
	uint64_t success_ns; /* of the last GET */
	struct cfs_read_failures failures;
	struct cfs_timer expiry;
	struct cfs_cache cache;
};

static void expire(struct cfs_timer *timer);

struct cfs_chunks *cfs_chunks_new(struct cfs_reactor *reactor, struct cfs_bucket *bucket,
				  uint64_t max_bytes)
{
	struct cfs_chunks *chunks = calloc(1, sizeof(*chunks));

	if (!chunks)
		return NULL;
	chunks->reactor = reactor;
	chunks->bucket = bucket;
	chunks->expiry.fn = expire;
	cfs_list_init(&chunks->queue);
	cfs_cache_init(&chunks->cache, max_bytes);
	return chunks;
}

static void cancel_expiry(void *arg)
{
	struct cfs_chunks *chunks = arg;

	cfs_timer_cancel(cfs_reactor_clock(chunks->reactor), &chunks->expiry);
}

void cfs_chunks_free(struct cfs_chunks *chunks)
{
	if (!chunks)
		return;
	cfs_reactor_run(chunks->reactor, cancel_expiry, chunks);
	cfs_cache_destroy(&chunks->cache);
	free(chunks);
}

static uint64_t now_ns(const struct cfs_chunks *chunks)
{
	return cfs_clock_boot_ns(cfs_reactor_clock(chunks->reactor));
}

static void expire(struct cfs_timer *timer)
{
	struct cfs_chunks *chunks = cfs_container_of(timer, struct cfs_chunks, expiry);
	const bool complete = cfs_cache_expire(&chunks->cache, now_ns(chunks));

	if (chunks->cache.count)
		cfs_timer_set(cfs_reactor_clock(chunks->reactor), timer,
			      now_ns(chunks) + (complete ? EXPIRY_NS : EXPIRY_PAUSE_NS));
}

bool cfs_chunks_failing(const struct cfs_chunks *chunks)
{
	return cfs_read_failures_recent(&chunks->failures, now_ns(chunks));
}

bool cfs_chunks_failure(struct cfs_chunks *chunks, uint64_t at_ns, char ret_why[CFS_BUCKET_WHY_MAX])
{
	return cfs_read_failures_cause(&chunks->failures, at_ns, ret_why);
}

static struct cfs_chunk *find(const struct cfs_chunks *chunks, const struct cfs_blob_window *w)
{
	struct cfs_chunk *c =
		cfs_cache_at(&chunks->cache, &w->blob,
			     cfs_cache_position(&chunks->cache, &w->blob, w->start) - 1);

	return c && c->end >= w->end ? c : NULL;
}

/* ---- starting a GET ---- */

static void loaded(struct cfs_bucket_req *req);

/* NULL if there is no space or memory. */
static struct cfs_chunk *start_load(struct cfs_chunks *chunks, const struct cfs_blob_window *w,
				    bool background, bool force)
{
	char scope[CFS_BUCKET_SCOPE_MAX];
	struct cfs_chunk *c;
	struct load *load;

	if (!cfs_cache_make_space(&chunks->cache, w->end - w->start, force))
		return NULL;
	c = cfs_cache_add(&chunks->cache, &w->blob, w->start, w->end, w->pool);
	load = c ? cfs_job_new(chunks->reactor, sizeof(*load), NULL) : NULL;
	if (!load) {
		if (c)
			cfs_cache_drop(&chunks->cache, c);
		return NULL;
	}
	c->loading = true;
	chunks->loading++;
	load->chunks = chunks;
	load->chunk = c;
	load->start_ns = now_ns(chunks);
	load->req = (struct cfs_bucket_req){
		.verb = CFS_BUCKET_GET,
		.purpose = background ? CFS_BUCKET_FOR_PROMOTION : CFS_BUCKET_FOR_READ,
		.get = { .buf = c->bytes, .offset = w->start, .len = w->end - w->start },
		.retry_ms = RETRY_MS,
		.padded = w->end - w->start >= CFS_CHUNK_PADDED_BYTES,
		.urgent = !background,
		.reply_to = cfs_reactor_clock(chunks->reactor),
		.done = loaded
	};
	cfs_s3_key(load->req.key, CFS_S3_BLOB, w->blob.id, 0);
	cfs_s3_scope(scope, (struct cfs_shard_ref){ (uint32_t)w->blob.shard, w->blob.life });
	cfs_bucket_submit_in(chunks->bucket, scope, &load->req);
	return c;
}

/* Held chunks are dropped only if no GET is under way, whose end would free space. */
static struct cfs_chunk *load_for(struct cfs_chunks *chunks, const struct cfs_chunk_read *read)
{
	const uint32_t off = read->off + read->copied;
	struct cfs_blob_window w;
	struct cfs_chunk *c;

	if (chunks->loading == LOADING_MAX)
		return NULL;
	w = cfs_window_wanted(&chunks->cache, read, off, now_ns(chunks));
	c = start_load(chunks, &w, read->background, false);
	if (c)
		return c;
	w = cfs_window_needed(&chunks->cache, read, off);
	return start_load(chunks, &w, read->background, !chunks->loading);
}

/* ---- reads ---- */

/* Copies as many whole blocks as the chunk has, from the one at @block of the blob. */
static int copy_out(struct cfs_chunk *c, struct cfs_chunk_read *read, uint32_t block)
{
	const struct cfs_tier_object *o = &read->object;
	const uint32_t off = read->off + read->copied, skipped = block - c->start;
	const struct cfs_blob_span span = { o->oid, o->len,
					    (uint32_t)cfs_align_down(off, CFS_CRC_BLOCK),
					    c->bytes + skipped, c->got - cfs_min(c->got, skipped) };
	uint32_t len = read->len - read->copied;
	int rc;

	if (cfs_window_of(o, off, len).end > c->end)
		len = (c->end - block) / cfs_blob_stored_bytes(CFS_CRC_BLOCK) * CFS_CRC_BLOCK -
		      (off - span.off);
	rc = cfs_blob_get_range(&span, off, len, read->to + read->copied);
	cfs_chunk_mark_read(c, block, cfs_window_of(o, off, len).end);
	c->corrupt |= rc != 0;
	read->copied += len;
	return rc;
}

static void release(struct cfs_chunks *chunks, struct cfs_chunk *c)
{
	if (c->corrupt)
		cfs_cache_drop(&chunks->cache, c);
	else
		cfs_cache_release(&chunks->cache, c, now_ns(chunks));
}

static void count_demand(struct cfs_chunk *c, const struct cfs_chunk_read *read)
{
	if (read->object.len <= CFS_SMALL_OBJECT_BYTES)
		c->small_bytes =
			cfs_min(c->small_bytes + read->len - read->copied, c->end - c->start);
}

/* Ends the read, or has it wait for a GET. False if it needs one that cannot start now. */
static bool advance(struct cfs_chunks *chunks, struct cfs_chunk_read *read, bool may_load,
		    const struct cfs_chunk *awaited)
{
	int err = 0;

	while (!err && read->copied < read->len) {
		const struct cfs_blob_window block =
			cfs_window_of(&read->object, read->off + read->copied, 1);
		struct cfs_chunk *c = find(chunks, &block);

		if ((!c || c->loading) &&
		    cfs_read_failures_refuse(&chunks->failures, block.blob.id, now_ns(chunks))) {
			err = -EIO;
			break;
		}
		if (!c && may_load)
			c = load_for(chunks, read);
		if (!c && (chunks->loading || !may_load))
			return false;
		if (!c) {
			err = -ENOMEM;
			break;
		}
		if (c != awaited)
			count_demand(c, read);
		if (c->loading) {
			cfs_list_add_tail(&c->readers, &read->link);
			return true;
		}
		err = copy_out(c, read, block.start);
		if (!c->busy)
			release(chunks, c);
	}
	read->done(read, err);
	return true;
}

static struct cfs_chunk_read *take_first(struct cfs_list *reads)
{
	struct cfs_chunk_read *read;

	if (cfs_list_empty(reads))
		return NULL;
	read = cfs_list_first(reads, struct cfs_chunk_read, link);
	cfs_list_del(&read->link);
	return read;
}

static void serve_queue(struct cfs_chunks *chunks)
{
	struct cfs_chunk_read *read;

	while ((read = take_first(&chunks->queue))) {
		if (!advance(chunks, read, true, NULL)) {
			cfs_list_add_head(&chunks->queue, &read->link);
			return;
		}
	}
}

void cfs_chunks_read(struct cfs_chunks *chunks, struct cfs_chunk_read *read)
{
	read->copied = 0;
	cfs_list_init(&read->link);
	cfs_cache_expire(&chunks->cache, now_ns(chunks));
	if (!advance(chunks, read, cfs_list_empty(&chunks->queue), NULL))
		cfs_list_add_tail(&chunks->queue, &read->link);
}

void cfs_chunks_cancel(struct cfs_chunk_read *read)
{
	cfs_list_del(&read->link);
}

/* ---- the end of a GET ---- */

/* Time in the queue of a store that answers others does not count towards a first failure. */
static int load_failure(struct cfs_chunks *chunks, const struct load *load)
{
	const uint64_t blob = load->chunk->blob.id, end_ns = now_ns(chunks);
	uint64_t since_ns = load->start_ns;

	if (!cfs_read_failures_ongoing(&chunks->failures, blob, since_ns))
		since_ns = cfs_max(since_ns, chunks->success_ns);
	if (cfs_read_failures_add(&chunks->failures, blob, load->req.why, since_ns, end_ns))
		return -EIO;
	return end_ns - load->start_ns < QUICK_NS ? -EAGAIN : -ETIMEDOUT;
}

static int load_result(struct cfs_chunks *chunks, const struct load *load)
{
	const int rc = load->req.rc;

	if (rc && rc != -ENOENT && rc != -ERANGE)
		return rc == -ECANCELED ? -EAGAIN : load_failure(chunks, load);
	cfs_read_failures_clear(&chunks->failures, load->chunk->blob.id);
	chunks->success_ns = now_ns(chunks);
	return rc ? -EBADMSG : 0;
}

static void fail_readers(struct cfs_chunks *chunks, struct cfs_chunk *c, int err)
{
	struct cfs_list failed = CFS_LIST_INIT(failed);
	struct cfs_chunk_read *read;

	while ((read = take_first(&c->readers)))
		cfs_list_add_tail(&failed, &read->link);
	cfs_cache_drop(&chunks->cache, c);
	while ((read = take_first(&failed)))
		read->done(read, err);
}

/* The chunk stays busy meanwhile, because a reader may start reads that would displace it. */
static void serve_readers(struct cfs_chunks *chunks, struct cfs_chunk *c, uint32_t got)
{
	struct cfs_chunk_read *read;

	c->loading = false;
	c->got = got;
	if (got < c->end - c->start)
		cfs_chunk_mark_read(c, c->start + got, c->end);
	while ((read = take_first(&c->readers)))
		if (!advance(chunks, read, false, c))
			cfs_list_add_tail(&chunks->queue, &read->link);
	release(chunks, c);
}

static void loaded(struct cfs_bucket_req *req)
{
	struct load *load = cfs_container_of(req, struct load, req);
	struct cfs_chunks *chunks = load->chunks;
	const int err = load_result(chunks, load);

	if (err)
		fail_readers(chunks, load->chunk, err);
	else
		serve_readers(chunks, load->chunk, (uint32_t)req->get.got);
	cfs_job_free(&load->job);
	chunks->loading--;
	expire(&chunks->expiry);
	serve_queue(chunks);
}

/* ---- read-ahead ---- */

static bool overlaps_chunk(const struct cfs_chunks *chunks, const struct cfs_blob_window *w)
{
	const struct cfs_chunk *last =
		cfs_cache_at(&chunks->cache, &w->blob,
			     cfs_cache_position(&chunks->cache, &w->blob, w->end - 1) - 1);

	return last && last->end > w->start;
}

static void prefetch(struct cfs_chunks *chunks, struct cfs_blob_window w)
{
	w.pool = CFS_CHUNKS_STREAM;
	if (w.start < w.end && cfs_list_empty(&chunks->queue) &&
	    chunks->loading < LOADING_MAX / 2 &&
	    w.end - w.start <= cfs_cache_budget(&chunks->cache, CFS_CHUNKS_STREAM))
		start_load(chunks, &w, false, false);
}

void cfs_chunks_prefetch(struct cfs_chunks *chunks, const struct cfs_tier_object *objects,
			 unsigned count)
{
	struct cfs_blob_window run = { 0 };

	cfs_cache_expire(&chunks->cache, now_ns(chunks));
	for (const struct cfs_tier_object *o = objects; o < objects + count; o++) {
		const struct cfs_blob_window w = cfs_window_of(o, 0, o->len);

		if (w.blob.id == run.blob.id && w.start >= run.start && w.start <= run.end &&
		    w.end - run.start <= CFS_CHUNK_BYTES_MAX && !overlaps_chunk(chunks, &w)) {
			run.end = cfs_max(run.end, w.end);
			continue;
		}
		prefetch(chunks, run);
		run = overlaps_chunk(chunks, &w) ? (struct cfs_blob_window){ 0 } : w;
	}
	prefetch(chunks, run);
}
