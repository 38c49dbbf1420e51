/* SPDX-License-Identifier: MIT */
/* cpu_limits.c - see cpu_limits_i.h. */
#include "sched/cpu_limits_i.h"

#include <ctype.h>
#include <stdio.h>

#include "sched/sysfs_i.h"

#define V2_ROOT "/sys/fs/cgroup"
#define V2_FILE "cpu.max"
#define V1_ROOT "/sys/fs/cgroup/cpu"
#define V1_FILE "cpu.cfs_quota_us"

/* Returns true if the cgroup has a limit. Otherwise its children are next, if they can have one. */
static bool visit(struct cfs_cpu_limits *search, int parent_fd, const char *name)
{
	const int fd = openat(parent_fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	bool has_controller, limited;
	DIR *dir = NULL;
	char quota[32];

	if (fd < 0)
		return false;
	has_controller = cfs_sysfs_line(fd, search->file, quota, sizeof(quota)) || !search->depth;
	limited = isdigit((unsigned char)quota[0]); /* no limit is "max" or "-1" */
	if (has_controller && !limited && search->depth < CFS_CPU_LIMITS_DEPTH_MAX)
		dir = fdopendir(fd);
	if (!dir) {
		close(fd);
		return limited;
	}
	search->stack[search->depth].dir = dir;
	search->stack[search->depth++].path_length = strlen(search->path);
	return false;
}

static bool visit_root(struct cfs_cpu_limits *search)
{
	const bool v1 = !access(V1_ROOT "/" V1_FILE, F_OK);

	search->file = v1 ? V1_FILE : V2_FILE;
	snprintf(search->path, sizeof(search->path), "%s", v1 ? V1_ROOT : V2_ROOT);
	return visit(search, AT_FDCWD, search->path);
}

enum cfs_cpu_limits_result cfs_cpu_limits_step(struct cfs_cpu_limits *search)
{
	bool found = !search->depth && visit_root(search);
	unsigned visited = 0;

	while (!found && search->depth && visited < CFS_CPU_LIMITS_STEP) {
		DIR *dir = search->stack[search->depth - 1].dir;
		const size_t length = search->stack[search->depth - 1].path_length;
		const struct dirent *entry = readdir(dir);

		if (!entry) {
			closedir(dir);
			search->depth--;
		} else if (entry->d_type == DT_DIR && strcmp(entry->d_name, ".") &&
			   strcmp(entry->d_name, "..")) {
			snprintf(search->path + length, sizeof(search->path) - length, "/%s",
				 entry->d_name);
			found = visit(search, dirfd(dir), entry->d_name);
			visited++;
		}
	}
	if (!found)
		return search->depth ? CFS_CPU_LIMITS_SEARCHING : CFS_CPU_LIMITS_NONE;
	cfs_cpu_limits_reset(search);
	return CFS_CPU_LIMITS_FOUND;
}

void cfs_cpu_limits_reset(struct cfs_cpu_limits *search)
{
	while (search->depth)
		closedir(search->stack[--search->depth].dir);
}
