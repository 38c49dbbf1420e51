// SPDX-License-Identifier: MIT
/* world.c - the course of one seed; see world.h. */
#include "selftests/sim/clients/world.h"

#include "base/hash.h"
#include "selftests/lib/sim/small_limits.h"
#include "selftests/sim/clients/cluster.h"
#include "selftests/sim/clients/faults.h"
#include "selftests/sim/clients/programs.h"
#include "selftests/sim/clients/races/races.h"
#include "selftests/sim/clients/shards.h"
#include "selftests/sim/clients/wrong_state.h"

#define CHANGING_JOBS (feature_bit(USE_SNAPSHOTS) - 1) /* their features */
#define PHASE_MAX_NS (300 * SECOND)

struct world world;

static const struct {
	const char *name;
	unsigned percent; /* of the seeds */
} features[FEATURES] = {
	[USE_FILES] = { "files", 60 },
	[USE_STRIDES] = { "strides", 25 },
	[USE_APPENDS] = { "appends", 25 },
	[USE_LOCKS] = { "locks", 40 },
	[USE_TEMPORARY] = { "temporary", 30 },
	[USE_NAMES] = { "names", 35 },
	[USE_SNAPSHOTS] = { "snapshots", 25 },
	[USE_TRUNCATION] = { "truncation", 50 },
	[USE_NOWSYNC] = { "nowsync", 30 },
	[USE_SHARDS] = { "shards", 15 },
	[USE_MIGRATION] = { "migration", 15 },
	[USE_OUTAGES] = { "outages", 80 },
	[USE_LOST_REPLIES] = { "lost-replies", 40 },
	[USE_FAILOVERS] = { "failovers", 40 },
	[USE_STALLS] = { "stalls", 30 },
	[USE_SIGNALS] = { "signals", 40 },
	[USE_KILLS] = { "kills", 25 },
	[USE_CRASHES] = { "crashes", 25 },
	[USE_FULL_CLUSTER] = { "full-cluster", 10 },
	[USE_QUOTA] = { "quota", 15 },
	[USE_FULL_CACHE] = { "full-cache", 20 },
	[USE_DIRTY_LIMIT] = { "dirty-limit", 25 },
	[USE_BULK] = { "bulk", 30 },
	[USE_ONE_COPY] = { "one-copy", 20 },
	[USE_ONE_TARGET] = { "one-target", 50 },
	[USE_STORAGE] = { "storage", 25 },
	[USE_SHORT_OUTAGES] = { "short-outages", 75 },
	[USE_AIMED] = { "aimed", 65 },
	[USE_SLOW_LINKS] = { "slow-links", 35 },
	[USE_JITTER] = { "jitter", 50 },
	[USE_DOUBTS] = { "doubts", 40 },
	[USE_EVICTIONS] = { "evictions", 35 },
	[USE_WRONG_BITS] = { "wrong-bits", 25 },
	[USE_REFUSED_WRITES] = { "refused-writes", 20 },
	[USE_SYNCS] = { "syncs", 35 },
	[USE_COPIES] = { "copies", 25 },
	[USE_MANY_EXTENTS] = { "many-extents", 20 },
	[USE_COMPACTION] = { "compaction", 15 },
	[USE_ATTRIBUTES] = { "attributes", 25 },
	[USE_WATCHERS] = { "watchers", 35 },
	[USE_LATE_REPLIES] = { "late-replies", 15 },
	[USE_CUT_COMMITS] = { "cut-commits", 20 },
	[USE_GROWTH] = { "growth", 15 },
	[USE_SMALL_CACHE] = { "small-cache", 15 },
	[USE_LOST_RESULTS] = { "lost-results", 20 },
	[USE_FINALIZE] = { "finalize", 20 },
	[USE_GATEWAY] = { "gateway", 25 },
	[USE_POD] = { "pod", 20 },
	[USE_SCRATCH] = { "scratch", 40 },
	[USE_CROWDS] = { "crowds", 40 },
	[USE_TIGHT_QUOTA] = { "tight-quota", 15 },
	[USE_BACKLOG] = { "backlog", 50 },
	[USE_SLICES] = { "slices", 10 },
	[USE_PACKING] = { "packing", 20 },
	[USE_WRONG_STATES] = { "wrong-states", 20 },
	[USE_SMALL_LIMITS] = { "small-limits", 100 },
	[USE_SOFTERR] = { "softerr", 20 },
	[USE_UNMOUNTS] = { "unmounts", 30 },
	[USE_LOST_CACHE] = { "lost-cache", 10 },
	[USE_OPTIONS] = { "options", 50 },
	[USE_CODING] = { "coding", 25 },
	[USE_TREES] = { "trees", 25 },
	[USE_RECORD_LOCKS] = { "record-locks", 15 },
	[USE_RARE_CALLS] = { "rare-calls", 60 },
	[USE_LONG_REFUSALS] = { "long-refusals", 10 },
	[USE_KERNEL] = { "kernel", 0 },
	[USE_MAPPINGS] = { "mappings", 35 },
	[USE_DIRECT] = { "direct", 30 },
	[USE_STARVATION] = { "starvation", 30 },
	[USE_PAGE_STALLS] = { "page-stalls", 20 },
	[USE_CONTAINERS] = { "containers", 20 },
	[USE_USER_MOUNTS] = { "user-mounts", 15 },
};

