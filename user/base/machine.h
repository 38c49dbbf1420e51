/* SPDX-License-Identifier: MIT */
/*
 * machine.h - the cores and memory that this process may use.
 *
 * Each call reads a few files, so call these when sizing something, not for each request.
 */
#ifndef CFS_BASE_MACHINE_H
#define CFS_BASE_MACHINE_H

#include <stdint.h>

/* The smaller of the affinity mask and the cgroup's CPU quota, rounded up. At least 1. */
unsigned cfs_machine_cores(void);
/* In bytes: the smallest of physical memory and the cgroup's limits. */
uint64_t cfs_machine_memory(void);

struct cfs_cgroup_limits {
	uint64_t cores, memory_bytes; /* UINT64_MAX: none */
};

/**
 * cfs_cgroup_limits() - the tightest limits of a process's cgroups and their ancestors, v1 or v2.
 * @membership: a file in the format of /proc/self/cgroup
 * @root: where the hierarchies are mounted
 */
struct cfs_cgroup_limits cfs_cgroup_limits(const char *membership, const char *root);

#endif
