// SPDX-License-Identifier: MIT
/*
 * queue.c - the queues of dirty inodes, and the flushers that work on them. A dirty inode is in its
 * queue, or a flusher or a job has it and puts it back.
 */
#include "client/core/spawn.h"
#include "client/data/dirty/dirty_i.h"

CFS_LIMIT(SCAN_MAX, 1024u, 2); /* entries that a flusher looks at for one batch */
CFS_LIMIT(BATCH_MAX, CFS_DATA_FLUSH_MANY, 1);
#define SLEEP_MAX_MS 1000u
#define BUSY_MS 50u /* being recalled or truncated: that will flush it, or soon be over */
#define AFTER_CLOSE_MS 1000u /* long enough to collect a batch, and to spare temporary files */

void cfs_dirty_kick_locked(struct cfs_data_ctx *g)
{
	for (uint64_t left = g->dirty.queues_started; left; left &= left - 1) {
		struct cfs_dirty_queue *q = &g->dirty.queues[__builtin_ctzll(left)];

		if (q->mds && !q->n_dirty) /* the first queue also trims the cache */
			continue;
		q->kick = true;
		pthread_cond_signal(&q->flush_cond);
	}
}

void cfs_dirty_kick(struct cfs_data_ctx *g)
{
	CFS_LOCKED(&g->dirty.lock);
	cfs_dirty_kick_locked(g);
}

void cfs_dirty_kick_for(const struct cfs_data *d)
{
	if (d->dirty.flush == CFS_FLUSH_IDLE)
		cfs_dirty_kick(d->g);
}

/* The caller gets the queue's reference. Zeros take no space in a packed inode. */
static struct cfs_data *dequeue(struct cfs_data *d)
{
	cfs_list_del(&d->dirty.queue.link);
	memset(&d->dirty.queue, 0, sizeof(d->dirty.queue));
	cfs_dirty_queue_of(d->g, d->ino)->n_dirty--;
	return d;
}

static bool is_under_pressure(const struct cfs_data_ctx *g)
{
	return cfs_dirty_total(g) > g->p.dirty_bytes / 2 ||
	       (cfs_data_memory_short(g) && cfs_dirty_total(g) > g->store.mem_limit / 2);
}

/* Takes the inodes that are due. If there are none, it waits for the next one's time. */
static unsigned collect(struct cfs_dirty_queue *q, struct cfs_data **ret_files)
{
	const uint64_t now = cfs_data_now_ms();
	uint64_t due = q->kick || is_under_pressure(q->g) ? UINT64_MAX : now;
	uint64_t next = now + SLEEP_MAX_MS;
	struct cfs_list *pos, *tmp;
	unsigned n = 0, seen = 0;

	cfs_list_for_each_safe(pos, tmp, &q->dirty_list) {
		struct cfs_data *d = cfs_list_entry(pos, struct cfs_data, dirty.queue.link);
		const bool backing_off = d->dirty.queue.place == CFS_BACKING_OFF;

		if (n == BATCH_MAX || seen++ == SCAN_MAX)
			break;
		if (d->dirty.queue.due_ms > (backing_off ? now : due)) {
			next = cfs_min(next, d->dirty.queue.due_ms);
			continue;
		}
		/* The next files go with it: a COMMIT of one costs as much as a COMMIT of many. */
		if (!backing_off && d->dirty.queue.due_ms)
			due = cfs_max(due, now + q->g->p.flush_ms / 2);
		ret_files[n++] = dequeue(d);
	}
	q->kick = q->kick && n == BATCH_MAX; /* there may be more */
	if (!n)
		cfs_cond_wait_ms(&q->flush_cond, &q->g->dirty.lock, next - now);
	return n;
}

static void requeue(struct cfs_data *d)
{
	cfs_data_lock(d);
	if (cfs_dirty_is_stranded(d) || (cfs_dirty_any(d) && !cfs_dirty_is_flushing(d)))
		cfs_dirty_enqueue(d);
	cfs_dirty_closed_if_clean(d);
	cfs_data_unlock_put(&d);
}

static void *flusher_main(void *arg)
{
	struct cfs_data *files[CFS_DATA_FLUSH_MANY];
	struct cfs_dirty_queue *q = arg;
	struct cfs_data_ctx *g = q->g;

	CFS_LOCKED(&g->dirty.lock);
	while (!g->dirty.stop) {
		const unsigned n = collect(q, files);

		pthread_mutex_unlock(&g->dirty.lock);
		g->dirty.work.flush(g, files, n);
		for (unsigned i = 0; i < n; i++)
			requeue(files[i]);
		g->dirty.work.maintain(g, q->mds);
		pthread_mutex_lock(&g->dirty.lock);
	}
	return NULL;
}

/* After a failure, the next write or heartbeat tries again. */
static int start_flushers(struct cfs_dirty_queue *q)
{
	int rc = 0;

	q->g->dirty.queues_started |= 1ULL << q->mds;
	while (!q->g->dirty.stop && q->n_flushers < q->g->sizing.flushers && !rc) {
		rc = cfs_spawn(flusher_main, q, &q->flushers[q->n_flushers]);
		q->n_flushers += !rc;
	}
	if (rc)
		cfs_warn("cannot start the write-back threads of shard %u: %s", q->mds,
			 strerror(-rc));
	return rc;
}