const char *feature_name(enum feature feature)
{
	return features[feature].name;
}

/* Later features draw no number from the simulator, so that recorded seeds keep their events. */
static uint64_t draw_percentile(enum feature feature)
{
	return feature < USE_ONE_COPY ? pick(100) :
					cfs_hash_u64(cfs_hash_u64(world.seed) + feature) % 100;
}

/* The model of Linux has programs of its own, and no faults but delays. */
static feature_set possible_features(void)
{
	static const enum feature shared[] = { USE_APPENDS,	 USE_LOCKS,	  USE_NAMES,
					       USE_TRUNCATION,	 USE_STALLS,	  USE_JITTER,
					       USE_LATE_REPLIES, USE_DIRTY_LIMIT, USE_BULK,
					       USE_SMALL_LIMITS, USE_OPTIONS };
	feature_set possible = ~(feature_bit(USE_KERNEL) - 1);

	if (!uses(USE_KERNEL))
		return ~possible;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(shared); i++)
		possible |= feature_bit(shared[i]);
	return possible;
}

static void choose_features(void)
{
	for (enum feature feature = 0; feature < FEATURES; feature++)
		if (draw_percentile(feature) < features[feature].percent)
			world.features |= feature_bit(feature);
	/* Other jobs can hide a fault: their requests find a new leader, or write data back. */
	if (one_in(3))
		world.features =
			(world.features & ~CHANGING_JOBS) | feature_bit(pick(USE_SNAPSHOTS));
	world.features = (world.features & ~world.options.without) | world.options.with;
	world.features &= possible_features();
	if (!(world.features & CHANGING_JOBS))
		world.features |= feature_bit(USE_FILES);
	if (!uses(USE_NOWSYNC))
		world.features &= ~feature_bit(USE_SCRATCH);
	if (uses(USE_SLICES))
		world.features |= feature_bit(USE_SHARDS) | feature_bit(USE_TIGHT_QUOTA);
	if (uses(USE_SHARDS))
		world.features &= ~feature_bit(USE_STORAGE);
	if (!uses(USE_ONE_COPY) || uses(USE_SHARDS) || uses(USE_STORAGE))
		world.features &= ~feature_bit(USE_ONE_TARGET);
	if (uses(USE_ONE_COPY) || uses(USE_STORAGE))
		world.features &= ~feature_bit(USE_CODING);
	if (uses(USE_GATEWAY))
		world.features &= ~feature_bit(USE_SOFTERR);
}

