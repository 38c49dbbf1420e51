/* SPDX-License-Identifier: MIT */
/*
 * task.h - the runner of a server's background jobs: backfill, scans, scrub and compaction.
 *
 * A task is a timer with a cost in bytes. Backfill and scrub draw on the budget of their drive, and
 * all other tasks of a server, on whichever reactor, on one budget of the node. Tasks draw in the
 * order in which they become due. Every budget is CFS_TASKS_IDLE_FACTOR times as large while no
 * client does I/O.
 */
#ifndef CFS_SERVER_REACTOR_TASK_H
#define CFS_SERVER_REACTOR_TASK_H

#include "base/base.h"
#include "base/clock.h"

#define CFS_TASKS_RATE_DEFAULT (128 * CFS_MIB)
#define CFS_DRIVE_RATE_DEFAULT (256 * CFS_MIB) /* under a tenth of what a large drive writes */
#define CFS_DRIVE_READS_PER_WRITE 2u /* drives read that much faster, so a pull's reads cost less */
#define CFS_TASKS_IDLE_FACTOR 8u
#define CFS_TASKS_ENTRY_COST CFS_KIB /* of looking at one entry of a table */

/* Any thread. */
struct cfs_tasks {
	_Atomic uint64_t rate, drive_rate; /* bytes per second */
	_Atomic bool caps_drives; /* the drives' tasks draw on the node's budget as well */
	_Atomic uint64_t spent_ns; /* the node's budget is used up until then */
	_Atomic uint64_t client_ns; /* the last client I/O */
};

/* Any thread. It starts zeroed. */
struct cfs_drive_budget {
	_Atomic uint64_t spent_ns;
	_Atomic uint64_t rebuild_until_ns; /* the scrub waits until then */
};

/* At any time. 0 selects a default; any other @node_rate also limits the sum of the drives. */
void cfs_tasks_set_rates(struct cfs_tasks *tasks, uint64_t node_rate, uint64_t drive_rate);
void cfs_tasks_note_client(struct cfs_tasks *tasks, uint64_t now_ns);
/* For work that is done already. Returns how long the next should wait. */
uint64_t cfs_tasks_charge(struct cfs_tasks *tasks, uint64_t now_ns, uint64_t cost);
/* How long a task that became due now would wait. */
uint64_t cfs_tasks_backlog_ns(struct cfs_tasks *tasks, uint64_t now_ns);
/* The same for a task of the drive. */
uint64_t cfs_drive_backlog_ns(struct cfs_tasks *tasks, struct cfs_drive_budget *drive,
			      uint64_t now_ns);

/* Belongs to the thread of its clock. */
struct cfs_task {
	struct cfs_tasks *tasks;
	struct cfs_clock *clock;
	void (*fn)(struct cfs_task *task);
	struct cfs_timer timer;
	struct cfs_drive_budget *drive; /* NULL: the task is the node's */
	uint64_t cost;
	bool closed;
};

void cfs_task_init(struct cfs_task *task, struct cfs_tasks *tasks, struct cfs_clock *clock,
		   void (*fn)(struct cfs_task *task));
/* Runs fn once, after @delay_ns and when the budget has @cost bytes. Replaces an earlier call. */
void cfs_task_run(struct cfs_task *task, uint64_t delay_ns, uint64_t cost);
/* It never runs again. Accepts a zeroed task. */
void cfs_task_close(struct cfs_task *task);

#endif
