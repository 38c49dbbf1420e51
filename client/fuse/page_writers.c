// SPDX-License-Identifier: MIT
/* page_writers.c - see page_writers.h. */
#include "client/fuse/page_writers.h"

#include "client/core/chan.h"
#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller.h"
#include "client/fuse/task.h"

#include <errno.h>
#include <string.h>
#include <unistd.h>

#define GIVE_UP_NS (1000 * CFS_NSEC_PER_MSEC)
#define SEND_CPU_NS (2 * CFS_NSEC_PER_MSEC) /* enough to copy and send the largest request */
#define PAUSE_MIN_US 25u
#define PAUSE_MAX_US 1000u

struct writer {
	uint32_t tid;
	uint64_t first_cpu_ns; /* may lag by a tick */
	uint64_t base_cpu_ns; /* the next value, which cannot predate the READ; 0: none yet */
};

static void remember(struct cfs_page_writers *writers, uint32_t tid)
{
	unsigned at = 0;

	if (!tid)
		return;
	while (at < CFS_PAGE_WRITERS_MAX - 1 && writers->tids[at] != tid)
		at++;
	memmove(writers->tids + 1, writers->tids, at * sizeof(tid));
	writers->tids[0] = tid;
}

void cfs_page_writers_opened(struct cfs_inode *inode, uint32_t tid)
{
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;
	const struct cfs_page_events events = cfs_data_page_events(inode->data);

	pthread_mutex_lock(&inode->lock);
	if (!writers->tids[0]) {
		writers->answered_writes = events.writes;
		writers->checked_drops = events.drops_ended;
	}
	remember(writers, tid);
	pthread_mutex_unlock(&inode->lock);
}

void cfs_page_writers_written(struct cfs_inode *inode, uint32_t tid)
{
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;
	struct cfs_page_events events;

	pthread_mutex_lock(&inode->lock);
	events = cfs_data_page_events(inode->data);
	writers->answered_writes = events.writes;
	writers->timed_out = false;
	if (tid)
		writers->checked_drops = events.drops_ended;
	remember(writers, tid);
	pthread_mutex_unlock(&inode->lock);
}

static bool has_run(struct writer *writer, uint64_t cpu_ns)
{
	if (!writer->base_cpu_ns && cpu_ns > writer->first_cpu_ns)
		writer->base_cpu_ns = cpu_ns;
	return writer->base_cpu_ns && cpu_ns >= writer->base_cpu_ns + SEND_CPU_NS;
}

/* A thread awaits a reply interruptibly, unlike a page lock, which this very READ may hold. */
static bool may_be_sending(struct writer *writer, uint64_t ino)
{
	const uint64_t cpu_ns = cfs_task_cpu_ns(writer->tid);
	const enum cfs_task_state state = cfs_task_state(writer->tid);
	struct cfs_syscall call;
	int rc;

	if (state == CFS_TASK_BLOCKED || has_run(writer, cpu_ns))
		return false;
	if (state == CFS_TASK_RUNNABLE)
		return true;
	rc = cfs_caller_peek_syscall(writer->tid, &call);
	if (rc)
		return rc == -EAGAIN;
	return cfs_syscall_writes(call.number) &&
	       cfs_caller_has_open(writer->tid, (unsigned)call.args[0], ino);
}

/* False after a timeout. */
static bool await_writers(struct cfs_op *op, const struct cfs_inode *inode,
			  const struct cfs_page_writers *known)
{
	const uint64_t deadline_ns = cfs_boot_ns() + GIVE_UP_NS;
	struct writer left[CFS_PAGE_WRITERS_MAX];
	unsigned n = 0;

	for (unsigned i = 0; i < CFS_PAGE_WRITERS_MAX && known->tids[i]; i++)
		if (known->tids[i] != op->tid)
			left[n++] = (struct writer){ known->tids[i],
						     cfs_task_cpu_ns(known->tids[i]), 0 };
	for (unsigned pause_us = PAUSE_MIN_US;; pause_us = cfs_min(2 * pause_us, PAUSE_MAX_US)) {
		for (unsigned i = n; i-- > 0;)
			if (!may_be_sending(&left[i], inode->ino))
				left[i] = left[--n];
		if (!n || cfs_data_page_events(inode->data).writes != known->answered_writes)
			return true;
		if (cfs_boot_ns() >= deadline_ns)
			return false;
		cfs_chan_waiting(op->t->chan, true);
		usleep(pause_us);
		cfs_chan_waiting(op->t->chan, false);
	}
}

void cfs_page_writers_wait(struct cfs_op *op, struct cfs_inode *inode)
{
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;
	struct cfs_page_writers known;
	struct cfs_page_events events;
	bool in_time;

	pthread_mutex_lock(&inode->lock);
	known = *writers;
	pthread_mutex_unlock(&inode->lock);
	/* The writer may wait for a recall, which waits for the pages of each READ in turn. */
	if (!known.tids[0] || known.timed_out)
		return;
	events = cfs_data_page_events(inode->data);
	if (events.drops_begun == known.checked_drops || events.writes != known.answered_writes)
		return;
	in_time = await_writers(op, inode, &known);
	pthread_mutex_lock(&inode->lock);
	writers->checked_drops = events.drops_ended;
	writers->timed_out |= !in_time && writers->answered_writes == known.answered_writes;
	pthread_mutex_unlock(&inode->lock);
}
