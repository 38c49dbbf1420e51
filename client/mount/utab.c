// SPDX-License-Identifier: MIT
/* utab.c - see utab.h. */
#include "client/mount/utab.h"

#include "base/log.h"

#include <limits.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define SOURCE "claudefs-helper"

static bool is_registered(const char *dir)
{
	char wanted[4 * PATH_MAX + 64] = "SRC=" SOURCE " TARGET=", *line = NULL;
	FILE *utab = fopen("/run/mount/utab", "re");
	size_t n = strlen(wanted), size = 0;
	bool found = false;

	if (!utab)
		return false;
	for (; *dir; dir++)
		n += (size_t)snprintf(wanted + n, sizeof(wanted) - n,
				      strchr(" \t\n\\", *dir) ? "\\%03o" : "%c", *dir);
	wanted[n] = ' ';
	while (!found && getline(&line, &size, utab) > 0)
		found = strstr(line, wanted);
	free(line);
	fclose(utab);
	return found;
}

void cfs_utab_register(const char *dir)
{
	char *const argv[] = { "mount",	       "--fake", "-ci",	      "-tfuse.claudefs",
			       "-ox-claudefs", SOURCE,	 (char *)dir, NULL };
	int status;
	pid_t child;

	if (geteuid() || access("/sbin/umount.fuse.claudefs", X_OK) || is_registered(dir))
		return;
	if (posix_spawn(&child, "/bin/mount", NULL, NULL, argv, environ) ||
	    waitpid(child, &status, 0) < 0 || status)
		cfs_warn(
			"cannot update /run/mount/utab: umount(8) may skip the helper, so use claudefs umount");
}
