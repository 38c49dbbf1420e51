// SPDX-License-Identifier: MIT
/*
 * queue.c - batches of I/O. The application's thread drives an engine (data/objects/engine.h) for reads.
 * Everything else, and a read that the engine cannot finish, is an ordinary call on a pool of threads.
 */
#include "client/lib/queue.h"

#include "client/core/jobs.h"
#include "client/data/read/engine.h"
#include "client/fs/lock/lockstate.h"
#include "client/lib/call.h"

#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

struct slot {
	struct cfs_list link; /* free or done */
	struct claudefs_queue *queue;
	struct claudefs_io *io;
	struct cfs_engine_read read;
};

struct claudefs_queue {
	struct claudefs *fs;
	struct claudefs_caller caller;
	uint32_t *groups;
	struct cfs_engine *engine;
	struct cfs_jobs *jobs;
	int wake_fd; /* readable after a completion that the application may be waiting for */
	bool polled; /* the application has the descriptor */
	unsigned depth;
	unsigned n_busy; /* submitted and not reaped */
	struct cfs_list free;
	pthread_mutex_t lock;
	struct cfs_list done; /* under the lock */
	struct slot slots[];
};

static void complete(struct slot *slot, int64_t result)
{
	struct claudefs_queue *q = slot->queue;

	slot->io->result = result;
	pthread_mutex_lock(&q->lock);
	cfs_list_add_tail(&q->done, &slot->link);
	pthread_mutex_unlock(&q->lock);
}

static void call_in_pool(struct cfs_client *c, void *arg)
{
	struct slot *slot = arg;
	const struct claudefs_io *io = slot->io;
	const struct claudefs_queue *q = slot->queue;

	(void)c;
	if (io->opcode == CLAUDEFS_IO_READ)
		complete(slot, claudefs_read(io->file, &q->caller, io->buf, io->size, io->offset));
	else if (io->opcode == CLAUDEFS_IO_WRITE)
		complete(slot, claudefs_write(io->file, &q->caller, io->buf, io->size, io->offset));
	else
		complete(slot, claudefs_fsync(io->file, &q->caller));
	eventfd_write(q->wake_fd, 1);
}

static void hand_to_pool(struct slot *slot)
{
	const int rc = cfs_jobs_submit(slot->queue->jobs, call_in_pool, slot);

	if (rc)
		complete(slot, -ENOMEM);
}

static void read_done(struct cfs_engine_read *read, int64_t result)
{
	struct slot *slot = cfs_container_of(read, struct slot, read);

	if (result < 0 || cfs_lockstate_revoked(slot->queue->fs->c, &slot->io->file->fh))
		hand_to_pool(slot);
	else
		complete(slot, result);
}

static void start(struct claudefs_queue *q, struct slot *slot)
{
	const struct claudefs_io *io = slot->io;

	if (io->opcode > CLAUDEFS_IO_FSYNC || io->flags || io->reserved[0] || io->reserved[1]) {
		complete(slot, -EINVAL);
	} else if (!io->file || cfs_lib_of_fh(&io->file->fh) != q->fs) {
		complete(slot, -EBADF);
	} else if (io->opcode == CLAUDEFS_IO_READ && cfs_lib_readable(io->file) &&
		   io->offset >= 0 && io->size <= (uint64_t)(INT64_MAX - io->offset)) {
		slot->read = (struct cfs_engine_read){ .buf = io->buf,
						       .size = io->size,
						       .off = (uint64_t)io->offset,
						       .payer = io->file->fh.opener,
						       .done = read_done };
		cfs_engine_read(q->engine, io->file->fh.i->data, &slot->read);
	} else {
		hand_to_pool(slot);
	}
}

/* The descriptor stays readable while completions are left. */
static void announce_done(struct claudefs_queue *q)
{
	bool any;

	if (!q->polled)
		return;
	pthread_mutex_lock(&q->lock);
	any = !cfs_list_empty(&q->done);
	pthread_mutex_unlock(&q->lock);
	if (any)
		eventfd_write(q->wake_fd, 1);
}

int claudefs_queue_submit(struct claudefs_queue *q, struct claudefs_io *const *ios, unsigned n)
{
	const int rc = cfs_lib_check_context(q->fs);
	unsigned taken = 0;

	if (rc)
		return rc;
	for (; taken < n && !cfs_list_empty(&q->free); taken++) {
		struct slot *slot = cfs_list_first(&q->free, struct slot, link);

		cfs_list_del(&slot->link);
		slot->io = ios[taken];
		q->n_busy++;
		start(q, slot);
	}
	cfs_engine_flush(q->engine);
	announce_done(q);
	return n && !taken ? -EAGAIN : (int)taken;
}

