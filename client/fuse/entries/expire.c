// SPDX-License-Identifier: MIT
/*
 * expire.c - see expire.h. One lock guards all queues. A queue exists while it has entries and is
 * served by one thread at a time. Entries are numbered, so that nobody waits for later ones.
 */
#include "client/fuse/entries/expire.h"

#include "base/cond.h"
#include "base/htable.h"
#include "client/core/chan.h"
#include "client/core/client.h"
#include "client/core/jobs.h"
#include "client/core/persist.h"
#include "client/fuse/kernel.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/entries/notify.h"
#include "client/fuse/entries/replies.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define THREADS_MAX 16u
#define QUEUE_MAX (4u << 20) /* entries of one directory; any more are left to time out */
#define FLUSH_MS 100u
#define BUSY_POLL_US 250u
#define STALL_MS 150u /* without progress: longer than the fixed waits of entries.c */
#define RING_THREADS 64u /* of one io_uring queue */

struct queue {
	struct cfs_hnode node;
	struct cfs_list ready_link, entries;
	uint64_t dir;
	uint64_t added,
		done; /* the numbers of the last entry queued, and of the last invalidated */
	uint64_t until_ns; /* when all entries will have timed out */
	uint64_t added_ns; /* of the last entry */
	uint64_t progress; /* atomic */
	unsigned n_entries;
	bool incomplete; /* an entry could not be queued */
	bool blocked;
};

struct cfs_expire {
	struct cfs_client *c;
	pthread_mutex_t lock;
	pthread_cond_t done;
	struct cfs_list ready;
	struct cfs_htable queues;
	uint64_t sequence;
	unsigned n_jobs, n_waiters;
	unsigned n_blocked; /* also read without the lock */
	struct cfs_jobs *jobs;
};

static struct queue *find_queue(struct cfs_expire *x, uint64_t dir)
{
	return cfs_htable_find(&x->queues, dir, struct queue, node);
}

/* The queue of @dir, if it still has entries with numbers up to @last. */
static struct queue *find_unfinished(struct cfs_expire *x, uint64_t dir, uint64_t last)
{
	struct queue *q = find_queue(x, dir);

	return q && q->done < last ? q : NULL;
}

static void set_blocked(struct cfs_expire *x, struct queue *q, bool blocked)
{
	if (q->blocked == blocked)
		return;
	q->blocked = blocked;
	cfs_dcache_refuse_attr(x->c->dcache, q->dir, blocked);
	__atomic_store_n(&x->n_blocked, blocked ? x->n_blocked + 1 : x->n_blocked - 1,
			 __ATOMIC_SEQ_CST);
	if (x->c->persist)
		__atomic_store_n(&x->c->persist->head->dirs_blocked, x->n_blocked > 0,
				 __ATOMIC_SEQ_CST);
}

static bool still_matters(const struct cfs_client *c, uint64_t until_ns)
{
	return !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE) &&
	       cfs_dcache_kernel_keeps(c->dcache, until_ns);
}

/* Invalidate what @q holds now. Releases the lock meanwhile. */
static void serve(struct cfs_expire *x, struct queue *q)
{
	const uint64_t last = q->added, until_ns = q->until_ns;
	const bool incomplete = q->incomplete;
	struct cfs_list batch;

	cfs_list_add_head(&q->entries, &batch);
	cfs_list_del(&q->entries);
	q->n_entries = 0;
	q->incomplete = false;
	pthread_mutex_unlock(&x->lock);
	/* The wait for the kernel's lock is uninterruptible, so wait here where possible. */
	while ((incomplete || cfs_busy(x->c, q->dir)) && still_matters(x->c, until_ns))
		usleep(BUSY_POLL_US);
	cfs_entries_invalidate(x->c, &batch, &q->progress);
	pthread_mutex_lock(&x->lock);
	q->done = last;
	pthread_cond_broadcast(&x->done);
}

static void serve_ready(struct cfs_client *c, void *arg)
{
	struct cfs_expire *x = arg;

	(void)c;
	CFS_LOCKED(&x->lock);
	while (!cfs_list_empty(&x->ready)) {
		struct queue *q = cfs_list_first(&x->ready, struct queue, ready_link);

		cfs_list_del(&q->ready_link);
		serve(x, q);
		if (q->done < q->added) {
			cfs_list_add_tail(&x->ready, &q->ready_link);
			continue;
		}
		set_blocked(x, q, false);
		cfs_htable_del(&x->queues, &q->node);
		free(q);
	}
	x->n_jobs--;
}

