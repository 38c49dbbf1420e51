// SPDX-License-Identifier: MIT
/* read_pool.c - see read_pool.h. */
#include "base/hash.h"
#include "client/core/jobs.h"
#include "client/data/read/read.h"
#include "client/data/read/read_pool.h"
#include "net/rdma/rdma_mem.h"

#include <sys/mman.h>

#define BUCKETS 256u
#define PIECE_ALIGN 4096u /* for local reads with O_DIRECT */
#define HUGE_PAGE_BYTES (2u << 20)
#define TICK_MS 1000u
#define UNREAD_MS 30000u /* then the batches of a stream that has stopped are freed */
#define UNREAD_SHORT_MS 1000u /* the same while memory is short */
#define SPARE_MS 3000u /* then a free buffer is unmapped */
CFS_LIMIT(PIECES_MAX, CFS_DATA_FETCH_MAX, 1); /* of a batch */

enum state { STATE_QUEUED, STATE_FETCHING, STATE_DONE };

struct cfs_read_buffer {
	struct cfs_read_pool *pool;
	struct cfs_list link; /* in a bucket, oldest first, or among the spare ones */
	pthread_cond_t done;
	enum state state;
	bool listed; /* in a bucket */
	unsigned users; /* threads that fetch, wait, copy or have a loan */
	uint32_t unread_bytes;
	uint64_t session;
	uint64_t used_ms;
	uint64_t latency_ns;
	unsigned char *memory;
	struct cfs_read_batch batch;
};

struct cfs_read_pool {
	struct cfs_data_ctx *g;
	pthread_mutex_t lock;
	struct cfs_jobs *jobs;
	struct cfs_list buckets[BUCKETS]; /* by inode */
	struct cfs_list spare;
	unsigned n_max, n_used; /* buffers */
	uint64_t tick_ms;
	uint64_t n_expired; /* batches */
};

/* ---- batches ---- */

static uint32_t padded(uint32_t len)
{
	return (uint32_t)cfs_align_up(len, PIECE_ALIGN);
}

bool cfs_read_batch_add(struct cfs_read_batch *batch, const struct cfs_ext *ext, uint32_t obj_off,
			uint32_t len)
{
	struct cfs_data_fetch *last = &batch->pieces[batch->n ? batch->n - 1 : 0];
	uint32_t end = obj_off + len, others = batch->bytes;
	const bool joins = batch->n && last->ext.off == ext->off && last->obj_off <= end &&
			   obj_off <= last->obj_off + last->len;

	if (joins) {
		others -= padded(last->len);
		end = cfs_max(end, last->obj_off + last->len);
		obj_off = cfs_min(obj_off, last->obj_off);
	}
	if (others + padded(end - obj_off) > CFS_READ_BATCH_BYTES ||
	    (!joins && batch->n == PIECES_MAX))
		return false;
	batch->n += !joins;
	batch->pieces[batch->n - 1] =
		(struct cfs_data_fetch){ .ext = *ext, .obj_off = obj_off, .len = end - obj_off };
	batch->bytes = others + padded(end - obj_off);
	return true;
}

/* ---- buffers; all of these need the lock ---- */

static struct cfs_list *bucket_of(struct cfs_read_pool *pool, uint64_t ino)
{
	return &pool->buckets[cfs_hash_u64(ino) % BUCKETS];
}

static unsigned char *map_pages(size_t bytes)
{
	void *memory =
		mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

	return memory == MAP_FAILED ? NULL : memory;
}

/* Takes over @memory. */
static void add_spare(struct cfs_read_pool *pool, unsigned char *memory)
{
	struct cfs_read_buffer *b = calloc(1, sizeof(*b));

	if (!b) {
		munmap(memory, CFS_READ_BATCH_BYTES);
		return;
	}
	b->memory = memory;
	cfs_rdma_mem_add(b->memory, CFS_READ_BATCH_BYTES);
	b->pool = pool;
	b->used_ms = cfs_data_now_ms();
	cfs_cond_init(&b->done);
	cfs_list_add_tail(&pool->spare, &b->link);
}

/*
 * The kernel pins and copies a huge page faster, so streams, whose batches are full, get buffers
 * that share one. Linux aligns such a mapping since 6.7.
 */
static void grow(struct cfs_read_pool *pool, const struct cfs_read_batch *batch)
{
	const bool huge = batch->bytes == CFS_READ_BATCH_BYTES;
	const size_t bytes = huge ? HUGE_PAGE_BYTES : CFS_READ_BATCH_BYTES;
	unsigned char *memory = map_pages(bytes);

	if (!memory)
		return;
	if (huge)
		madvise(memory, bytes, MADV_HUGEPAGE);
	for (size_t at = 0; at < bytes; at += CFS_READ_BATCH_BYTES)
		add_spare(pool, memory + at);
}