static unsigned take_done(struct claudefs_queue *q, struct claudefs_io **ret_ios, unsigned max)
{
	unsigned n = 0;

	pthread_mutex_lock(&q->lock);
	for (; n < max && !cfs_list_empty(&q->done); n++) {
		struct slot *slot = cfs_list_first(&q->done, struct slot, link);

		cfs_list_del(&slot->link);
		cfs_list_add_head(&q->free, &slot->link);
		ret_ios[n] = slot->io;
	}
	pthread_mutex_unlock(&q->lock);
	q->n_busy -= n;
	return n;
}

static int ms_until(uint64_t deadline_ns)
{
	const uint64_t now = cfs_boot_ns();

	return now < deadline_ns ? (int)((deadline_ns - now - 1) / CFS_NSEC_PER_MSEC + 1) : 0;
}

int claudefs_queue_reap(struct claudefs_queue *q, struct claudefs_io **ret_ios, unsigned min,
			unsigned max, int timeout_ms)
{
	const uint64_t deadline_ns =
		timeout_ms > 0 ? cfs_boot_ns() + (uint64_t)timeout_ms * CFS_NSEC_PER_MSEC : 0;
	const int rc = min > max ? -EINVAL : cfs_lib_check_context(q->fs);
	bool last;
	unsigned n;

	if (rc)
		return rc;
	min = cfs_min(min, q->n_busy);
	n = take_done(q, ret_ios, max);
	/* An application that polls needs the events consumed, even if enough is there. */
	for (last = n && n >= min && !q->polled; !last;) {
		const int wait_ms = n >= min ? 0 : timeout_ms < 0 ? -1 : ms_until(deadline_ns);
		eventfd_t count;

		if (cfs_engine_poll(q->engine, wait_ms))
			eventfd_read(q->wake_fd, &count);
		n += take_done(q, ret_ios + n, max - n);
		last = n >= min || !wait_ms;
	}
	announce_done(q);
	return (int)n;
}

int claudefs_queue_fd(struct claudefs_queue *q)
{
	if (cfs_lib_is_inherited(q->fs))
		return -ENOTCONN;
	q->polled = true;
	announce_done(q);
	return cfs_engine_fd(q->engine);
}

struct cfs_queue_info cfs_queue_describe(const struct claudefs_queue *q)
{
	return (struct cfs_queue_info){ q->fs, &q->caller, q->depth, q->n_busy };
}

/* A queue counts as a call in progress, so that the connection outlives it. */
static void count_queue(struct claudefs *fs, bool created)
{
	pthread_mutex_lock(&fs->lock);
	fs->n_calls = created ? fs->n_calls + 1 : fs->n_calls - 1;
	pthread_mutex_unlock(&fs->lock);
}

void claudefs_queue_destroy(struct claudefs_queue *q)
{
	if (!q || cfs_lib_is_inherited(q->fs))
		return;
	cfs_engine_destroy(q->engine);
	cfs_jobs_destroy(q->jobs);
	if (q->wake_fd >= 0)
		close(q->wake_fd);
	count_queue(q->fs, false);
	pthread_mutex_destroy(&q->lock);
	free(q->groups);
	free(q);
}

static int equip(struct claudefs_queue *q, unsigned depth)
{
	int rc;

	q->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	if (q->wake_fd < 0)
		return -errno;
	q->groups = calloc(q->caller.n_groups + 1, sizeof(*q->groups));
	if (!q->groups)
		return -ENOMEM;
	if (q->caller.n_groups)
		memcpy(q->groups, q->caller.groups, q->caller.n_groups * sizeof(*q->groups));
	q->caller.groups = q->groups;
	rc = cfs_jobs_create_with(q->fs->c, q->fs->c->sizing.workers, &q->jobs);
	return rc ? rc : cfs_engine_create(q->fs->c, depth, q->wake_fd, &q->engine);
}

int claudefs_queue_create(struct claudefs *fs, const struct claudefs_caller *caller, unsigned depth,
			  struct claudefs_queue **ret_queue)
{
	struct claudefs_queue *q;
	struct cfs_lib_call call;
	int rc = depth && depth <= CLAUDEFS_QUEUE_DEPTH_MAX ? cfs_lib_begin(&call, fs, caller) :
							      -EINVAL;

	if (rc)
		return rc;
	cfs_lib_end(&call);
	q = calloc(1, sizeof(*q) + depth * sizeof(q->slots[0]));
	if (!q)
		return -ENOMEM;
	q->fs = fs;
	q->depth = depth;
	q->caller = call.caller;
	q->caller.struct_size = sizeof(q->caller);
	pthread_mutex_init(&q->lock, NULL);
	cfs_list_init(&q->free);
	cfs_list_init(&q->done);
	for (unsigned i = 0; i < depth; i++) {
		q->slots[i].queue = q;
		cfs_list_add_tail(&q->free, &q->slots[i].link);
	}
	count_queue(fs, true);
	rc = equip(q, depth);
	if (rc)
		claudefs_queue_destroy(q);
	else
		*ret_queue = q;
	return rc;
}