int cfs_expire_create(struct cfs_client *c, struct cfs_expire **ret_x)
{
	struct cfs_expire *x = calloc(1, sizeof(*x));

	if (!x || cfs_jobs_create_with(c, THREADS_MAX, &x->jobs)) {
		free(x);
		return -ENOMEM;
	}
	x->c = c;
	pthread_mutex_init(&x->lock, NULL);
	cfs_cond_init(&x->done);
	cfs_list_init(&x->ready);
	*ret_x = x;
	return 0;
}

void cfs_expire_destroy(struct cfs_expire *x)
{
	if (!x)
		return;
	cfs_jobs_destroy(x->jobs);
	serve_ready(x->c, x); /* frees the queues if no thread could be started */
	pthread_cond_destroy(&x->done);
	pthread_mutex_destroy(&x->lock);
	cfs_htable_free(&x->queues);
	free(x);
}

static struct queue *get_queue(struct cfs_expire *x, uint64_t dir)
{
	struct queue *q = find_queue(x, dir);

	if (!q) {
		q = calloc(1, sizeof(*q));
		CFS_ASSERT(q != NULL);
		q->dir = dir;
		q->done = x->sequence;
		cfs_list_init(&q->entries);
		cfs_htable_add(&x->queues, &q->node, dir);
		cfs_list_add_tail(&x->ready, &q->ready_link);
	}
	if (x->n_jobs < cfs_min(x->queues.n, THREADS_MAX) &&
	    !cfs_jobs_submit(x->jobs, serve_ready, x))
		x->n_jobs++;
	return q;
}

void cfs_expire_add(struct cfs_client *c, uint64_t dir, const struct cfs_dcache_item *item,
		    enum cfs_entry_action action)
{
	struct cfs_expire *x = c->kernel->expire;
	struct cfs_reply_search reply = { .dir = item->dir, .ino = item->ino };
	struct cfs_stale_entry *e;
	struct queue *q;

	if (!c->kernel->se || cfs_frozen_of(c) || !still_matters(c, item->kernel_until))
		return;
	/* Waiting in the queue instead would block the directory for all its users. */
	while (cfs_replies_find(c, &reply))
		while (cfs_reply_pause(c, &reply))
			;
	CFS_LOCKED(&x->lock);
	q = get_queue(x, dir);
	q->added = ++x->sequence;
	q->added_ns = cfs_boot_ns();
	q->until_ns = cfs_max(q->until_ns, item->kernel_until);
	e = q->n_entries < QUEUE_MAX ? calloc(1, sizeof(*e) + item->len + 1) : NULL;
	if (e) {
		e->dir = item->dir;
		e->ino = item->ino;
		e->until_ns = item->kernel_until;
		e->action = action;
		e->is_dir = item->is_dir;
		memcpy(e->name, item->name, item->len);
		cfs_list_add_tail(&q->entries, &e->link);
		q->n_entries++;
	} else {
		q->incomplete = true;
	}
}

bool cfs_expire_pending(struct cfs_client *c, uint64_t dir)
{
	struct cfs_expire *x = c->kernel->expire;

	CFS_LOCKED(&x->lock);
	return find_queue(x, dir) != NULL;
}

static void flush_until(struct cfs_client *c, uint64_t dir, uint64_t deadline_ns)
{
	struct cfs_expire *x = c->kernel->expire;
	struct queue *q;
	uint64_t last;

	pthread_mutex_lock(&x->lock);
	q = find_queue(x, dir);
	last = q ? q->added : 0;
	while (q && !cfs_busy(c, dir) && cfs_boot_ns() < deadline_ns) {
		cfs_cond_wait_ms(&x->done, &x->lock, 1);
		q = find_unfinished(x, dir, last);
	}
	if (q) {
		q->added_ns = cfs_boot_ns(); /* replies that overlapped the recall have been sent */
		set_blocked(x, q, true);
	}
	pthread_mutex_unlock(&x->lock);
	if (q)
		cfs_notify_uncache_attr(c, dir);
}

