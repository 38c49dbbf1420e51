// SPDX-License-Identifier: MIT
/* async_read.c - see async_read.h. */
#include "client/transport/async_read.h"

#include "base/log.h"
#include "client/core/client.h"
#include "client/core/jobs.h"
#include "client/core/usage/later.h"
#include "client/data/read/engine.h"
#include "client/fs/fs.h"
#include "client/fs/lock/lockstate.h"
#include "client/fs/parts.h"
#include "client/fuse/snapshot/frozen.h"
#include "client/fuse/snapshot/node_handles.h"
#include "client/transport/serving.h"
#include "client/transport/transport_i.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fuse.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define DEPTH 128u
/* Sent as one batch, a caller's whole queue would keep only one stage of its path busy at a time. */
#define BATCH_READS 8u
#define SIZE_MAX_BYTES (128u << 10) /* larger reads gain more from several threads */
#define BUFFER_ALIGN 4096u

struct message {
	struct fuse_in_header head;
	struct fuse_read_in in;
};

struct request {
	struct cfs_list link;
	struct cfs_async_reads *owner;
	struct cfs_chan *chan;
	struct cfs_fh *fh; /* the kernel releases it only after the answer */
	struct cfs_fh *held; /* the same as a reference, if the kernel has none; else NULL */
	uint64_t took_ns;
	struct message message;
	struct cfs_engine_read read;
	size_t room; /* at read.buf */
};

enum state { STATE_NEW, STATE_RUNNING, STATE_FAILED, STATE_STOPPING };

struct cfs_async_reads {
	struct cfs_client *c;
	struct cfs_engine *engine;
	struct cfs_jobs *fallback;
	pthread_t thread;
	int wake_fd;
	unsigned n_taken; /* atomic */
	pthread_mutex_t lock; /* for the rest */
	enum state state;
	bool asleep;
	struct cfs_list free, incoming;
	struct request requests[DEPTH];
};

static void release(struct request *r)
{
	struct cfs_async_reads *a = r->owner;

	if (r->held)
		cfs_fh_put(a->c, r->held);
	r->held = NULL;
	cfs_chan_put(r->chan);
	pthread_mutex_lock(&a->lock);
	cfs_list_add_head(&a->free, &r->link);
	pthread_mutex_unlock(&a->lock);
}

/* @result: bytes or -errno */
static void answer(struct request *r, int64_t result)
{
	const size_t bytes = result < 0 ? 0 : (size_t)result;
	struct fuse_out_header out = { .len = (uint32_t)(sizeof(out) + bytes),
				       .error = result < 0 ? (int32_t)result : 0,
				       .unique = r->message.head.unique };
	struct iovec iov[2] = { { &out, sizeof(out) }, { r->read.buf, bytes } };
	struct cfs_thread *t = cfs_thread_self(r->owner->c);

	cfs_count(t->c, fuse[FUSE_READ]);
	t->in = &r->message;
	t->in_len = sizeof(r->message);
	t->took_ns = r->took_ns;
	cfs_serving_done(t, out.error, bytes);
	t->in = NULL;
	__atomic_sub_fetch(&r->owner->n_taken, 1, __ATOMIC_RELAXED);
	if (r->chan->reply(r->chan, iov, 2) < 0 && errno != ENOENT && errno != ENODEV)
		cfs_warn("cannot answer a read: %s", strerror(errno));
	release(r);
}

static void serve_as_usual(struct cfs_client *c, void *arg)
{
	struct request *r = arg;

	if (cfs_transport_serve(c, r->chan, (char *)&r->message, sizeof(r->message)))
		r->chan->waiting(r->chan, false);
	__atomic_sub_fetch(&r->owner->n_taken, 1, __ATOMIC_RELAXED);
	release(r);
}

/* A short read tells the kernel the file's size, which the ordinary path keeps track of. */
static void read_done(struct cfs_engine_read *read, int64_t result)
{
	struct request *r = cfs_container_of(read, struct request, read);
	struct cfs_async_reads *a = r->owner;

	if (result == (int64_t)read->size && !cfs_lockstate_revoked(a->c, r->fh) &&
	    cfs_frozen_is_current(a->c))
		answer(r, result);
	else if (cfs_jobs_submit(a->fallback, serve_as_usual, r))
		answer(r, -ENOMEM);
}

static struct cfs_payer payer_of(const struct request *r)
{
	const struct cfs_usage_caller caller = { r->message.head.pid, r->message.head.uid };

	if (r->fh && r->fh->opener.account)
		return r->fh->opener;
	return cfs_accounts_identify_later(r->owner->c, caller);
}

static void start(struct cfs_async_reads *a, struct request *r)
{
	const struct cfs_frozen *frozen = cfs_frozen_of(a->c);
	const struct fuse_read_in *in = &r->message.in;

	if (r->room < in->size) {
		free(r->read.buf);
		r->room = cfs_align_up(in->size, BUFFER_ALIGN);
		r->read.buf = aligned_alloc(BUFFER_ALIGN, r->room);
		r->room = r->read.buf ? r->room : 0;
	}
	r->read = (struct cfs_engine_read){
		.buf = r->read.buf, .size = in->size, .off = in->offset, .done = read_done
	};
	if (frozen)
		r->held = cfs_node_handles_get(frozen->handles, r->message.head.nodeid, false);
	r->fh = r->held ? r->held : cfs_fhtab_get(a->c->fs->fhtab, in->fh);
	r->read.payer = payer_of(r);
	if (r->fh && r->read.buf)
		cfs_engine_read(a->engine, r->fh->i->data, &r->read);
	else
		read_done(&r->read, -EAGAIN);
}