static struct cfs_read_buffer *buffer_get(struct cfs_read_pool *pool,
					  const struct cfs_read_batch *batch)
{
	struct cfs_read_buffer *b;

	if (cfs_list_empty(&pool->spare))
		grow(pool, batch);
	if (cfs_list_empty(&pool->spare))
		return NULL;
	b = cfs_list_first(&pool->spare, struct cfs_read_buffer, link);
	cfs_list_del(&b->link);
	return b;
}

static void buffer_destroy(struct cfs_read_buffer *b)
{
	cfs_list_del(&b->link);
	cfs_rdma_mem_del(b->memory);
	munmap(b->memory, CFS_READ_BATCH_BYTES);
	pthread_cond_destroy(&b->done);
	free(b);
}

/* The last one is used first, while the CPU still caches it. */
static void recycle_if_unused(struct cfs_read_pool *pool, struct cfs_read_buffer *b)
{
	if (b->listed || b->users)
		return;
	b->used_ms = cfs_data_now_ms();
	cfs_list_add_head(&pool->spare, &b->link);
	pool->n_used--;
}

static void unlist(struct cfs_read_pool *pool, struct cfs_read_buffer *b)
{
	if (b->state == STATE_QUEUED)
		b->state = STATE_DONE;
	cfs_list_del(&b->link);
	b->listed = false;
	recycle_if_unused(pool, b);
}

/* The piece that has the first byte of @f. */
static struct cfs_read_buffer *find(struct cfs_read_pool *pool, uint64_t ino, uint64_t session,
				    const struct cfs_data_fetch *f,
				    const struct cfs_data_fetch **ret_piece)
{
	struct cfs_list *pos;

	cfs_list_for_each(pos, bucket_of(pool, ino)) {
		struct cfs_read_buffer *b = cfs_list_entry(pos, struct cfs_read_buffer, link);

		if (b->batch.ino != ino || b->session != session)
			continue;
		for (unsigned i = 0; i < b->batch.n; i++) {
			const struct cfs_data_fetch *p = &b->batch.pieces[i];

			if (p->obj_off <= f->obj_off && f->obj_off - p->obj_off < p->len &&
			    !memcmp(&p->ext.oid, &f->ext.oid, sizeof(f->ext.oid))) {
				*ret_piece = p;
				return b;
			}
		}
	}
	return NULL;
}

/* Takes the lock. Moves the buffers that are to be unmapped to @unused. */
static void collect_expired(struct cfs_read_pool *pool, struct cfs_list *unused)
{
	CFS_LOCKED(&pool->lock);
	const uint64_t now = cfs_data_now_ms();
	const uint64_t unread_ms = pool->n_used > pool->n_max / 2 ? UNREAD_SHORT_MS : UNREAD_MS;
	struct cfs_list *pos, *next;

	if (now < pool->tick_ms)
		return;
	pool->tick_ms = now + TICK_MS;
	for (unsigned i = 0; i < BUCKETS; i++)
		cfs_list_for_each_safe(pos, next, &pool->buckets[i]) {
			struct cfs_read_buffer *b =
				cfs_list_entry(pos, struct cfs_read_buffer, link);

			if (!b->users && now > b->used_ms + unread_ms) {
				unlist(pool, b);
				pool->n_expired++;
			}
		}
	cfs_list_for_each_safe(pos, next, &pool->spare) {
		struct cfs_read_buffer *b = cfs_list_entry(pos, struct cfs_read_buffer, link);

		if (now > b->used_ms + SPARE_MS) {
			cfs_list_del(pos);
			cfs_list_add_tail(unused, pos);
		}
	}
}

void cfs_read_pool_expire(struct cfs_read_pool *pool)
{
	struct cfs_list unused = CFS_LIST_INIT(unused), *pos, *next;

	collect_expired(pool, &unused);
	cfs_list_for_each_safe(pos, next, &unused)
		buffer_destroy(cfs_list_entry(pos, struct cfs_read_buffer, link));
}

/* ---- fetching ---- */

