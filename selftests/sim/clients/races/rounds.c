// SPDX-License-Identifier: MIT
/*
 * rounds.c - the course of a seed on the model of Linux.
 *
 * The contract excuses much of what a racing read returns. So programs work in rounds: all make a
 * few random calls at once, and then some of them read, while nothing changes.
 */
#include "selftests/sim/clients/races/races.h"

constexpr unsigned MOUNT_PROGRAMS_MAX = 4;
constexpr unsigned ROUNDS = 80;
constexpr unsigned ROUND_CALLS_MAX = 5;
constexpr uint32_t HARMLESS_CALLS = (1u << RACE_WRITE) - 1;
constexpr uint64_t PHASE_MAX_NS = 600 * SECOND;

enum race_phase : uint8_t { PHASE_SET_UP, PHASE_RACE, PHASE_ROTATE, PHASE_VERIFY, PHASE_END };

struct race_program {
	struct task *task;
	struct race_handle handles[RACE_FILES_MAX];
	bool is_due;
};

static struct {
	struct race_program programs[SEATS_MAX * MOUNT_PROGRAMS_MAX];
	struct race_file files[RACE_FILES_MAX];
	unsigned n_programs, n_files, n_due;
	enum race_phase phase;
	uint32_t seed_calls, round_calls; /* a bit for each enum race_call */
	unsigned closes_one_in; /* of the calls is followed by a close; 0: none */
	uint64_t pause_max_ns;
} races;

/* ---- programs ---- */

static void pause_program(void)
{
	const uint64_t ns = between(0, races.pause_max_ns);

	if (one_in(4))
		lx_compute(ns);
	else
		task_sleep(ns);
}

static void make_call(struct race_program *program, uint32_t calls)
{
	struct race_handle *handle = &program->handles[pick(races.n_files)];
	enum race_call call;

	do
		call = (enum race_call)pick(RACE_CALLS);
	while (!(calls >> call & 1));
	pause_program();
	if (call == RACE_RECLAIM)
		lx_reclaim();
	else if (call == RACE_STAT_NAME)
		race_stat_name();
	else if (call == RACE_CHANGE_NAME)
		race_change_name();
	else if (call != RACE_LIST)
		race_file_call(handle, call);
	else if (!race_list(handle->file->name))
		fail("a listing lacks %s", handle->file->name);
	if (races.closes_one_in && one_in(races.closes_one_in))
		race_close(handle);
}

/* Few of these calls in a round leave more for the next one to meet. */
static void verify(struct race_program *program)
{
	for (unsigned n = pick(2); n; n--)
		make_call(program, races.seed_calls & HARMLESS_CALLS);
	for (unsigned i = 0; i < races.n_files; i++) {
		if (one_in(2))
			race_read_all(&program->handles[i]);
		if (races.closes_one_in && one_in(races.closes_one_in))
			race_close(&program->handles[i]);
	}
}

static void play(struct race_program *program)
{
	const bool is_first = program == races.programs;

	for (unsigned n = races.phase == PHASE_RACE ? pick(ROUND_CALLS_MAX + 1) : 0; n; n--)
		make_call(program,
			  races.round_calls & (one_in(2) ? HARMLESS_CALLS : ~HARMLESS_CALLS));
	if (races.phase == PHASE_VERIFY)
		verify(program);
	for (unsigned i = 0; i < races.n_files; i++) {
		struct race_handle *handle = &program->handles[i];

		if (races.phase == PHASE_SET_UP && is_first)
			race_file_create(handle->file);
		if (races.phase == PHASE_RACE && !one_in(4))
			race_sync_stores(handle);
		if (races.phase == PHASE_ROTATE && is_first)
			race_rotate(handle);
		if (races.phase == PHASE_END) {
			race_close(handle);
			race_read_all(handle);
		}
	}
}

static void *program_main(void *arg)
{
	struct race_program *program = arg;

	mount_await_ready();
	lx_exec(uses(USE_CONTAINERS) && one_in(2));
	for (;;) {
		while (!program->is_due)
			task_wait(&races, NEVER);
		play(program);
		program->is_due = false;
		races.n_due--;
	}
	return nullptr;
}

