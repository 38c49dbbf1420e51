// SPDX-License-Identifier: MIT
/* sizing.c - see sizing.h. */
#include "client/core/sizing.h"

#include <sys/resource.h>

#include "base/base.h"
#include "base/machine.h"

#define WORKER_BYTES (8 * CFS_MIB) /* four times the buffers of one that moves data */
#define WORKER_DESCRIPTORS 8u /* four times its own */
#define FLUSHER_BUFFERS 10u /* a round takes eight */
#define FLUSHER_SLABS 12u
#define FLUSHER_BYTES (2048 * CFS_MIB) /* 25 times its buffers */
#define SENDER_CORES_MIN 4u /* the program, a worker and a flusher keep three busy */
#define ENTRY_BYTES 4096u /* 13 times its own */
#define ENTRIES_MAX (32u << 20) /* for as many files as a shard has leases */
#define BACKGROUND_MIN 64u

static unsigned within(uint64_t value, unsigned low, unsigned high)
{
	return value < low ? low : value > high ? high : (unsigned)value;
}

struct cfs_sizing cfs_sizing_for(struct cfs_resources resources)
{
	const uint64_t cores = resources.cores, memory = resources.memory_bytes;
	const uint64_t workers =
		cfs_min(memory / WORKER_BYTES, resources.descriptors / WORKER_DESCRIPTORS);
	const unsigned flushers =
		within(cfs_min(cores / 8, memory / FLUSHER_BYTES), 2, CFS_FLUSHERS_MAX);
	/* A sender also waits for the reply, and its object has a write buffer. */
	const unsigned senders = within(2 * cores, 0, flushers * FLUSHER_BUFFERS);

	return (struct cfs_sizing){
		.workers = within(workers, 64, CFS_WORKERS_MAX),
		.idle_workers = within(cores, 64, 256),
		.stalled_jobs =
			within(resources.descriptors / WORKER_DESCRIPTORS, 64, CFS_WORKERS_MAX),
		.flushers = flushers,
		.senders = cores < SENDER_CORES_MIN ? 0 : senders,
		.bulk_bytes = CFS_MIB,
		.write_buffers = flushers * FLUSHER_BUFFERS,
		.slabs = flushers * FLUSHER_SLABS,
		.engines = within(cores / 16, 1, CFS_ENGINES_MAX),
		.cache_descriptors = within(resources.descriptors / 4, 8, 1024),
		.data_conns = within(cores / 4, 4, 16),
		.cache_entries = within(memory / ENTRY_BYTES, 1u << 16, ENTRIES_MAX),
		.read_ahead_bytes = within(memory / 64 / CFS_MIB, 8, 1024) * CFS_MIB,
		.history_bytes = memory / 256,
		.extent_bytes = cfs_min(memory / 64, 4 * CFS_GIB),
	};
}

_Static_assert(CFS_WRITE_BUFFERS_MAX == CFS_FLUSHERS_MAX * FLUSHER_BUFFERS, "they fit");

struct cfs_sizing cfs_sizing_guest(struct cfs_resources resources)
{
	struct cfs_sizing s = cfs_sizing_for(resources);

	/* Each thread has a descriptor, and so may each write buffer. */
	s.workers = within(resources.descriptors / 256, 4, 32);
	s.idle_workers = within(resources.descriptors / 128, 4, 64);
	s.flushers = within(resources.descriptors / 512, 2, s.flushers);
	s.senders = within(resources.descriptors / 256, 0, s.senders);
	s.write_buffers = s.flushers * FLUSHER_BUFFERS;
	s.cache_descriptors = within(resources.descriptors / 64, 8, 1024);
	s.sockets = within(resources.descriptors / 12, 16, 1u << 20);
	return s;
}

struct cfs_resources cfs_resources_here(void)
{
	struct rlimit files;

	return (struct cfs_resources){ .cores = cfs_machine_cores(),
				       .memory_bytes = cfs_machine_memory(),
				       .descriptors = getrlimit(RLIMIT_NOFILE, &files) ?
							      0 :
							      files.rlim_cur };
}

struct cfs_sizing cfs_sizing_here(void)
{
	return cfs_sizing_for(cfs_resources_here());
}

unsigned cfs_sizing_background(const struct cfs_sizing *sizing)
{
	return cfs_max(sizing->workers / 4 * 3, BACKGROUND_MIN);
}