/* Drops the lock. The caller is one of the users. Other threads read the pieces meanwhile. */
static void fetch(struct cfs_read_pool *pool, struct cfs_read_buffer *b)
{
	struct cfs_data_fetch pieces[CFS_DATA_FETCH_MAX];
	uint64_t start_ns;

	b->state = STATE_FETCHING;
	pthread_mutex_unlock(&pool->lock);
	memcpy(pieces, b->batch.pieces, b->batch.n * sizeof(pieces[0]));
	start_ns = cfs_boot_ns();
	cfs_data_fetch(pool->g, b->batch.ino, pieces, b->batch.n);
	b->latency_ns = cfs_boot_ns() - start_ns;
	for (unsigned i = 0; i < b->batch.n; i++) {
		b->batch.pieces[i].rc = pieces[i].rc;
		free(pieces[i].bounce);
	}
	pthread_mutex_lock(&pool->lock);
	b->state = STATE_DONE;
	b->used_ms = cfs_data_now_ms();
	pthread_cond_broadcast(&b->done);
}

static void fetch_unless_taken(struct cfs_client *c, void *arg)
{
	struct cfs_read_buffer *b = arg;

	(void)c;
	CFS_LOCKED(&b->pool->lock);
	if (b->state == STATE_QUEUED)
		fetch(b->pool, b);
	b->users--;
	recycle_if_unused(b->pool, b);
}

/* A stream may hold twice as many buffers as are free, so busy streams converge on equal shares. */
static bool holds_its_share(struct cfs_read_pool *pool, const struct cfs_read_batch *batch)
{
	struct cfs_list *pos;
	unsigned held = 0;

	if (batch->need == CFS_NEEDED_PERHAPS)
		return pool->n_used >= pool->n_max / 2;
	cfs_list_for_each(pos, bucket_of(pool, batch->ino)) {
		const struct cfs_read_buffer *b = cfs_list_entry(pos, struct cfs_read_buffer, link);

		held += b->batch.ino == batch->ino && b->batch.stream == batch->stream;
	}
	return held >= 2 * (pool->n_max - pool->n_used);
}

static void enqueue(struct cfs_read_pool *pool, struct cfs_read_buffer *b)
{
	unsigned char *dst = b->memory;

	b->unread_bytes = 0;
	for (unsigned i = 0; i < b->batch.n; i++) {
		b->batch.pieces[i].dst = dst;
		dst += padded(b->batch.pieces[i].len);
		b->unread_bytes += b->batch.pieces[i].len;
	}
	b->state = STATE_QUEUED;
	b->used_ms = cfs_data_now_ms();
	b->listed = true;
	cfs_list_add_tail(bucket_of(pool, b->batch.ino), &b->link);
	/* Without a job, the first reader fetches it. */
	if (b->batch.need != CFS_NEEDED_NOW)
		b->users += !cfs_jobs_submit(pool->jobs, fetch_unless_taken, b);
	stat_add(pool->g, bytes_read_ahead, b->unread_bytes);
}

bool cfs_read_pool_submit(struct cfs_read_pool *pool, const struct cfs_read_batch *batch)
{
	const uint64_t session = cfs_client_session(pool->g->c, batch->ino);
	struct cfs_read_batch missing = *batch;
	struct cfs_read_buffer *b = NULL;

	missing.n = 0;
	pthread_mutex_lock(&pool->lock);
	for (const struct cfs_data_fetch *f = batch->pieces; f < batch->pieces + batch->n; f++) {
		const struct cfs_data_fetch *p;

		if (!find(pool, batch->ino, session, f, &p) ||
		    p->obj_off + p->len < f->obj_off + f->len)
			missing.pieces[missing.n++] = *f;
	}
	if (missing.n && !holds_its_share(pool, batch))
		b = buffer_get(pool, batch);
	if (b) {
		pool->n_used++;
		b->batch = missing;
		b->session = session;
		enqueue(pool, b);
	}
	pthread_mutex_unlock(&pool->lock);
	cfs_read_pool_expire(pool);
	return b || !missing.n;
}

/* ---- reading ---- */

/* No read waits in the queue, where it could be behind fetches from a server that is down. */
static int await_piece(struct cfs_read_pool *pool, struct cfs_read_buffer *b,
		       const struct cfs_data_fetch *piece)
{
	const enum state found = b->state;
	uint64_t since_ms = 0;
	int rc = 0;

	if (found == STATE_QUEUED)
		fetch(pool, b);
	while (!rc && b->state != STATE_DONE)
		rc = cfs_data_wait_on(pool->g, &b->done, &pool->lock, &since_ms);
	if (rc || !piece->rc)
		return rc;
	if (b->listed)
		unlist(pool, b);
	/* An earlier timeout, or the interrupt of another reader, says nothing about this read. */
	if (found == STATE_QUEUED ? cfs_given_up(piece->rc) :
				    found == STATE_FETCHING && piece->rc == -ETIMEDOUT)
		return piece->rc;
	return -EAGAIN;
}

