/* SPDX-License-Identifier: MIT */
/* numa.h - places the metadata state on one NUMA node, such as CXL memory without CPUs. */
#ifndef CFS_SERVER_META_NUMA_H
#define CFS_SERVER_META_NUMA_H

#include <stddef.h>

/*
 * From now on the calling thread, and threads that it starts, take heap and page cache from @node,
 * and from other nodes only when it is full. Pages that exist already stay where they are.
 * 0, or -errno with one line in @errbuf.
 */
[[nodiscard]] int cfs_meta_bind_node(int node, char *errbuf, size_t errlen);

#define CFS_META_PLACEMENT_SAMPLES 128U

struct cfs_meta_placement {
	unsigned resident; /* sampled pages that are in memory */
	int node; /* that holds most of them; -1: none is resident */
	unsigned on_node;
};

/* Samples evenly spaced pages of the state in @dir, without disk I/O. 0 or -errno. */
[[nodiscard]] int cfs_meta_placement(const char *dir, struct cfs_meta_placement *ret);

#endif
