// SPDX-License-Identifier: MIT
/* thread.c - see thread.h */
#include "client/core/thread.h"

#include "base/barrier.h"
#include "base/pages.h"
#include "client/core/client.h"
#include "client/core/persist.h"
#include "net/rdma/rdma_mem.h"

#include <errno.h>
#include <sched.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <time.h>
#include <unistd.h>

/* ---- threads --------------------------------------------------------------------------- */
static void thread_free(void *arg)
{
	struct cfs_thread *t = arg;

	if (!t)
		return;
	pthread_mutex_lock(&t->c->threads.lock);
	cfs_list_del(&t->link);
	if (t->place < CFS_BPF_SERVING_MAX)
		t->c->threads.places[t->place] = false;
	pthread_mutex_unlock(&t->c->threads.lock);
	cfs_node_conn_retire(&t->own);
	if (t->intr_fd >= 0)
		close(t->intr_fd);
	cfs_pages_free(t->buf, CFS_BODY_MAX);
	if (t->io_buf)
		cfs_rdma_mem_del(t->io_buf);
	cfs_pages_free(t->io_buf, CFS_IO_MAX);
	free(t);
}

int cfs_threads_init(struct cfs_client *c)
{
	cfs_list_init(&c->threads.all);
	pthread_mutex_init(&c->threads.lock, NULL);
	return -pthread_key_create(&c->threads.key, thread_free);
}

/* intr_fd is -1 if no descriptor is left */
static struct cfs_thread *thread_new(struct cfs_client *c)
{
	struct cfs_thread *t = calloc(1, sizeof(*t));

	if (!t)
		return NULL;
	t->c = c;
	t->intr_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	pthread_mutex_lock(&c->threads.lock);
	cfs_list_add_tail(&c->threads.all, &t->link);
	while (t->place < CFS_BPF_SERVING_MAX && c->threads.places[t->place])
		t->place++;
	if (t->place < CFS_BPF_SERVING_MAX)
		c->threads.places[t->place] = true;
	pthread_mutex_unlock(&c->threads.lock);
	return t;
}

struct cfs_thread *cfs_thread_self(struct cfs_client *c)
{
	struct cfs_thread *t = pthread_getspecific(c->threads.key);

	if (cfs_likely(t != NULL))
		return t;
	t = thread_new(c);
	CFS_ASSERT(t != NULL);
	CFS_ASSERT(!pthread_setspecific(c->threads.key, t));
	return t;
}

int cfs_thread_attach(struct cfs_client *c, struct cfs_thread *t)
{
	int rc;

	CFS_ASSERT(!pthread_getspecific(c->threads.key));
	t = t ? t : thread_new(c);
	if (!t)
		return -ENOMEM;
	rc = t->intr_fd < 0 ? -EMFILE : -pthread_setspecific(c->threads.key, t);
	if (rc)
		thread_free(t);
	return rc;
}

struct cfs_thread *cfs_thread_detach(struct cfs_client *c)
{
	struct cfs_thread *t = pthread_getspecific(c->threads.key);

	pthread_setspecific(c->threads.key, NULL);
	return t;
}

void cfs_thread_free(struct cfs_thread *t)
{
	thread_free(t);
}

void cfs_thread_drop(struct cfs_client *c)
{
	struct cfs_thread *t = pthread_getspecific(c->threads.key);

	pthread_setspecific(c->threads.key, NULL);
	thread_free(t);
}

uint64_t cfs_thread_unique(const struct cfs_thread *t)
{
	if (t->answered || t->forsaken ||
	    __atomic_load_n(&t->standin, __ATOMIC_SEQ_CST) >= CFS_STANDIN_BUSY)
		return 0;
	return t->serves & ~CFS_UNIQUE_RESENT;
}

void cfs_thread_answered(struct cfs_thread *t)
{
	t->answered = true;
	while (t->n_held) {
		const struct cfs_slot *slot = &t->held[--t->n_held];

		cfs_slots_put(&t->c->mds[slot->shard].slots, slot, true);
	}
}

void *cfs_thread_buf(struct cfs_thread *t)
{
	if (!t->buf)
		t->buf = malloc(CFS_BODY_MAX);
	CFS_ASSERT(t->buf != NULL);
	return t->buf;
}

void *cfs_thread_io_buf(struct cfs_thread *t)
{
	if (t->ring_buf)
		return t->ring_buf;
	if (t->io_buf)
		return t->io_buf;
	t->io_buf = aligned_alloc(4096, CFS_IO_MAX);
	CFS_ASSERT(t->io_buf != NULL);
	cfs_rdma_mem_add(t->io_buf, CFS_IO_MAX);
	return t->io_buf;
}

