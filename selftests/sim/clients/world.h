/* SPDX-License-Identifier: MIT */
/*
 * world.h - one seed of the client simulator (docs/internals/simulation.md).
 *
 * Each seed has a process of its own with one real thread, so nothing is locked or freed.
 */
#ifndef CFS_CLIENTSIM_WORLD_H
#define CFS_CLIENTSIM_WORLD_H

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "selftests/sim/clients/states.h"
#include "selftests/lib/sim/sim.h"

#define US 1000ull
#define MS CFS_NSEC_PER_MSEC
#define SECOND CFS_NSEC_PER_SEC
#define NEVER UINT64_MAX

/* Defines the function that the linker calls in place of @name, which remains as __real_NAME. */
#define WRAP(type, name, ...)            \
	type __real_##name(__VA_ARGS__); \
	type __wrap_##name(__VA_ARGS__); \
	type __wrap_##name(__VA_ARGS__)

/* Each seed enables a random subset of these. */
enum feature {
	USE_FILES,
	USE_STRIDES,
	USE_APPENDS,
	USE_LOCKS,
	USE_TEMPORARY,
	USE_NAMES,
	USE_SNAPSHOTS,
	USE_TRUNCATION,
	USE_NOWSYNC,
	USE_SHARDS,
	USE_MIGRATION, /* The cluster is founded at format level 3, and migrates. */
	USE_OUTAGES,
	USE_LOST_REPLIES,
	USE_FAILOVERS,
	USE_STALLS,
	USE_SIGNALS,
	USE_KILLS,
	USE_CRASHES,
	USE_FULL_CLUSTER,
	USE_QUOTA,
	USE_FULL_CACHE,
	USE_DIRTY_LIMIT,
	USE_BULK, /* a few KiB take the paths of large streams */
	USE_ONE_COPY, /* a server's failure makes some data unreachable */
	USE_ONE_TARGET, /* with one copy and one shard: it can also stop all writes */
	USE_STORAGE, /* with one shard: two storage nodes have all data, and suffer outages */
	USE_SHORT_OUTAGES, /* none lasts for a quarter of an hour, which takes much CPU time */
	USE_AIMED, /* faults are also aimed at messages */
	USE_SLOW_LINKS,
	USE_JITTER, /* messages on different connections overtake each other */
	USE_DOUBTS, /* faults hit a mutation on its way into the log */
	USE_EVICTIONS,
	USE_WRONG_BITS,
	USE_REFUSED_WRITES, /* by targets */
	USE_SYNCS, /* programs sync often, and at the same time */
	USE_COPIES,
	USE_MANY_EXTENTS, /* a few extents take the paths of thousands */
	USE_COMPACTION,
	USE_ATTRIBUTES,
	USE_WATCHERS,
	USE_LATE_REPLIES, /* A thread may stall between a reply and its use. */
	USE_CUT_COMMITS, /* An outage holds up a COMMIT until others may write its file. */
	USE_GROWTH, /* Files grow without holes, and a few pages fill a COMMIT. */
	USE_SMALL_CACHE, /* The directory cache has its least size, and programs overfill it. */
	USE_LOST_RESULTS, /* A mount that is being evicted loses the results of its mutations. */
	USE_FINALIZE, /* The cluster starts at format level 5, and is finalized under load. */
	USE_GATEWAY, /* The first mount also holds proxy locks, and is restarted. */
	USE_POD, /* The last mount is a single writer, and is moved to another machine. */
	USE_SCRATCH, /* Most `nowsync` mounts are default ones, and a volume's setting changes. */
	USE_CROWDS, /* With names: all mounts change one directory at once, and two are a crowd. */
	USE_TIGHT_QUOTA, /* All mounts write the same files at once, which exceed a lasting quota. */
	USE_BACKLOG, /* A few dead objects fill a round of deletion. */
	USE_SLICES, /* Two shards share the tight quota, and some others. */
	USE_PACKING, /* Small files are packed a moment after each change. */
	USE_WRONG_STATES, /* At format level 6: a record of a member's state gets a wrong bit. */
	USE_SMALL_LIMITS, /* See small_limits.h. */
	USE_SOFTERR, /* Most mounts have a short timeout while the faults last. */
	USE_UNMOUNTS, /* The next mount takes the cache over. */
	USE_LOST_CACHE, /* Cache files are deleted. */
	USE_OPTIONS, /* Mounts differ in their options, and machines in their size. */
	USE_CODING, /* With three replicas: new data has the layout 2+1. */
	USE_TREES, /* Small trees with every kind of inode and of change. */
	USE_RECORD_LOCKS,
	USE_RARE_CALLS, /* Jobs also seek, reserve, list, warm the cache up, and so on. */
	USE_LONG_REFUSALS, /* Targets refuse objects for longer than a recall waits. */
	USE_KERNEL, /* The real FUSE adapter runs on linux/linux.h. The rest need this one. */
	USE_MAPPINGS,
	USE_DIRECT, /* O_DIRECT */
	USE_STARVATION, /* A thread may lack a CPU for seconds. */
	USE_PAGE_STALLS, /* It may also lose it while it has a page locked. */
	USE_CONTAINERS, /* Some programs are outside the client's PID namespace. */
	USE_USER_MOUNTS, /* Some clients are not root. */
	FEATURES,
};

__extension__ typedef unsigned _BitInt(128) feature_set;

struct options {
	feature_set with, without; /* a bit for each feature that is forced on or off */
	bool trace;
};

/* In memory that the parent process shares. */
struct results {
	uint64_t hash; /* of all events of the latest seed */
	feature_set features; /* of that seed */
	uint64_t virtual_ns;
	uint64_t reached[STATES];
};

struct world {
	uint64_t seed;
	struct options options;
	struct results *results;
	struct cfs_sim *sim;
	feature_set features;
	bool has_faults; /* they have begun, and may be over */
	bool ending; /* the faults are over, and programs finish */
};

extern struct world world;

const char *feature_name(enum feature feature);
/* Runs world.seed in the current directory, which must be empty. */
void world_run(void);

/* Prints the notes and the message, and ends the seed's process. */
CFS_PRINTF(1, 2) CFS_NORETURN void fail(const char *format, ...);
/* An event for the short trace that precedes a failure. */
CFS_PRINTF(1, 2) void note(const char *format, ...);
/* An event that only --trace shows. */
CFS_PRINTF(1, 2) void trace(const char *format, ...);

static inline feature_set feature_bit(enum feature feature)
{
	return (feature_set)1 << feature;
}

static inline bool uses(enum feature feature)
{
	return world.features >> feature & 1;
}

static inline void reach(enum state state)
{
	world.results->reached[state]++;
}

static inline uint64_t now(void)
{
	return cfs_sim_now(world.sim);
}

/* For messages, in which NEVER is -1. */
static inline double in_seconds(uint64_t ns)
{
	return ns == NEVER ? -1 : (double)ns / SECOND;
}

static inline unsigned pick(unsigned n)
{
	return (unsigned)cfs_sim_below(world.sim, n);
}

static inline bool one_in(unsigned n)
{
	return !pick(n);
}

static inline uint64_t between(uint64_t min, uint64_t max)
{
	return cfs_sim_between(world.sim, min, max);
}

static inline void after(uint64_t delay_ns, void (*fn)(void *arg), void *arg)
{
	cfs_sim_at(world.sim, now() + delay_ns, fn, arg);
}

static inline void *zeroed(size_t bytes)
{
	void *memory = calloc(1, bytes);

	CFS_ASSERT(memory);
	return memory;
}

#endif
