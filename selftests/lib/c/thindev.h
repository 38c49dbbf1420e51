/* SPDX-License-Identifier: MIT */
/*
 * thindev.h - a simulated drive of any size for a store whose objects are all zeros.
 *
 * It keeps what is written without its trailing zeros, and forgets the object records of a segment
 * once that is sealed. So a full segment costs about as much memory as its summary. Requests complete
 * in order, from timers of the given clock, and are durable at once.
 */
#ifndef CFS_SELFTESTS_LIB_THINDEV_H
#define CFS_SELFTESTS_LIB_THINDEV_H

#include "selftests/lib/c/crashdev.h"
#include "server/store/store.h"

struct cfs_thin {
	struct cfs_dev dev;
	struct cfs_store *store;
	uint64_t reads, read_bytes; /* blocking ones */
	uint64_t written; /* objects: their `seq` counts from 0 */
	/* private */
	struct cfs_crashdev *time;
	struct cfs_timer timer;
	struct cfs_dev_req *first, *last;
	struct cfs_thin_extent **areas;
};

/* Formatted, with segments of CFS_DISK_SEG_MAX bytes, and not open. */
struct cfs_thin *cfs_thin_create(uint64_t size_bytes);
void cfs_thin_destroy(struct cfs_thin *thin);
/* Kills the store if it is open, clears the counters, and opens it. */
void cfs_thin_open(struct cfs_thin *thin);
/* Writes objects of CFS_OBJECT_MAX bytes. Without @checksum, the store does not read their data. */
void cfs_thin_write(struct cfs_thin *thin, uint64_t count, bool checksum);
void cfs_thin_delete(struct cfs_thin *thin, uint64_t first, uint32_t count);
/* Until nothing is left to do. */
void cfs_thin_idle(struct cfs_thin *thin);

#endif
