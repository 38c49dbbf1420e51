/* SPDX-License-Identifier: MIT */
/* sysfs_i.h - reads the one-line files of sysfs and cgroupfs. */
#ifndef CFS_SCHED_SYSFS_I_H
#define CFS_SCHED_SYSFS_I_H

#include <fcntl.h>
#include <stdbool.h>
#include <string.h>
#include <unistd.h>

/* Returns false, and an empty @line, if the file is missing, unreadable or blank. */
static inline bool cfs_sysfs_line(int dir_fd, const char *path, char *line, size_t size)
{
	const int fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC);
	const ssize_t length = fd < 0 ? 0 : read(fd, line, size - 1);

	if (fd >= 0)
		close(fd);
	line[length > 0 ? length : 0] = '\0';
	line[strcspn(line, "\n")] = '\0';
	return line[0] != '\0';
}

#endif
