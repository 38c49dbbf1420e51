/* SPDX-License-Identifier: MIT */
/* proc.c - see proc.h. */
#include "base/proc.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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