/* ---- the seed ---- */

static void run_phase(enum race_phase phase)
{
	const uint64_t deadline_ns = now() + PHASE_MAX_NS;

	trace("phase %u begins", phase);
	races.phase = phase;
	races.n_due = races.n_programs;
	for (unsigned i = 0; i < races.n_programs; i++)
		races.programs[i].is_due = true;
	task_wake(&races);
	while (races.n_due && now() < deadline_ns)
		cfs_sim_step(world.sim);
	for (unsigned i = 0; i < races.n_programs; i++) {
		const struct task *task = races.programs[i].task;

		if (races.programs[i].is_due) {
			tasks_trace_stacks();
			fail("m%u/%u hangs", task->mount->id, task->id);
		}
	}
}

/* Any subset of @calls but the empty one. */
static uint32_t draw_calls(uint32_t calls, unsigned omit_one_in)
{
	uint32_t drawn = 0;

	while (!drawn)
		for (enum race_call call = 0; call < RACE_CALLS; call++)
			if (!one_in(omit_one_in))
				drawn |= calls & 1u << call;
	return drawn;
}

static uint32_t choose_by(enum feature feature, uint32_t calls, uint32_t its_calls)
{
	return uses(feature) ? calls | its_calls : calls & ~its_calls;
}

static void choose_calls(void)
{
	uint32_t calls = draw_calls((1u << RACE_CALLS) - 1, 3);

	calls |= 1u << RACE_READ | 1u << (one_in(2) ? RACE_WRITE : RACE_APPEND);
	calls = choose_by(USE_TRUNCATION, calls, 1u << RACE_TRUNCATE);
	calls = choose_by(USE_MAPPINGS, calls,
			  1u << RACE_LOAD | 1u << RACE_STORE | 1u << RACE_FLUSHER);
	calls = choose_by(USE_NAMES, calls, 1u << RACE_STAT_NAME | 1u << RACE_CHANGE_NAME);
	races.closes_one_in = one_in(2) ? 0 : 1u << pick(3);
	races.seed_calls = calls;
}

static enum sharing draw_sharing(void)
{
	if (uses(USE_APPENDS) && one_in(2))
		return SHARING_LOG;
	if (uses(USE_LOCKS) && one_in(2))
		return one_in(2) ? SHARING_FLOCK : SHARING_FCNTL;
	return SHARING_FREE;
}

static void choose_files(void)
{
	races.n_files = one_in(4) ? RACE_FILES_MAX : 1;
	for (unsigned i = 0; i < races.n_files; i++) {
		struct race_file *file = &races.files[i];

		snprintf(file->name, sizeof(file->name), "f%u", i);
		file->sharing = draw_sharing();
		file->n_cells = RACE_CELLS >> pick(3);
		note("%s has the sharing %u, and up to %u cells", file->name, file->sharing,
		     file->n_cells);
	}
}

static void start_program(struct mount *mount)
{
	struct race_program *program = &races.programs[races.n_programs++];

	for (unsigned i = 0; i < races.n_files; i++)
		program->handles[i].file = &races.files[i];
	program->task = task_start(mount, program_main, program);
}

void races_run(void)
{
	choose_calls();
	choose_files();
	for (unsigned seat = 0; seat < n_seats; seat++)
		for (unsigned n = 1 + pick(MOUNT_PROGRAMS_MAX); n; n--)
			start_program(mounts[seat]);
	run_phase(PHASE_SET_UP);
	for (unsigned round = 0; round < ROUNDS; round++) {
		races.round_calls = draw_calls(races.seed_calls & HARMLESS_CALLS, 2) |
				    draw_calls(races.seed_calls & ~HARMLESS_CALLS, 2);
		races.pause_max_ns = 8 * MS >> pick(8);
		run_phase(PHASE_RACE);
		if (!one_in(3))
			run_phase(PHASE_VERIFY);
		run_phase(PHASE_ROTATE);
		if (one_in(40)) /* Timeouts end, and dirty data is written back. */
			cfs_sim_run(world.sim, now() + between(0, 12 * SECOND));
	}
	run_phase(PHASE_END);
}