static void hand_over(struct cfs_read_pool *pool, struct cfs_read_buffer *b,
		      const struct cfs_data_fetch *piece, struct cfs_data_fetch *f,
		      struct cfs_data_loan *loan)
{
	const uint32_t skip = f->obj_off - piece->obj_off, len = cfs_min(f->len, piece->len - skip);
	const void *bytes = (const unsigned char *)piece->dst + skip;

	if (loan && loan->buf == f->dst && loan->size == len) {
		loan->bytes = bytes;
		loan->buffer = b;
		b->users++;
	} else {
		pthread_mutex_unlock(&pool->lock);
		memcpy(f->dst, bytes, len);
		pthread_mutex_lock(&pool->lock);
	}
	f->dst = (unsigned char *)f->dst + len;
	f->obj_off += len;
	f->len -= len;
	f->blk_len = 0;
	stat_add(pool->g, bytes_read_ahead_used, len);
	b->unread_bytes -= cfs_min(b->unread_bytes, len);
	if (!b->unread_bytes && b->listed)
		unlist(pool, b);
}

int cfs_read_pool_take(struct cfs_read_pool *pool, uint64_t ino, struct cfs_data_fetch *f,
		       struct cfs_data_loan *loan, uint64_t *latency_ns)
{
	const uint64_t session = cfs_client_session(pool->g->c, ino);
	const struct cfs_data_fetch *piece;
	struct cfs_read_buffer *b;
	int rc = 0;

	CFS_LOCKED(&pool->lock);
	while (!rc && f->len && (b = find(pool, ino, session, f, &piece))) {
		b->users++;
		rc = await_piece(pool, b, piece);
		if (!rc) {
			if (!*latency_ns || b->latency_ns < *latency_ns)
				*latency_ns = b->latency_ns;
			hand_over(pool, b, piece, f, loan);
		}
		b->users--;
		recycle_if_unused(pool, b);
	}
	return rc == -EAGAIN ? 0 : rc;
}

void cfs_read_pool_return(struct cfs_data_loan *loan)
{
	struct cfs_read_buffer *b = loan->buffer;

	if (!b)
		return;
	CFS_LOCKED(&b->pool->lock);
	b->users--;
	recycle_if_unused(b->pool, b);
	loan->buffer = NULL;
	loan->bytes = loan->buf;
}

uint64_t cfs_read_pool_advance(struct cfs_read_pool *pool, uint64_t ino, unsigned stream,
			       uint64_t position)
{
	const uint64_t now = cfs_data_now_ms();
	struct cfs_list *pos, *next;

	CFS_LOCKED(&pool->lock);
	cfs_list_for_each_safe(pos, next, bucket_of(pool, ino)) {
		struct cfs_read_buffer *b = cfs_list_entry(pos, struct cfs_read_buffer, link);

		if (b->batch.ino != ino || (stream != CFS_ALL_STREAMS && b->batch.stream != stream))
			continue;
		b->used_ms = now;
		if (b->batch.position < position)
			unlist(pool, b);
	}
	return pool->n_expired;
}

/* ---- life ---- */

struct cfs_read_pool *cfs_read_pool_new(struct cfs_data_ctx *g, uint64_t max_bytes)
{
	struct cfs_read_pool *pool = calloc(1, sizeof(*pool));

	if (!pool || cfs_jobs_create_with(g->c, CFS_READ_THREADS_MAX, &pool->jobs)) {
		free(pool);
		return NULL;
	}
	pool->g = g;
	pool->n_max = (unsigned)(max_bytes / CFS_READ_BATCH_BYTES);
	pthread_mutex_init(&pool->lock, NULL);
	for (unsigned i = 0; i < BUCKETS; i++)
		cfs_list_init(&pool->buckets[i]);
	cfs_list_init(&pool->spare);
	return pool;
}

void cfs_read_pool_free(struct cfs_read_pool *pool)
{
	struct cfs_list *pos, *next;

	if (!pool)
		return;
	cfs_jobs_destroy(pool->jobs);
	for (unsigned i = 0; i < BUCKETS; i++)
		cfs_list_for_each_safe(pos, next, &pool->buckets[i])
			buffer_destroy(cfs_list_entry(pos, struct cfs_read_buffer, link));
	cfs_list_for_each_safe(pos, next, &pool->spare)
		buffer_destroy(cfs_list_entry(pos, struct cfs_read_buffer, link));
	pthread_mutex_destroy(&pool->lock);
	free(pool);
}
