// SPDX-License-Identifier: MIT
/* page_writers.c - see page_writers.h. */
#include "client/fuse/page_writers.h"

#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller.h"
#include "client/fuse/task.h"
#include "client/fuse/task_wait.h"

#include <errno.h>
#include <string.h>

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

/* A thread awaits a reply interruptibly, unlike a page lock, which this very READ may hold. */
static bool may_be_sending(struct cfs_task_watch *writer, uint32_t device, uint64_t ino)
{
	const enum cfs_task_state state = cfs_task_state(writer->tid);
	struct cfs_syscall call;
	int rc;

	if (state == CFS_TASK_BLOCKED || state == CFS_TASK_INACTIVE || cfs_task_has_run(writer))
		return false;
	if (state == CFS_TASK_RUNNABLE)
		return true;
	rc = cfs_caller_peek_syscall(writer->tid, &call);
	if (rc)
		return rc == -EAGAIN;
	return cfs_syscall_writes(call.number) &&
	       cfs_caller_has_open_on(writer->tid, (unsigned)call.args[0], device, ino);
}

/* False after a timeout. */
static bool await_writers(struct cfs_op *op, const struct cfs_inode *inode,
			  const struct cfs_page_writers *known)
{
	const uint32_t device = __atomic_load_n(&op->c->kernel->device, __ATOMIC_RELAXED);
	struct cfs_task_wait wait = cfs_task_wait_begin(op->t);
	struct cfs_task_watch left[CFS_PAGE_WRITERS_MAX];
	unsigned n = 0;

	for (unsigned i = 0; i < CFS_PAGE_WRITERS_MAX && known->tids[i]; i++)
		if (known->tids[i] != op->tid)
			left[n++] = cfs_task_watch(known->tids[i]);
	do {
		for (unsigned i = n; i-- > 0;)
			if (!may_be_sending(&left[i], device, inode->ino))
				left[i] = left[--n];
		if (!n || cfs_data_page_events(inode->data).writes != known->answered_writes)
			return true;
	} while (cfs_task_wait_pause(&wait));
	return false;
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
