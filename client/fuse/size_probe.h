/* SPDX-License-Identifier: MIT */
/*
 * size_probe.h - reads and refreshes the size that the kernel has cached for an open file.
 *
 * No FUSE notification lowers that size, so the daemon calls statx(2) on its own mount. It reaches
 * the file by its handle, which needs CAP_DAC_READ_SEARCH, or by a descriptor of the caller.
 */
#ifndef CFS_CLIENT_FUSE_SIZE_PROBE_H
#define CFS_CLIENT_FUSE_SIZE_PROBE_H

#include <stdint.h>

struct cfs_client;

struct cfs_size_query {
	uint64_t ino, generation;
	uint32_t tid; /* a thread that has the file open, or 0 */
	uint64_t size;
};

enum cfs_size_answer {
	CFS_SIZE_WITHIN, /* the kernel's size is now at most the query's */
	CFS_SIZE_LARGER, /* the file has grown, or the kernel has ignored the refresh */
	CFS_SIZE_UNKNOWN, /* the file cannot be reached */
};

/* Needs another FUSE worker, and waits up to 2 s for each way to the file. Thread-safe. */
enum cfs_size_answer cfs_size_probe(const struct cfs_client *c, const struct cfs_size_query *query);

#endif
