// SPDX-License-Identifier: MIT
/* task.c - see task.h. */
#include "server/reactor/task.h"

#include <stdatomic.h>

#define CLIENT_ACTIVE_NS CFS_NSEC_PER_SEC
#define BURST_NS (20 * CFS_NSEC_PER_MSEC) /* of budget that may be spent ahead */

void cfs_tasks_set_rates(struct cfs_tasks *tasks, uint64_t node_rate, uint64_t drive_rate)
{
	tasks->rate = node_rate ? node_rate : CFS_TASKS_RATE_DEFAULT;
	tasks->drive_rate =
		drive_rate ? drive_rate : cfs_max(node_rate, (uint64_t)CFS_DRIVE_RATE_DEFAULT);
	tasks->caps_drives = node_rate != 0;
}

void cfs_tasks_note_client(struct cfs_tasks *tasks, uint64_t now_ns)
{
	/* Rare stores keep the cache line shared between the reactors. */
	if (now_ns >
	    atomic_load_explicit(&tasks->client_ns, memory_order_relaxed) + CLIENT_ACTIVE_NS / 8)
		atomic_store_explicit(&tasks->client_ns, now_ns, memory_order_relaxed);
}

uint64_t cfs_tasks_backlog_ns(struct cfs_tasks *tasks, uint64_t now_ns)
{
	const uint64_t spent_ns = atomic_load(&tasks->spent_ns);

	return spent_ns > now_ns ? spent_ns - now_ns : 0;
}

uint64_t cfs_drive_backlog_ns(struct cfs_tasks *tasks, struct cfs_drive_budget *drive,
			      uint64_t now_ns)
{
	const uint64_t spent_ns = atomic_load(&drive->spent_ns);

	return cfs_max(spent_ns > now_ns ? spent_ns - now_ns : 0,
		       tasks->caps_drives ? cfs_tasks_backlog_ns(tasks, now_ns) : 0);
}

/* Returns when work that takes @seconds of the budget may start. */
static uint64_t draw(_Atomic uint64_t *budget_ns, uint64_t now_ns, double seconds)
{
	const uint64_t takes_ns = (uint64_t)(seconds * CFS_NSEC_PER_SEC);
	uint64_t spent_ns = atomic_load(budget_ns);

	while (!atomic_compare_exchange_weak(budget_ns, &spent_ns,
					     cfs_max(spent_ns, now_ns) + takes_ns))
		;
	return spent_ns > now_ns + BURST_NS ? spent_ns - BURST_NS : now_ns;
}

static uint64_t reserve(const struct cfs_task *task, uint64_t now_ns)
{
	struct cfs_tasks *tasks = task->tasks;
	const bool idle = now_ns > atomic_load(&tasks->client_ns) + CLIENT_ACTIVE_NS;
	const double cost = (double)task->cost / (idle ? CFS_TASKS_IDLE_FACTOR : 1);
	uint64_t node_ns = now_ns, drive_ns = now_ns;

	if (task->drive)
		drive_ns = draw(&task->drive->spent_ns, now_ns, cost / (double)tasks->drive_rate);
	if (!task->drive || tasks->caps_drives)
		node_ns = draw(&tasks->spent_ns, now_ns, cost / (double)tasks->rate);
	return cfs_max(node_ns, drive_ns);
}

uint64_t cfs_tasks_charge(struct cfs_tasks *tasks, uint64_t now_ns, uint64_t cost)
{
	return reserve(&(struct cfs_task){ .tasks = tasks, .cost = cost }, now_ns) - now_ns;
}

static void due(struct cfs_timer *timer)
{
	struct cfs_task *task = cfs_container_of(timer, struct cfs_task, timer);
	const uint64_t now_ns = cfs_clock_boot_ns(task->clock);
	const uint64_t start_ns = task->cost ? reserve(task, now_ns) : now_ns;

	task->cost = 0;
	if (start_ns > now_ns)
		cfs_timer_set(task->clock, timer, start_ns);
	else
		task->fn(task);
}

void cfs_task_init(struct cfs_task *task, struct cfs_tasks *tasks, struct cfs_clock *clock,
		   void (*fn)(struct cfs_task *task))
{
	*task = (struct cfs_task){ .tasks = tasks, .clock = clock, .fn = fn, .timer.fn = due };
}

void cfs_task_run(struct cfs_task *task, uint64_t delay_ns, uint64_t cost)
{
	if (task->closed)
		return;
	task->cost = cost;
	cfs_timer_set(task->clock, &task->timer, cfs_clock_boot_ns(task->clock) + delay_ns);
}

void cfs_task_close(struct cfs_task *task)
{
	task->closed = true;
	if (task->clock)
		cfs_timer_cancel(task->clock, &task->timer);
}