static void *run(void *arg)
{
	struct cfs_async_reads *a = arg;
	unsigned batched = 0;
	eventfd_t count;

	pthread_mutex_lock(&a->lock);
	while (a->state == STATE_RUNNING || !cfs_list_empty(&a->incoming)) {
		struct request *r = cfs_list_empty(&a->incoming) ?
					    NULL :
					    cfs_list_first(&a->incoming, struct request, link);

		if (r)
			cfs_list_del(&r->link);
		a->asleep = !r;
		pthread_mutex_unlock(&a->lock);
		if (r)
			start(a, r);
		batched = r ? (batched + 1) % BATCH_READS : 0;
		if (!batched && cfs_engine_poll(a->engine, r ? 0 : -1))
			eventfd_read(a->wake_fd, &count);
		pthread_mutex_lock(&a->lock);
	}
	pthread_mutex_unlock(&a->lock);
	cfs_engine_destroy(a->engine);
	cfs_thread_drop(a->c);
	return NULL;
}

/* Needs the lock. */
static void start_thread(struct cfs_async_reads *a)
{
	int rc;

	a->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	/* No read queues behind others that wait for a bucket. */
	rc = a->wake_fd < 0 ? -errno : cfs_jobs_create_with(a->c, DEPTH, &a->fallback);
	if (!rc)
		rc = cfs_engine_create(a->c, DEPTH, a->wake_fd, &a->engine);
	if (!rc)
		rc = -pthread_create(&a->thread, NULL, run, a);
	a->state = rc ? STATE_FAILED : STATE_RUNNING;
	if (rc) {
		cfs_warn("direct reads take a thread each: %s", strerror(-rc));
		cfs_engine_destroy(a->engine);
	}
}

/* Only direct reads name a lock owner: read-ahead advice fills the page cache even with O_DIRECT. */
bool cfs_async_read_fits(const void *request, size_t len)
{
	const struct message *m = request;

	return len == sizeof(*m) && m->head.opcode == FUSE_READ && m->in.flags & O_DIRECT &&
	       m->in.read_flags & FUSE_READ_LOCKOWNER && m->in.size && m->in.size <= SIZE_MAX_BYTES;
}

bool cfs_async_read_take(struct cfs_async_reads *a, struct cfs_chan *chan, const void *request)
{
	struct request *r = NULL;
	bool wake = false;

	pthread_mutex_lock(&a->lock);
	if (a->state == STATE_NEW)
		start_thread(a);
	if (a->state == STATE_RUNNING && !cfs_list_empty(&a->free)) {
		r = cfs_list_first(&a->free, struct request, link);
		cfs_list_del(&r->link);
		r->chan = cfs_chan_get(chan);
		r->took_ns = cfs_boot_ns();
		memcpy(&r->message, request, sizeof(r->message));
		cfs_list_add_tail(&a->incoming, &r->link);
		__atomic_add_fetch(&a->n_taken, 1, __ATOMIC_RELAXED);
		wake = a->asleep;
		a->asleep = false;
	}
	pthread_mutex_unlock(&a->lock);
	if (wake)
		eventfd_write(a->wake_fd, 1);
	return r;
}

unsigned cfs_async_reads_taken(const struct cfs_async_reads *a)
{
	return __atomic_load_n(&a->n_taken, __ATOMIC_RELAXED);
}

struct cfs_async_reads *cfs_async_reads_new(struct cfs_client *c)
{
	struct cfs_async_reads *a = calloc(1, sizeof(*a));

	if (!a)
		return NULL;
	a->c = c;
	a->wake_fd = -1;
	pthread_mutex_init(&a->lock, NULL);
	cfs_list_init(&a->free);
	cfs_list_init(&a->incoming);
	for (unsigned i = 0; i < DEPTH; i++) {
		a->requests[i].owner = a;
		cfs_list_add_tail(&a->free, &a->requests[i].link);
	}
	return a;
}

void cfs_async_reads_free(struct cfs_async_reads *a)
{
	bool running;

	if (!a)
		return;
	pthread_mutex_lock(&a->lock);
	running = a->state == STATE_RUNNING;
	a->state = STATE_STOPPING;
	pthread_mutex_unlock(&a->lock);
	if (running) {
		eventfd_write(a->wake_fd, 1);
		pthread_join(a->thread, NULL);
	}
	cfs_jobs_destroy(a->fallback);
	for (unsigned i = 0; i < DEPTH; i++)
		free(a->requests[i].read.buf);
	if (a->wake_fd >= 0)
		close(a->wake_fd);
	pthread_mutex_destroy(&a->lock);
	free(a);
}
