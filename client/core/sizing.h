/* SPDX-License-Identifier: MIT */
/* sizing.h - how many threads, buffers and connections a client allows itself on this machine. */
#ifndef CFS_CLIENT_CORE_SIZING_H
#define CFS_CLIENT_CORE_SIZING_H

#include <stdint.h>

#define CFS_WORKERS_MAX 4096u
#define CFS_FLUSHERS_MAX 16u
#define CFS_WRITE_BUFFERS_MAX 160u
#define CFS_ENGINES_MAX 8u

struct cfs_resources {
	unsigned cores;
	uint64_t memory_bytes;
	uint64_t descriptors;
};

struct cfs_sizing {
	unsigned workers; /* threads that serve the kernel or one queue, most of which may be waiting */
	unsigned idle_workers; /* that stay after a burst */
	unsigned stalled_jobs; /* further threads of a shard's pool, while recalls wait for targets */
	unsigned flushers; /* of each shard */
	unsigned senders; /* threads that send large objects for the flushers; may be 0 */
	uint32_t bulk_bytes; /* an object or a run of writes is large from this size on */
	unsigned write_buffers;
	unsigned slabs; /* for the dirty data of streams, with the smallest write window */
	unsigned engines;
	unsigned cache_descriptors; /* of cache files that stay open between uses */
	unsigned data_conns; /* to one server, before threads share them */
	unsigned sockets; /* of the process; beyond, only those that a request needs. 0: half the limit */
	uint64_t cache_entries; /* the default of that mount option */
	uint64_t read_ahead_bytes; /* of all streams */
	uint64_t history_bytes; /* for what was read once */
	uint64_t extent_bytes; /* for the maps of large files; 120 MiB hold that of 10 TiB */
};

struct cfs_sizing cfs_sizing_for(struct cfs_resources resources);
/* For a client inside an application, which needs most of the descriptors itself. */
struct cfs_sizing cfs_sizing_guest(struct cfs_resources resources);
/* For this process. Both read a few files. */
struct cfs_resources cfs_resources_here(void);
struct cfs_sizing cfs_sizing_here(void);
/* The kernel's budget of background requests. It leaves workers for the other requests. */
unsigned cfs_sizing_background(const struct cfs_sizing *sizing);

#endif
