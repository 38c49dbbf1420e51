// SPDX-License-Identifier: MIT
/* page_writers.c - see page_writers.h. */
#include "client/fuse/pages/page_writers.h"

#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/caller/task_wait.h"

#include <errno.h>
#include <sys/syscall.h>

#define UNOBSERVED_WAIT_NS (50 * CFS_NSEC_PER_MSEC)

enum goal {
	GOAL_BEGUN, /* for a READ */
	GOAL_ANSWERED,
};

/* A thread awaits a reply interruptibly, unlike a page lock, which a waiting READ may hold. */
static bool may_be_writing(struct cfs_task_watch *writer, enum goal goal, uint32_t device,
			   uint64_t ino)
{
	const enum cfs_task_state state = cfs_task_state(writer->tid);
	struct cfs_syscall call;
	int rc;

	if ((state == CFS_TASK_BLOCKED && goal == GOAL_BEGUN) || state == CFS_TASK_INACTIVE ||
	    cfs_task_has_run(writer))
		return false;
	if (state == CFS_TASK_RUNNABLE)
		return true;
	rc = cfs_caller_peek_syscall(writer->tid, &call);
	if (rc)
		return rc == -EAGAIN;
	return cfs_syscall_writes(call.number) && call.number != SYS_fallocate &&
	       call.number != SYS_copy_file_range &&
	       cfs_caller_has_open_on(writer->tid, (unsigned)call.args[0], device, ino);
}

static struct cfs_page_writers writers_of(struct cfs_inode *inode)
{
	CFS_LOCKED(&inode->lock);
	return cfs_kcopy_of(inode)->writers;
}

static uint32_t writes_at(struct cfs_inode *inode, enum goal goal)
{
	return goal == GOAL_BEGUN ? cfs_data_page_events(inode->data).writes :
				    writers_of(inode).answered_writes;
}

/* False after a timeout. */
static bool await_writers(struct cfs_client *c, struct cfs_inode *inode,
			  const struct cfs_page_writers *known, enum goal goal)
{
	const struct cfs_thread *self = cfs_thread_self(c);
	const uint32_t caller =
		self && self->req ? (uint32_t)fuse_req_ctx((fuse_req_t)self->req)->pid : 0;
	const uint32_t device = __atomic_load_n(&c->kernel->device, __ATOMIC_RELAXED);
	struct cfs_task_wait wait = cfs_task_wait_begin(c, self);
	struct cfs_task_watch left[CFS_PAGE_WRITERS_MAX];
	unsigned n = 0;

	for (unsigned i = 0; i < CFS_PAGE_WRITERS_MAX && known->tids[i]; i++)
		if (known->tids[i] != caller)
			left[n++] = (struct cfs_task_watch){ .tid = known->tids[i] };
	do {
		const uint32_t held = goal == GOAL_BEGUN ? writers_of(inode).held_tid : 0;

		for (unsigned i = n; i-- > 0;)
			if (left[i].tid == held ||
			    !may_be_writing(&left[i], goal, device, inode->ino))
				left[i] = left[--n];
		if (writes_at(inode, goal) != known->answered_writes ||
		    (!n && writes_at(inode, GOAL_BEGUN) == known->answered_writes))
			return true;
	} while (cfs_task_wait_pause(&wait, left, n));
	return false;
}

void cfs_page_writers_wait(struct cfs_op *op, struct cfs_inode *inode)
{
	const struct cfs_page_writers known = writers_of(inode);
	struct cfs_page_events events;
	bool in_time;

	/* The writer may wait for a recall, which waits for the pages of each READ in turn. */
	if (!known.tids[0] || known.timed_out)
		return;
	events = cfs_data_page_events(inode->data);
	if (events.drops_begun == known.checked_drops || events.writes != known.answered_writes)
		return;
	in_time = await_writers(op->c, inode, &known, GOAL_BEGUN);
	cfs_kcopy_writers_checked(inode, &known, &events, in_time);
}

void cfs_page_writers_await_idle(struct cfs_client *c, struct cfs_inode *inode)
{
	const struct cfs_page_writers known = writers_of(inode);

	if (known.any)
		await_writers(c, inode, &known, GOAL_ANSWERED);
}

/* Gives a recent writer that cannot be observed the time to send its next WRITE. */
static void await_unobserved(struct cfs_client *c, struct cfs_inode *inode,
			     const struct cfs_page_writers *known)
{
	const uint64_t since_ns = cfs_boot_ns();
	struct cfs_task_wait wait = cfs_task_wait_begin(c, cfs_thread_self(c));

	if (since_ns - known->unobserved_ns > CFS_NSEC_PER_SEC)
		return;
	while (writes_at(inode, GOAL_BEGUN) == known->answered_writes &&
	       cfs_boot_ns() - since_ns < UNOBSERVED_WAIT_NS && cfs_task_wait_pause(&wait, NULL, 0))
		;
}

uint32_t cfs_page_writers_pause(struct cfs_client *c, struct cfs_inode *inode)
{
	const struct cfs_page_writers known = cfs_kcopy_writers_paused(inode);

	if (known.any) {
		await_unobserved(c, inode, &known);
		await_writers(c, inode, &known, GOAL_ANSWERED);
	}
	return known.pause_seq;
}

bool cfs_page_writers_await_resume(const struct cfs_op *op, struct cfs_inode *inode)
{
	struct cfs_task_wait wait;

	if (!writers_of(inode).pauses_due)
		return false;
	wait = cfs_task_wait_begin(op->c, op->t);
	while (writers_of(inode).pauses_due && cfs_task_wait_pause(&wait, NULL, 0))
		;
	return true;
}
