/* SPDX-License-Identifier: MIT */
/*
 * cpu_limits_i.h - searches the cgroup tree for a CPU bandwidth limit, which the kernel does not
 * enforce under sched_ext. The search runs in steps, so that a large tree costs no more per step.
 */
#ifndef CFS_SCHED_CPU_LIMITS_I_H
#define CFS_SCHED_CPU_LIMITS_I_H

#include <dirent.h>
#include <stddef.h>

#define CFS_CPU_LIMITS_DEPTH_MAX 32
#define CFS_CPU_LIMITS_STEP 256 /* cgroups */

/* All zeros before the first step. */
struct cfs_cpu_limits {
	struct {
		DIR *dir;
		size_t path_length;
	} stack[CFS_CPU_LIMITS_DEPTH_MAX];
	unsigned depth;
	const char *file; /* cpu.max, or its equivalent in cgroup v1 */
	char path[200]; /* of the cgroup visited last; may be truncated */
};

enum cfs_cpu_limits_result {
	CFS_CPU_LIMITS_SEARCHING,
	CFS_CPU_LIMITS_NONE,
	CFS_CPU_LIMITS_FOUND, /* in `file` of the cgroup at `path` */
};

/* After a result, the next step starts a new search. */
enum cfs_cpu_limits_result cfs_cpu_limits_step(struct cfs_cpu_limits *search);
/* Abandons a search in progress. */
void cfs_cpu_limits_reset(struct cfs_cpu_limits *search);

#endif