/* ---- reply sections ----------------------------------------------------------------------- */
void cfs_reply_begin(struct cfs_client *c)
{
	struct cfs_thread *t = cfs_thread_self(c);
	uint64_t s = __atomic_add_fetch(&t->section, 1, __ATOMIC_SEQ_CST);

	CFS_ASSERT(s & 1);
	cfs_barrier_after_atomic();	/* pairs with cfs_reply_barrier() */
}

void cfs_reply_end(struct cfs_client *c)
{
	struct cfs_thread *t = cfs_thread_self(c);
	uint64_t s = __atomic_add_fetch(&t->section, 1, __ATOMIC_SEQ_CST);

	CFS_ASSERT(!(s & 1));
	cfs_busy_end_now(t);
}

/* wait while a counter stands at an odd value that it has now */
static void wait_while_odd(const uint64_t *counter)
{
	uint64_t s = __atomic_load_n(counter, __ATOMIC_SEQ_CST);

	for (unsigned spins = 0; (s & 1) && __atomic_load_n(counter, __ATOMIC_SEQ_CST) == s; spins++) {
		if (spins < 64)
			sched_yield();
		else
			nanosleep(&(struct timespec){ .tv_nsec = 50000 }, NULL);
	}
}

/*
 * What went was published before: a note by a sequentially consistent store, as are the counters here; what was
 * dropped, under the lock that a section takes to look for it. So a section that begins from now on sees it; wait
 * for those that are open. They last as long as a write(2) to /dev/fuse; threads cannot go away while the lock is held.
 */
void cfs_reply_barrier(struct cfs_client *c)
{
	struct cfs_list *pos;

	pthread_mutex_lock(&c->threads.lock);
	cfs_barrier_after_atomic();
	cfs_list_for_each(pos, &c->threads.all)
		wait_while_odd(&cfs_list_entry(pos, struct cfs_thread, link)->section);
	pthread_mutex_unlock(&c->threads.lock);
}

/* ---- creations under way --------------------------------------------------------------------- */
void cfs_making_begin(struct cfs_mds *m)
{
	__atomic_store_n(&cfs_thread_self(m->c)->making_shard, m->shard, __ATOMIC_SEQ_CST);
	__atomic_add_fetch(&m->making, 1, __ATOMIC_SEQ_CST);
	__atomic_add_fetch(&cfs_thread_self(m->c)->making, 1, __ATOMIC_SEQ_CST);
}

void cfs_making_end(struct cfs_mds *m)
{
	__atomic_add_fetch(&cfs_thread_self(m->c)->making, 1, __ATOMIC_SEQ_CST);
	CFS_ASSERT(__atomic_fetch_sub(&m->making, 1, __ATOMIC_SEQ_CST) > 0);
}

bool cfs_making(struct cfs_mds *m)
{
	return __atomic_load_n(&m->making, __ATOMIC_SEQ_CST) > 0;
}

/* creations wait for servers: not with the lock held. A thread that ends has none */
void cfs_making_settle(struct cfs_mds *m)
{
	struct cfs_client *c = m->c;
	struct waited {
		const struct cfs_thread *t;
		uint64_t making;
	} *v = NULL;
	size_t n = 0, i = 0;
	struct cfs_list *pos;
	bool all = true;

	pthread_mutex_lock(&c->threads.lock);
	cfs_list_for_each(pos, &c->threads.all)
		n++;
	v = calloc(n + 1, sizeof(*v));
	CFS_ASSERT(v != NULL);
	cfs_list_for_each(pos, &c->threads.all) {
		v[i].t = cfs_list_entry(pos, struct cfs_thread, link);
		v[i].making = __atomic_load_n(&v[i].t->making, __ATOMIC_SEQ_CST);
		if (__atomic_load_n(&v[i].t->making_shard, __ATOMIC_SEQ_CST) != m->shard)
			v[i].making = 0;
		i++;
	}
	pthread_mutex_unlock(&c->threads.lock);
	do {
		if (!all)
			nanosleep(&(struct timespec){ .tv_nsec = 1000000 }, NULL);
		all = true;
		pthread_mutex_lock(&c->threads.lock);
		cfs_list_for_each(pos, &c->threads.all) {
			const struct cfs_thread *t = cfs_list_entry(pos, struct cfs_thread, link);

			for (i = 0; i < n; i++)
				all &= v[i].t != t || !(v[i].making & 1) ||
				       __atomic_load_n(&t->making, __ATOMIC_SEQ_CST) != v[i].making;
		}
		pthread_mutex_unlock(&c->threads.lock);
	} while (!all && !__atomic_load_n(&c->stopping, __ATOMIC_ACQUIRE));
	free(v);
}
