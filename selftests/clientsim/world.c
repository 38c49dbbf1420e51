// SPDX-License-Identifier: MIT
/* world.c - the course of one seed; see world.h. */
#include "selftests/clientsim/world.h"

#include "base/hash.h"
#include "selftests/clientsim/cluster.h"
#include "selftests/clientsim/faults.h"
#include "selftests/clientsim/programs.h"

#define CHANGING_JOBS ((1u << USE_SNAPSHOTS) - 1) /* their features */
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
	[USE_LEVEL_3] = { "level3", 15 },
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
};

const char *const state_names[STATES] = {
	[SAW_CALL] = "requests",
	[SAW_CACHED_PAGE] = "reads of cached pages",
	[SAW_CACHED_ENTRY] = "lookups of cached entries",
	[SAW_BLOCKED_DROP] = "invalidations that met a locked page",
	[SAW_WRITE_THROUGH] = "writes without a lease",
	[SAW_RANGE_WRITE] = "writes under a range lease",
	[SAW_INTENT] = "nowsync operations",
	[SAW_SECOND_SHARD] = "mounts with two shards",
	[SAW_LOST_REPLY] = "lost replies",
	[SAW_RECLAIM] = "reclaims",
	[SAW_SILENCE] = "returns of silent sessions",
	[SAW_EVICTION] = "evictions",
	[SAW_RECOVERED_FILE] = "dirty files that outlived their lease",
	[SAW_LOST_FILE] = "dirty files that were given up",
	[SAW_LOCK_WAIT] = "lock waits",
	[SAW_INTERRUPTED_LOCK] = "interrupted lock waits",
	[SAW_REVOKED_LOCK] = "revoked locks",
	[SAW_KILLED_CALL] = "abandoned calls",
	[SAW_REMOTE_REMOVAL] = "temporary files removed by another process",
	[SAW_COMPLETE_SNAPSHOT] = "complete snapshots",
	[SAW_MARKED_SNAPSHOT] = "marked snapshots",
	[SAW_ACCESS] = "recorded accesses",
	[SAW_ENOSPC] = "calls on a full cluster",
	[SAW_EDQUOT] = "calls over a quota",
	[SAW_FULL_CACHE] = "writes to a full cache disk",
	[SAW_READ_AHEAD] = "mounts that used prefetched data",
	[SAW_ADMISSION] = "background writes to the cache disk",
	[SAW_SENDER] = "objects sent by another thread",
	[SAW_DRAFT] = "KiB copied without the inode's lock",
	[SAW_LONG_STALL] = "calls that outlasted 15 minutes without storage",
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

static void choose_features(void)
{
	for (enum feature feature = 0; feature < FEATURES; feature++)
		if (draw_percentile(feature) < features[feature].percent)
			world.features |= 1u << feature;
	/* Other jobs can hide a fault: their requests find a new leader, or write data back. */
	if (one_in(3))
		world.features = (world.features & ~CHANGING_JOBS) | 1u << pick(USE_SNAPSHOTS);
	world.features = (world.features & ~world.options.without) | world.options.with;
	if (!(world.features & CHANGING_JOBS))
		world.features |= 1u << USE_FILES;
	if (uses(USE_SHARDS))
		world.features &= ~(1u << USE_STORAGE);
	if (!uses(USE_ONE_COPY) || uses(USE_SHARDS) || uses(USE_STORAGE))
		world.features &= ~(1u << USE_ONE_TARGET);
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
}

static void check_all(struct process *p)
{
	check_files(p);
	check_names(p);
	check_atimes(p);
	mount_count_states();
}

static void run_under_faults(void)
{
	const uint64_t term = cluster_term();

	for (unsigned seat = 0; seat < n_seats; seat++)
		programs_start(mounts[seat]);
	faults_start();
	while (!world.ending)
		cfs_sim_step(world.sim);
	await_processes();
	/* A leader that reaches no storage node may suspect its own network, and hand over. */
	if (!uses(USE_FAILOVERS) && !uses(USE_STORAGE) && cluster_term() != term)
		fail("the faults of clients have cost shard 0 its leader");
}

void world_run(void)
{
	CFS_ASSERT(!cfs_sim_create(world.seed, NULL, &world.sim));
	choose_features();
	tasks_init();
	cluster_start();
	n_seats = 2 + pick(SEATS_MAX - 1);
	for (unsigned seat = 0; seat < n_seats; seat++)
		mount_start(seat);
	run_on_all_mounts(set_up);
	run_under_faults();
	run_on_all_mounts(sync_files);
	run_on_all_mounts(check_all);
	world.results->hash = cfs_sim_trace(world.sim);
	world.results->virtual_ns += now();
}
