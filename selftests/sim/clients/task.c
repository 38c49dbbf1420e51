// SPDX-License-Identifier: MIT
/* task.c - see task.h. Switches use _longjmp(), because swapcontext() makes a system call. */
#undef _FORTIFY_SOURCE /* its longjmp() refuses to change stacks */
#include "selftests/sim/clients/task.h"

#include <execinfo.h>
#include <link.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>

#include "base/hash.h"
#include "selftests/sim/clients/mount.h"

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/common_interface_defs.h>
#else
#define __sanitizer_start_switch_fiber(save, bottom, size) ((void)(bottom), (void)(size))
#define __sanitizer_finish_switch_fiber(save, bottom, size) ((void)0)
#endif

#define TASKS_MAX 65536u
#define WAIT_LISTS 1024u
#define STACK_BYTES (512 * CFS_KIB)
#define GUARD_BYTES (64 * CFS_KIB)
#define SPARE_STACKS_MAX 64u
#define FRAMES_MAX 24
#define WAKE_MAX_NS (30 * US)
#define PREEMPTION_MAX_NS (200 * US)
#define STALL_MAX_NS (400 * MS)
#define STALL_ONE_IN 3000u

struct task *current;

static struct task *tasks[TASKS_MAX];
static uint32_t last_id;
static struct cfs_list waiters[WAIT_LISTS];
static void *spare_stacks[SPARE_STACKS_MAX];
static unsigned n_spare_stacks, preempt_one_in;
static bool tracing_stacks;

static struct {
	jmp_buf context;
	const void *stack;
	size_t stack_bytes;
	void *fake_stack;
} scheduler;

/* The program's own thread-local variables, of which each task has a copy. */
static struct {
	void *live, *initial;
	size_t bytes;
} locals;

/* The first object is the program. */
static int find_thread_locals(struct dl_phdr_info *object, size_t size, void *arg)
{
	(void)size, (void)arg;
	for (unsigned i = 0; i < object->dlpi_phnum; i++)
		if (object->dlpi_phdr[i].p_type == PT_TLS)
			locals.bytes = object->dlpi_phdr[i].p_memsz;
	locals.live = object->dlpi_tls_data;
	return 1;
}

void tasks_init(void)
{
	dl_iterate_phdr(find_thread_locals, NULL);
	CFS_ASSERT(locals.live && locals.bytes);
	locals.initial = memcpy(zeroed(locals.bytes), locals.live, locals.bytes);
	for (unsigned i = 0; i < WAIT_LISTS; i++)
		cfs_list_init(&waiters[i]);
	preempt_one_in = 4u << pick(6);
}

static void *take_stack(void)
{
	void *stack;

	if (n_spare_stacks)
		return spare_stacks[--n_spare_stacks];
	stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	CFS_ASSERT(stack != MAP_FAILED && !mprotect(stack, GUARD_BYTES, PROT_NONE));
	return stack;
}

/* ASan frees a fake stack that is not saved. */
CFS_NORETURN static void leave_task(void)
{
	__sanitizer_start_switch_fiber(current->ended ? NULL : &current->fake_stack,
				       scheduler.stack, scheduler.stack_bytes);
	_longjmp(scheduler.context, 1);
}

static void task_main(void)
{
	__sanitizer_finish_switch_fiber(NULL, &scheduler.stack, &scheduler.stack_bytes);
	current->result = current->fn(current->arg);
	threads_destroy_specific();
	current->ended = true;
	task_wake(current);
	leave_task();
}

CFS_NORETURN static void enter_task(void)
{
	static ucontext_t start;

	__sanitizer_start_switch_fiber(&scheduler.fake_stack, current->stack, STACK_BYTES);
	if (current->started)
		_longjmp(current->context, 1);
	current->started = true;
	getcontext(&start);
	start.uc_stack = (stack_t){ .ss_sp = current->stack, .ss_size = STACK_BYTES };
	makecontext(&start, task_main, 0);
	setcontext(&start);
	abort();
}

