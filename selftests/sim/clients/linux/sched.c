// SPDX-License-Identifier: MIT
/* sched.c - how the threads of the model lose their CPU, and wait for locks. */
#include "selftests/sim/clients/linux/linux_i.h"

constexpr uint64_t BRIEF_MAX_NS = 60 * US; /* a few of these are far from a stall */
constexpr uint64_t DELAY_MAX_NS = 30 * MS;
constexpr uint64_t STARVATION_MAX_NS = 3 * SECOND; /* beyond the client's limits for a thread */
constexpr uint64_t COMPUTE_SLICE_NS = MS;

struct lx_thread *lx_thread_of(struct task *task)
{
	if (!task->thread) {
		task->thread = zeroed(sizeof(*task->thread));
		task->thread->cpu_ns = MS;
	}
	return task->thread;
}

void lx_exec(bool hidden)
{
	lx_thread_of(current)->is_program = true;
	lx_thread_of(current)->is_hidden = hidden;
}

bool lx_is_hidden(void)
{
	return lx_thread_of(current)->is_hidden;
}

void lx_compute(uint64_t ns)
{
	for (uint64_t done_ns = 0; done_ns < ns; done_ns += COMPUTE_SLICE_NS) {
		const uint64_t slice_ns = cfs_min(ns - done_ns, COMPUTE_SLICE_NS);

		task_delay(slice_ns);
		lx_thread_of(current)->cpu_ns += slice_ns;
	}
}

/* ---- delays ---- */

static void end_stall_if_over(struct lx_kernel *kernel)
{
	if (kernel->stall.end_ns == NEVER && !kernel->n_stalled && !kernel->n_dropping)
		kernel->stall.end_ns = now();
}

void lx_note_drop(bool begins)
{
	lx_kernel()->n_dropping += begins ? 1 : -1;
	end_stall_if_over(lx_kernel());
}

static void stall_with_folio(uint64_t ns)
{
	struct lx_kernel *kernel = lx_kernel();

	reach(SAW_STALL_WITH_PAGE);
	if (kernel->stall.end_ns != NEVER)
		kernel->stall = (struct lx_stall){ now(), NEVER };
	kernel->n_stalled++;
	task_delay(ns);
	kernel->n_stalled--;
	end_stall_if_over(kernel);
}

static uint64_t draw_delay_ns(void)
{
	if (uses(USE_STARVATION) && one_in(24)) {
		reach(SAW_STARVED_THREAD);
		return between(0, STARVATION_MAX_NS >> pick(4));
	}
	return between(0, DELAY_MAX_NS >> pick(6));
}

void lx_step(enum lx_place place)
{
	const bool has_folio = lx_thread_of(current)->n_locked_folios;

	if (one_in(lx_kernel()->delay_one_in[place]) && (!has_folio || uses(USE_PAGE_STALLS))) {
		const uint64_t ns = draw_delay_ns();

		trace("loses its CPU for %.6f s", in_seconds(ns));
		if (has_folio)
			stall_with_folio(ns);
		else
			task_delay(ns);
	} else if (one_in(4)) {
		task_delay(between(0, BRIEF_MAX_NS));
	}
}

/* ---- locks ---- */

void lx_block(const void *channel)
{
	lx_thread_of(current)->is_blocked = true;
	task_wait(channel, NEVER);
	lx_thread_of(current)->is_blocked = false;
	lx_step(LX_AT_WAKE);
}

void lx_read_lock(struct lx_rwsem *lock)
{
	while (lock->has_writer || lock->n_waiting_writers)
		lx_block(lock);
	lock->n_readers++;
}

void lx_write_lock(struct lx_rwsem *lock)
{
	lock->n_waiting_writers++;
	while (lock->has_writer || lock->n_readers)
		lx_block(lock);
	lock->n_waiting_writers--;
	lock->has_writer = true;
}

void lx_unlock(struct lx_rwsem *lock)
{
	CFS_ASSERT(lock->has_writer != (lock->n_readers > 0));
	if (lock->has_writer)
		lock->has_writer = false;
	else
		lock->n_readers--;
	task_wake(lock);
}

/* ---- what /proc shows ---- */

struct lx_thread *lx_push_frame(const char *function)
{
	struct lx_thread *thread = lx_thread_of(current);

	CFS_ASSERT(thread->n_frames < LX_FRAMES_MAX);
	thread->frames[thread->n_frames++] = function;
	return thread;
}

void lx_pop_frame(struct lx_thread *const *thread)
{
	(*thread)->n_frames--;
}

struct lx_thread *lx_enter(struct lx_syscall call)
{
	struct lx_thread *thread = lx_thread_of(current);

	CFS_ASSERT(!thread->call.number);
	thread->call = call;
	return thread;
}

void lx_leave(struct lx_thread *const *thread)
{
	CFS_ASSERT(!(*thread)->n_locked_folios);
	(*thread)->call.number = 0;
}
