// SPDX-License-Identifier: MIT
/* page_writers.c - see page_writers.h. */
#include "client/fuse/pages/page_writers.h"

#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"
#include "client/fuse/caller/caller.h"
#include "client/fuse/caller/task.h"
#include "client/fuse/caller/task_wait.h"

#include <errno.h>
#include <string.h>
#include <sys/syscall.h>

#define UNOBSERVED_WAIT_NS (50 * CFS_NSEC_PER_MSEC)

static void remember(struct cfs_page_writers *writers, uint32_t tid)
{
	unsigned at = 0;

	if (!tid)
		return;
	writers->any = true;
	while (at < CFS_PAGE_WRITERS_MAX - 1 && writers->tids[at] != tid)
		at++;
	memmove(writers->tids + 1, writers->tids, at * sizeof(tid));
	writers->tids[0] = tid;
}

void cfs_page_writers_opened(struct cfs_inode *inode, uint32_t tid)
{
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;
	const struct cfs_page_events events = cfs_data_page_events(inode->data);

	CFS_LOCKED(&inode->lock);
	if (!writers->any) {
		writers->any = true;
		writers->answered_writes = events.writes;
		writers->checked_drops = events.drops_ended;
	}
	remember(writers, tid);
}

void cfs_page_writers_written(struct cfs_inode *inode, uint32_t tid)
{
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;
	struct cfs_page_events events;

	CFS_LOCKED(&inode->lock);
	events = cfs_data_page_events(inode->data);
	if (writers->answered_writes != events.writes) {
		writers->pauses_due += writers->pauses_asked;
		writers->pauses_asked = 0;
		writers->pause_seq++;
	}
	writers->answered_writes = events.writes;
	writers->timed_out = false;
	writers->unobserved_ns = tid || writers->tids[0] ? 0 : cfs_boot_ns();
	if (tid)
		writers->checked_drops = events.drops_ended;
	remember(writers, tid);
}

void cfs_page_writers_hold(struct cfs_inode *inode, uint32_t tid, bool held)
{
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;

	CFS_LOCKED(&inode->lock);
	for (unsigned i = 0; held && i < CFS_PAGE_WRITERS_MAX && writers->tids[i]; i++)
		if (writers->tids[i] == tid)
			writers->held_tid = tid;
	if (!held && writers->held_tid == tid)
		writers->held_tid = 0;
}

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

static struct cfs_page_writers copy_of(struct cfs_inode *inode)
{
	CFS_LOCKED(&inode->lock);
	return cfs_fuse_inode(inode)->writers;
}

static uint32_t writes_at(struct cfs_inode *inode, enum goal goal)
{
	return goal == GOAL_BEGUN ? cfs_data_page_events(inode->data).writes :
				    copy_of(inode).answered_writes;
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
		const uint32_t held = goal == GOAL_BEGUN ? copy_of(inode).held_tid : 0;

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
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;
	const struct cfs_page_writers known = copy_of(inode);
	struct cfs_page_events events;
	bool in_time;

	/* The writer may wait for a recall, which waits for the pages of each READ in turn. */
	if (!known.tids[0] || known.timed_out)
		return;
	events = cfs_data_page_events(inode->data);
	if (events.drops_begun == known.checked_drops || events.writes != known.answered_writes)
		return;
	in_time = await_writers(op->c, inode, &known, GOAL_BEGUN);
	CFS_LOCKED(&inode->lock);
	writers->checked_drops = events.drops_ended;
	writers->timed_out |= !in_time && writers->answered_writes == known.answered_writes;
}

void cfs_page_writers_await_idle(struct cfs_client *c, struct cfs_inode *inode)
{
	const struct cfs_page_writers known = copy_of(inode);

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
	struct cfs_page_writers known;

	pthread_mutex_lock(&inode->lock);
	cfs_fuse_inode(inode)->writers.pauses_asked++;
	known = cfs_fuse_inode(inode)->writers;
	pthread_mutex_unlock(&inode->lock);
	if (known.any) {
		await_unobserved(c, inode, &known);
		await_writers(c, inode, &known, GOAL_ANSWERED);
	}
	return known.pause_seq;
}

void cfs_page_writers_resume(struct cfs_inode *inode, uint32_t ticket)
{
	struct cfs_page_writers *writers = &cfs_fuse_inode(inode)->writers;

	CFS_LOCKED(&inode->lock);
	if (ticket == writers->pause_seq)
		writers->pauses_asked--;
	else
		writers->pauses_due--;
}

bool cfs_page_writers_await_resume(const struct cfs_op *op, struct cfs_inode *inode)
{
	struct cfs_task_wait wait;

	if (!copy_of(inode).pauses_due)
		return false;
	wait = cfs_task_wait_begin(op->c, op->t);
	while (copy_of(inode).pauses_due && cfs_task_wait_pause(&wait, NULL, 0))
		;
	return true;
}
