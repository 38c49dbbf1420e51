// SPDX-License-Identifier: MIT
/* task.c - see task.h and proc(5). */
#include "client/fuse/task.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define STAT_FIELD_STATE 3
#define STAT_FIELD_UTIME 14 /* followed by stime */

static bool read_task_file(uint32_t tid, const char *file, char *buf, size_t size)
{
	char path[64];
	ssize_t n;
	int fd;

	snprintf(path, sizeof(path), "/proc/%u/task/%u/%s", tid, tid, file);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	if (fd < 0)
		return false;
	n = read(fd, buf, size - 1);
	close(fd);
	buf[n > 0 ? n : 0] = '\0';
	return n > 0;
}

enum cfs_task_activity cfs_task_activity(uint32_t tid)
{
	char stack[4096];

	/* The stack of a thread that has not gone to sleep yet is empty or incomplete. */
	if (!read_task_file(tid, "stack", stack, sizeof(stack)) || !strstr(stack, " fuse_"))
		return CFS_TASK_UNKNOWN;
	if (strstr(stack, " link_path_walk"))
		return CFS_TASK_WALKING;
	/* nfsd and overlayfs call lookup_one*() both with and without the directory lock. */
	return strstr(stack, " lookup_one") ? CFS_TASK_UNKNOWN : CFS_TASK_OTHER;
}

bool cfs_task_runnable(uint32_t tid, uint64_t *ret_ticks)
{
	char stat[512], *p;

	if (!read_task_file(tid, "stat", stat, sizeof(stat)))
		return false;
	p = strrchr(stat, ')');
	if (!p || strncmp(p, ") R", 3))
		return false;
	for (int field = STAT_FIELD_STATE; p && field <= STAT_FIELD_UTIME; field++)
		p = strchr(p + 1, ' ');
	if (!p)
		return false;
	*ret_ticks = strtoull(p, &p, 10);
	*ret_ticks += strtoull(p, NULL, 10);
	return true;
}
