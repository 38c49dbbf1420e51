// SPDX-License-Identifier: MIT
/* programs.c - see programs.h. */
#include "selftests/sim/clients/programs.h"

#include "selftests/sim/clients/damage.h"
#include "selftests/sim/clients/faults.h"

#define PROCESSES_MAX 512u
#define PROGRAMS_MAX 3u /* of one mount */

struct tree tree;

static struct program {
	struct process process;
	job_fn *job;
} programs[PROCESSES_MAX];
static unsigned n_programs;

static const struct job {
	enum feature feature;
	unsigned one_in;
	job_fn *run;
} jobs[] = {
	{ USE_FILES, 1, job_file },	     { USE_STRIDES, 2, job_strides },
	{ USE_APPENDS, 2, job_append },	     { USE_LOCKS, 1, job_transaction },
	{ USE_TEMPORARY, 2, job_temporary }, { USE_NAMES, 1, job_names },
	{ USE_SNAPSHOTS, 5, job_snapshot },  { USE_QUOTA, 10, job_quota },
	{ USE_FULL_CLUSTER, 10, job_fill },  { USE_FILES, 5, job_scan },
	{ USE_TEMPORARY, 4, job_atime },     { USE_TEMPORARY, 2, job_move },
	{ USE_TEMPORARY, 1, job_handover },
};

static void *process_main(void *arg)
{
	struct program *program = arg;

	mount_await_ready();
	program->job(&program->process);
	return NULL;
}

void process_start(struct mount *mount, job_fn *job)
{
	struct program *program;

	CFS_ASSERT(n_programs < PROCESSES_MAX);
	program = &programs[n_programs++];
	program->job = job;
	program->process.mount = mount;
	program->process.call = "mount";
	program->process.task = task_start(mount, process_main, program);
}

static void run_jobs(struct process *p)
{
	static uint32_t last_login = TASK_CHILD;

	while (think(p)) {
		const struct job *job;

		do
			job = &jobs[pick(CFS_ARRAY_SIZE(jobs))];
		while (!uses(job->feature) || !one_in(job->one_in));
		p->task->login = ++last_login;
		job->run(p);
		p->dying = false; /* the next job stands for a new process */
	}
}

static void repeat(struct process *p, job_fn *job)
{
	while (think(p)) {
		job(p);
		p->dying = false;
	}
}

static void run_watches(struct process *p)
{
	repeat(p, job_watch);
}

static void run_attributes(struct process *p)
{
	repeat(p, job_attributes);
}

static void run_large_files(struct process *p)
{
	repeat(p, job_large_files);
}

static void run_growth(struct process *p)
{
	repeat(p, job_growth);
}

static void run_tight_quota(struct process *p)
{
	repeat(p, job_tight_quota);
}

static void run_packing(struct process *p)
{
	repeat(p, job_packing);
}

static void run_trees(struct process *p)
{
	repeat(p, job_tree);
}

static void run_record_locks(struct process *p)
{
	repeat(p, job_record_locks);
}

static void run_replacements(struct process *p)
{
	repeat(p, job_replace);
}

static void run_searches(struct process *p)
{
	repeat(p, job_search);
}

void programs_start(struct mount *mount)
{
	if (is_pod(mount)) { /* Once it is fenced, no other job could run. */
		process_start(mount, job_pod);
		return;
	}
	for (unsigned n = 1 + pick(PROGRAMS_MAX); n; n--)
		process_start(mount, run_jobs);
	/* These have their own processes, so that they go on while the other jobs wait. */
	for (unsigned n = uses(USE_WATCHERS) ? 1 + pick(PROGRAMS_MAX) : 0; n; n--)
		process_start(mount, run_watches);
	if (uses(USE_ATTRIBUTES))
		process_start(mount, run_attributes);
	if (uses(USE_COPIES) || uses(USE_MANY_EXTENTS))
		process_start(mount, run_large_files);
	if (uses(USE_GROWTH))
		process_start(mount, run_growth);
	if (uses(USE_SMALL_CACHE) && uses(USE_NAMES))
		process_start(mount, run_searches);
	if (uses(USE_CROWDS) && uses(USE_NAMES))
		process_start(mount, job_checkpoints);
	if (uses(USE_TIGHT_QUOTA))
		process_start(mount, run_tight_quota);
	if (uses(USE_PACKING))
		process_start(mount, run_packing);
	if (uses(USE_TREES))
		process_start(mount, run_trees);
	for (unsigned n = uses(USE_RECORD_LOCKS) ? 1 + pick(2) : 0; n; n--)
		process_start(mount, run_record_locks);
	if (uses(USE_LONG_REFUSALS) || (uses(USE_TEMPORARY) && uses(USE_RARE_CALLS)))
		process_start(mount, run_replacements);
	if (uses(USE_GATEWAY))
		start_guarded_locks(mount);
	if (uses(USE_SCRATCH) && !mount->id)
		process_start(mount, job_scratch);
}

struct process *programs_pick(void)
{
	return &programs[pick(n_programs)].process;
}

const struct process *programs_running(void)
{
	for (unsigned i = 0; i < n_programs; i++) {
		const struct process *p = &programs[i].process;

		if (!p->task->ended && !p->mount->crashed)
			return p;
	}
	return NULL;
}

bool programs_have_ended(const struct mount *mount)
{
	for (unsigned i = 0; i < n_programs; i++) {
		const struct process *p = &programs[i].process;

		if (p->mount == mount && p->task != current && !p->task->ended)
			return false;
	}
	return true;
}

bool is_ending(const struct process *p)
{
	return p->dying || p->mount->unmounting || world.ending;
}

uint64_t await_period(uint64_t period_ns)
{
	const uint64_t multiple = now() / period_ns + 1;

	task_sleep(multiple * period_ns - now());
	return multiple;
}

/* Long pauses end at the same instants on all mounts, so that the calls after them overlap. */
bool think(const struct process *p)
{
	if (is_ending(p))
		return false;
	if (one_in(8))
		await_period(faults_are_dormant() ? 64 * SECOND : SECOND << pick(4));
	task_sleep(between(0, one_in(4) ? 3 * MS : 100 * US));
	return true;
}

bool succeeded(const struct process *p, int err, const char *name)
{
	if (!err)
		return true;
	p->mount->has_timed_out |= err == ETIMEDOUT;
	if (p->dying && (err == EINTR || err == EIO))
		reach(SAW_KILLED_CALL);
	else if (p->dying && err == ETIMEDOUT && p->mount->timeout_ms)
		reach(SAW_TIMEOUT);
	else if (was_short_of_space(err, p->asked_ns))
		reach(err == ENOSPC ? SAW_ENOSPC : SAW_EDQUOT);
	else if (err == EIO && damage_explains(p))
		reach(SAW_DAMAGED_CALL);
	else
		fail("%s of %s, called at %.6f, fails: %s", p->call, name, in_seconds(p->asked_ns),
		     strerror(err));
	return false;
}

bool may_lose_intents(uint64_t since_ns)
{
	return current->mount->nowsync && was_cut_off(current->mount, since_ns);
}