/* Some features need several small limits at once, which chance would rarely give them. */
static void choose_limits(void)
{
	const uint64_t pages = 1 + cfs_hash_u64(world.seed) / 4 % 4;

	if (uses(USE_SMALL_LIMITS))
		cfs_limits_shrink(world.seed);
	if (uses(USE_GROWTH) || (uses(USE_BULK) && uses(USE_SMALL_LIMITS)))
		cfs_limit_set("object_size.h:CFS_OBJECT_UNITS", pages);
	if (uses(USE_GROWTH))
		cfs_limit_set("job_i.h:CFS_DATA_COMMIT_BYTES", pages * PAGE_BYTES);
	if (uses(USE_BULK) && uses(USE_SMALL_LIMITS)) {
		cfs_limit_set("write_window.h:CFS_WRITE_WINDOW_MIN", 2);
		cfs_limit_set("data_flush.c:PART_BYTES", PAGE_BYTES);
		cfs_limit_set("dirty.h:CFS_DATA_STREAM_MIN", 4 * PAGE_BYTES);
	}
	/* The leader finds deadlocks only among the waiters for which it has room. */
	if (uses(USE_RECORD_LOCKS) && uses(USE_SMALL_LIMITS))
		cfs_limit_set("shard_i.h:SHARD_OPS_MAX", 64);
	/* Requests that have timed out go on waiting there for a silent mount, and others need room. */
	if (uses(USE_SOFTERR) && uses(USE_SMALL_LIMITS))
		cfs_limit_set("shard_i.h:SHARD_OPS_MAX", 1024);
	if (uses(USE_CODING))
		cfs_limit_set("object_write.h:CFS_OBJECT_CODED_BYTES", pages * CELL_BYTES);
}

static void await_processes(void)
{
	const uint64_t deadline_ns = now() + PHASE_MAX_NS;
	const struct process *p;

	while ((p = programs_running())) {
		if (now() > deadline_ns) {
			tasks_trace_stacks();
			fail("m%u/%u hangs in or after its %s of %.6f", p->mount->id, p->task->id,
			     p->call, in_seconds(p->asked_ns));
		}
		cfs_sim_run(world.sim, now() + 100 * MS);
	}
}

static void run_on_all_mounts(job_fn *job)
{
	for (unsigned seat = 0; seat < n_seats; seat++)
		process_start(mounts[seat], job);
	await_processes();
}

static void set_up(struct process *p)
{
	if (p->mount->seat)
		return;
	set_up_dirs(p);
	set_up_files(p);
	set_up_locks(p);
	set_up_large_files(p);
	set_up_attributes(p);
	set_up_growth(p);
	set_up_tight_quota(p);
	set_up_gateway(p);
	set_up_pod(p);
	set_up_packing(p);
	set_up_record_locks(p);
}

static void check_all(struct process *p)
{
	check_files(p);
	check_names(p);
	check_atimes(p);
	check_attributes(p);
	check_pod(p);
	mount_count_states();
}

static void run_under_faults(void)
{
	const uint64_t term = cluster_term();

	world.has_faults = true;
	for (unsigned seat = 0; seat < n_seats; seat++) {
		mount_set_timeout(mounts[seat]);
		programs_start(mounts[seat]);
	}
	faults_start();
	if (uses(USE_WRONG_STATES))
		wrong_state_start();
	while (!world.ending)
		cfs_sim_step(world.sim);
	for (unsigned seat = 0; seat < n_seats; seat++)
		mount_set_timeout(mounts[seat]);
	await_processes();
	/* One mount is over a tenth of them, and its late probes make a leader hand over. */
	if (!loses_servers() && !uses(USE_SLOW_LINKS) && cluster_term() != term)
		fail("the faults of clients have cost shard 0 its leader");
}

static void run_programs(void)
{
	run_on_all_mounts(set_up);
	run_under_faults();
	if (uses(USE_TIGHT_QUOTA))
		run_on_all_mounts(lift_tight_quota);
	run_on_all_mounts(sync_files);
	run_on_all_mounts(check_all);
}

void world_run(void)
{
	CFS_ASSERT(!cfs_sim_create(world.seed, NULL, &world.sim));
	choose_features();
	world.results->features = world.features;
	choose_limits();
	tasks_init();
	cluster_start();
	n_seats = 2 + pick(SEATS_MAX - 1);
	for (unsigned seat = 0; seat < n_seats; seat++)
		mount_start(seat);
	if (uses(USE_KERNEL))
		races_run();
	else
		run_programs();
	shards_check_states();
	world.results->hash = cfs_sim_trace(world.sim);
	world.results->virtual_ns += now();
}
