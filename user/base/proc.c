/* SPDX-License-Identifier: MIT */
/* proc.c - see proc.h. */
#include "base/proc.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

bool cfs_proc_status(uint32_t tid, const char *key, char *value, size_t len)
{
	size_t key_len = strlen(key), line_size = 0;
	char path[32], *line = NULL;
	bool found = false;
	FILE *f;

	snprintf(path, sizeof(path), "/proc/%u/status", tid);
	f = tid ? fopen(path, "re") : NULL;
	if (!f)
		return false;
	while (!found && getline(&line, &line_size, f) > 0)
		found = !strncmp(line, key, key_len);
	fclose(f);
	if (found)
		snprintf(value, len, "%s", line + key_len);
	free(line);
	return found;
}

bool cfs_proc_read(uint32_t tid, const char *file, char *buf, size_t size)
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
