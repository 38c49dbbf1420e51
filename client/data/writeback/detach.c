// SPDX-License-Identifier: MIT
/* detach.c - see detach.h. The inode's lock decides whether the caller or the thread frees a task. */
#include "client/data/writeback/detach.h"
#include "client/data/writeback/writeback.h"

struct task {
	struct cfs_data *d;
	void (*fn)(void *arg);
	bool done, abandoned;
	max_align_t arg[];
};

bool cfs_data_may_detach(const struct cfs_data *d)
{
	return d->g->p.detach && d->g->p.detach->cancellable(d->g->c);
}

static void run_task(struct cfs_client *c, void *arg)
{
	struct task *task = arg;
	struct cfs_data *d = task->d;

	(void)c;
	task->fn(task->arg);
	__atomic_sub_fetch(&d->g->wb.n_detached, 1, __ATOMIC_RELAXED);
	cfs_data_lock(d);
	task->done = true;
	if (task->abandoned)
		free(task);
	cfs_data_wake(d);
	cfs_data_unlock_put(&d);
}

/* A task never waits for a thread, because running ones may be waiting for it. */
static struct task *start_task(struct cfs_data *d, const struct cfs_detach_work *work)
{
	struct cfs_data_ctx *g = d->g;
	struct task *task = g->p.detach ? calloc(1, sizeof(*task) + work->arg_bytes) : NULL;

	if (!task)
		return NULL;
	task->d = d;
	task->fn = work->fn;
	memcpy(task->arg, work->arg, work->arg_bytes);
	cfs_data_ref(d);
	if (__atomic_add_fetch(&g->wb.n_detached, 1, __ATOMIC_RELAXED) <= CFS_DETACHED_MAX &&
	    !g->p.detach->submit(g->c, run_task, task))
		return task;
	__atomic_sub_fetch(&g->wb.n_detached, 1, __ATOMIC_RELAXED);
	cfs_data_put(d);
	free(task);
	return NULL;
}

int cfs_data_detach(struct cfs_data *d, const struct cfs_detach_work *work)
{
	struct task *task = start_task(d, work);
	uint64_t since_ms = 0;
	int rc = 0;

	if (!task) {
		cfs_call_steadily(d->g->c, work->fn, work->arg);
		return 0;
	}
	CFS_DATA_LOCKED(d);
	while (!task->done && !rc)
		rc = cfs_data_wait(d, &since_ms);
	task->abandoned = !task->done;
	if (task->abandoned)
		return rc;
	memcpy(work->arg, task->arg, work->arg_bytes);
	free(task);
	return 0;
}