/* A file that has failed or is busy waits for its own time, even when too much is dirty. */
static void enqueue(struct cfs_dirty_queue *q, struct cfs_data *d)
{
	const bool backs_off = d->dirty.err_now || cfs_lease_is_recalled(d) ||
			       cfs_attrs_is_truncating(d) || cfs_dirty_is_stranded(d);
	const uint32_t pause_ms = d->dirty.err_now ? d->dirty.retry_ms : BUSY_MS;

	cfs_data_ref(d);
	d->dirty.queue.place = backs_off ? CFS_BACKING_OFF : CFS_QUEUED;
	d->dirty.queue.due_ms = cfs_data_now_ms() + (backs_off ? pause_ms : d->g->p.flush_ms);
	cfs_list_add_tail(&q->dirty_list, &d->dirty.queue.link);
	if (!q->n_dirty++)
		pthread_cond_signal(&q->flush_cond);
}

void cfs_dirty_enqueue(struct cfs_data *d)
{
	struct cfs_data_ctx *g = d->g;
	struct cfs_dirty_queue *q = cfs_dirty_queue_of(g, d->ino);
	bool first;

	pthread_mutex_lock(&g->dirty.lock);
	if (!q->n_flushers)
		start_flushers(q);
	first = d->dirty.queue.place == CFS_UNQUEUED;
	if (first)
		enqueue(q, d);
	pthread_mutex_unlock(&g->dirty.lock);
	if (first && g->p.dirtied)
		g->p.dirtied(g->c, d->ino);
}

void cfs_dirty_dequeue(struct cfs_data *d)
{
	cfs_dirty_closed_if_clean(d);
	CFS_LOCKED(&d->g->dirty.lock);
	if (d->dirty.queue.place != CFS_UNQUEUED)
		cfs_data_put(dequeue(d));
}

bool cfs_dirty_is_stream(const struct cfs_data *d)
{
	return cfs_dirty_ranges(d)->bytes >=
		       cfs_min(CFS_DATA_STREAM_MIN, d->g->p.dirty_bytes / 2) &&
	       cfs_dirty_ranges(d)->bytes / cfs_dirty_ranges(d)->n >= cfs_object_bytes();
}

void cfs_dirty_due_now(struct cfs_data *d)
{
	struct cfs_data_ctx *g = d->g;
	struct cfs_dirty_queue *q = cfs_dirty_queue_of(g, d->ino);

	CFS_LOCKED(&g->dirty.lock);
	if (d->dirty.queue.place == CFS_QUEUED) {
		d->dirty.queue.due_ms = 0;
		cfs_list_del(&d->dirty.queue.link);
		cfs_list_add_head(&q->dirty_list, &d->dirty.queue.link);
		pthread_cond_signal(&q->flush_cond);
	}
}

void cfs_data_hasten_writeback(struct cfs_data *d)
{
	CFS_DATA_LOCKED(d);
	CFS_LOCKED(&d->g->dirty.lock);
	if (d->n_writers <= 1 && d->dirty.queue.place == CFS_QUEUED)
		d->dirty.queue.due_ms =
			cfs_min(d->dirty.queue.due_ms, cfs_data_now_ms() + AFTER_CLOSE_MS);
}

/* lock held: to the head of the dirty list. Scattered writes better wait for more of their kind */
void cfs_dirty_stream(struct cfs_data *d)
{
	if (d->dirty.flush != CFS_FLUSH_IDLE || !cfs_dirty_is_stream(d))
		return;
	d->dirty.flush = CFS_FLUSH_DUE;
	cfs_dirty_due_now(d);
}

int cfs_dirty_ensure_flushers(struct cfs_data_ctx *g, uint32_t mds, bool needed)
{
	CFS_LOCKED(&g->dirty.lock);
	return needed || g->dirty.queues[mds].n_dirty ? start_flushers(&g->dirty.queues[mds]) : 0;
}

int cfs_dirty_start(struct cfs_data_ctx *g, struct cfs_flusher_work work)
{
	g->dirty.work = work;
	pthread_mutex_init(&g->dirty.lock, NULL);
	cfs_cond_init(&g->dirty.throttle_cond);
	cfs_dirty_closed_start(g);
	for (uint32_t mds = 0; mds < CFS_SHARDS_MAX; mds++) {
		g->dirty.queues[mds] = (struct cfs_dirty_queue){ .g = g, .mds = mds };
		cfs_list_init(&g->dirty.queues[mds].dirty_list);
		cfs_cond_init(&g->dirty.queues[mds].flush_cond);
	}
	return cfs_dirty_ensure_flushers(g, 0, true);
}

void cfs_dirty_stop(struct cfs_data_ctx *g)
{
	pthread_mutex_lock(&g->dirty.lock);
	g->dirty.stop = true;
	pthread_mutex_unlock(&g->dirty.lock);
	for (struct cfs_dirty_queue *q = g->dirty.queues; q < g->dirty.queues + CFS_SHARDS_MAX;
	     q++) {
		pthread_cond_broadcast(&q->flush_cond);
		for (unsigned i = 0; i < q->n_flushers; i++)
			pthread_join(q->flushers[i], NULL);
		q->n_flushers = 0;
		while (q->n_dirty)
			cfs_data_put(dequeue(
				cfs_list_first(&q->dirty_list, struct cfs_data, dirty.queue.link)));
	}
	cfs_dirty_closed_stop(g);
}
