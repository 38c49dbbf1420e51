/* SPDX-License-Identifier: MIT */
/*
 * task.h - the threads of a simulated machine, as coroutines.
 *
 * A task runs inside a timer of its machine's clock until it blocks. The simulator therefore orders
 * tasks like all other events, and a crash of the machine ends them.
 */
#ifndef CFS_CLIENTSIM_TASK_H
#define CFS_CLIENTSIM_TASK_H

#include <setjmp.h>

#include "base/list.h"
#include "selftests/sim/clients/world.h"

#define TASK_KEYS 64u
#define TASK_CHILD (1u << 30) /* in a process id: a child of that task */

struct lx_thread;
struct mount;

struct task {
	uint32_t id;
	uint32_t login; /* its session; 0: the same as its id */
	struct mount *mount;
	bool ended;
	bool awaits_page;
	bool is_asleep; /* It waits for something other than a CPU. */
	struct lx_thread *thread; /* with USE_KERNEL */
	void *result; /* once it has ended */
	void *specific[TASK_KEYS]; /* of pthread_setspecific() */

	/* The rest is private to task.c. */
	void *(*fn)(void *arg);
	void *arg;
	struct cfs_timer timer;
	struct cfs_list link; /* among the waiters */
	const void *channel;
	bool started;
	jmp_buf context;
	void *stack, *thread_locals;
	void *fake_stack; /* where ASan keeps its local variables */
};

/* NULL while a server or the simulator itself runs. */
extern struct task *current;

void tasks_init(void);
struct task *task_start(struct mount *mount, void *(*fn)(void *arg), void *arg);
/* NULL if there is none. */
struct task *task_find(uint64_t id);
/* The boot time of the current task's machine. */
uint64_t task_clock(void);
/* Waits for task_wake() of @channel. Returns false if task_clock() reached @deadline_ns first. */
bool task_wait(const void *channel, uint64_t deadline_ns);
void task_wake(const void *channel);
void task_wake_one(const void *channel);
void task_sleep(uint64_t ns);
/* The same for a task that only lacks a CPU. */
void task_delay(uint64_t ns);
/* Now and then lets other tasks run first, or stalls this one. */
void task_preempt(void);
/* With --trace, prints the stack of each task that waits. The tasks cannot continue afterwards. */
void tasks_trace_stacks(void);

/* threads.c: runs the destructors of the current task's keys. */
void threads_destroy_specific(void);

#endif