void cfs_expire_block(struct cfs_client *c, uint64_t dir)
{
	flush_until(c, dir, 0);
}

void cfs_expire_flush(struct cfs_client *c, uint64_t dir)
{
	flush_until(c, dir, cfs_boot_ns() + FLUSH_MS * CFS_NSEC_PER_MSEC);
}

void cfs_expire_flush_all(struct cfs_client *c)
{
	const uint64_t deadline_ns = cfs_boot_ns() + FLUSH_MS * CFS_NSEC_PER_MSEC;
	struct cfs_expire *x = c->kernel->expire;
	uint64_t *dirs;
	size_t n = 0;

	pthread_mutex_lock(&x->lock);
	dirs = cfs_htable_keys(&x->queues, &n);
	pthread_mutex_unlock(&x->lock);
	CFS_ASSERT(dirs != NULL);
	for (size_t i = 0; i < n; i++)
		flush_until(c, dirs[i], deadline_ns);
	free(dirs);
}

/* A GETATTR of a blocked directory. */
struct waiter {
	uint32_t tid;
	enum cfs_task_activity activity;
	uint64_t progress; /* of the queue, as last seen */
	unsigned stalled_ms;
	uint64_t given_ns; /* the stale entries were given to the kernel before this */
	uint64_t admit_ns; /* when they will have timed out; 0 while the queue may still drain */
};

/*
 * Called once a millisecond while no mutation of the directory is being served. The kernel also
 * checks permissions with the directory locked, and the queue cannot drain while that caller waits.
 */
static bool may_admit(struct cfs_client *c, struct waiter *w, unsigned n_waiters)
{
	if (w->activity == CFS_TASK_UNKNOWN)
		w->activity = cfs_task_activity(w->tid);
	if (w->activity == CFS_TASK_OTHER)
		return true;
	/* This may be the lock's holder, or occupy the thread that it needs: wait out the timeouts. */
	if (!w->admit_ns && ++w->stalled_ms >= STALL_MS &&
	    (w->activity == CFS_TASK_UNKNOWN || n_waiters + 1 >= RING_THREADS)) {
		w->admit_ns = cfs_entries_shorten(c, w->given_ns);
		cfs_count(c, inval_late);
	}
	return w->admit_ns && cfs_boot_ns() >= w->admit_ns && cfs_entries_are_short(c);
}

static void set_waiting(struct cfs_client *c, bool begin)
{
	cfs_chan_waiting(cfs_thread_self(c)->chan, begin);
}

int cfs_expire_admit(struct cfs_client *c, uint64_t ino, uint32_t tid)
{
	struct cfs_expire *x = c->kernel->expire;
	struct waiter w = { .tid = tid };
	uint64_t last, until_ns, start_ns;
	bool admit = false;
	struct queue *q;
	int rc = 0;

	if (cfs_likely(!__atomic_load_n(&x->n_blocked, __ATOMIC_SEQ_CST)))
		return 0;
	start_ns = cfs_boot_ns();
	set_waiting(c, true);
	pthread_mutex_lock(&x->lock);
	q = find_queue(x, ino);
	last = q && q->blocked ? q->added : 0;
	until_ns = q ? q->until_ns : 0;
	w.given_ns = q ? q->added_ns : 0;
	x->n_waiters++;
	while (!rc && !admit && (q = find_unfinished(x, ino, last)) && still_matters(c, until_ns)) {
		const uint64_t progress = __atomic_load_n(&q->progress, __ATOMIC_RELAXED);
		const struct timespec tick = cfs_cond_after(1);
		const unsigned n_waiters = x->n_waiters;
		const bool busy = cfs_busy(c, ino);

		pthread_mutex_unlock(&x->lock);
		if (progress != w.progress)
			w.stalled_ms = 0;
		w.progress = progress;
		admit = !busy && may_admit(c, &w, n_waiters);
		if (cfs_call_interrupted(c, (cfs_boot_ns() - start_ns) / CFS_NSEC_PER_MSEC))
			rc = -EINTR;
		pthread_mutex_lock(&x->lock);
		while (find_unfinished(x, ino, last) && !admit &&
		       cfs_cond_wait(&x->done, &x->lock, &tick))
			;
	}
	x->n_waiters--;
	pthread_mutex_unlock(&x->lock);
	set_waiting(c, false);
	return rc;
}