static void run_task(struct cfs_timer *timer)
{
	current = cfs_container_of(timer, struct task, timer);
	cfs_list_del(&current->link);
	cfs_sim_trace_add(world.sim, current->id);
	memcpy(locals.live, current->thread_locals, locals.bytes);
	if (!_setjmp(scheduler.context))
		enter_task();
	__sanitizer_finish_switch_fiber(scheduler.fake_stack, NULL, NULL);
	memcpy(current->thread_locals, locals.live, locals.bytes);
	if (current->ended && n_spare_stacks < SPARE_STACKS_MAX)
		spare_stacks[n_spare_stacks++] = current->stack;
	current = NULL;
}

static void make_runnable(struct task *task)
{
	struct cfs_clock *clock = task->mount->clock;

	task->channel = NULL;
	task->is_asleep = false;
	cfs_list_del(&task->link);
	cfs_timer_set(clock, &task->timer, cfs_clock_boot_ns(clock) + between(US, WAKE_MAX_NS));
}

struct task *task_start(struct mount *mount, void *(*fn)(void *arg), void *arg)
{
	struct task *task = zeroed(sizeof(*task));

	last_id++;
	CFS_ASSERT(last_id < TASKS_MAX);
	tasks[last_id] = task;
	task->id = last_id;
	task->mount = mount;
	task->fn = fn;
	task->arg = arg;
	task->timer.fn = run_task;
	task->stack = take_stack();
	task->thread_locals = memcpy(zeroed(locals.bytes), locals.initial, locals.bytes);
	cfs_list_init(&task->link);
	make_runnable(task);
	return task;
}

struct task *task_find(uint64_t id)
{
	return id <= last_id ? tasks[id] : NULL;
}

uint64_t task_clock(void)
{
	return cfs_clock_boot_ns(current->mount->clock);
}

static struct cfs_list *waiters_of(const void *channel)
{
	return &waiters[cfs_hash_u64((uintptr_t)channel) % WAIT_LISTS];
}

static void suspend(void)
{
	void *frames[FRAMES_MAX];

	if (!_setjmp(current->context))
		leave_task();
	__sanitizer_finish_switch_fiber(current->fake_stack, NULL, NULL);
	if (!tracing_stacks)
		return;
	trace("waits in:");
	backtrace_symbols_fd(frames, backtrace(frames, FRAMES_MAX), STDOUT_FILENO);
	leave_task();
}

static bool await(const void *channel, uint64_t deadline_ns)
{
	const int saved_errno = errno;

	current->channel = channel;
	if (channel)
		cfs_list_add_tail(waiters_of(channel), &current->link);
	if (deadline_ns != NEVER)
		cfs_timer_set(current->mount->clock, &current->timer,
			      cfs_max(deadline_ns, task_clock()) + between(US, WAKE_MAX_NS));
	suspend();
	current->is_asleep = false;
	errno = saved_errno;
	return !current->channel;
}

bool task_wait(const void *channel, uint64_t deadline_ns)
{
	current->is_asleep = true;
	return await(channel, deadline_ns);
}

static void wake(const void *channel, unsigned limit)
{
	struct cfs_list *list = waiters_of(channel), *pos, *next;

	cfs_list_for_each_safe(pos, next, list) {
		struct task *task = cfs_list_entry(pos, struct task, link);

		if (task->channel == channel && limit) {
			make_runnable(task);
			limit--;
		}
	}
}

void task_wake(const void *channel)
{
	wake(channel, TASKS_MAX);
}

void task_wake_one(const void *channel)
{
	wake(channel, 1);
}

void task_sleep(uint64_t ns)
{
	task_wait(NULL, task_clock() + ns);
}

void task_delay(uint64_t ns)
{
	await(NULL, task_clock() + ns);
}

void task_preempt(void)
{
	if (uses(USE_STALLS) && !world.ending && one_in(STALL_ONE_IN)) {
		const uint64_t longest_ns = STALL_MAX_NS >> pick(6);
		const uint64_t stall_ns = between(MS, longest_ns);

		trace("stalls for %.3f s", in_seconds(stall_ns));
		task_delay(stall_ns);
	} else if (one_in(preempt_one_in)) {
		task_delay(between(0, PREEMPTION_MAX_NS));
	}
}

void tasks_trace_stacks(void)
{
	tracing_stacks = world.options.trace;
	for (uint32_t id = 1; tracing_stacks && id <= last_id; id++)
		if (tasks[id]->started && !tasks[id]->ended && !tasks[id]->mount->crashed)
			run_task(&tasks[id]->timer);
}
