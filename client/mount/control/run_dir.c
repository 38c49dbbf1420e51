// SPDX-License-Identifier: MIT
/* run_dir.c - see run_dir.h. */
#include "client/mount/control/run_dir.h"

#include "base/base.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PARENT_MAX 40u /* leaves room for a socket's name in sun_path */

/* Root in a user namespace shares /tmp with the roots of other namespaces. */
static unsigned outer_uid(void)
{
	FILE *map = geteuid() ? NULL : fopen("/proc/self/uid_map", "re");
	unsigned uid = geteuid();

	if (map) {
		if (fscanf(map, " 0 %u", &uid) != 1)
			uid = 0;
		fclose(map);
	}
	return uid;
}

static bool choose(const char *parent, const char *name, char ret_path[CFS_RUN_DIR_MAX])
{
	struct stat st;

	if (!parent || parent[0] != '/' || strlen(parent) >= PARENT_MAX)
		return false;
	snprintf(ret_path, CFS_RUN_DIR_MAX, "%s/%s", parent, name);
	if (lstat(ret_path, &st))
		return errno == ENOENT && !faccessat(AT_FDCWD, parent, W_OK | X_OK, AT_EACCESS);
	return st.st_uid == geteuid() && !faccessat(AT_FDCWD, ret_path, W_OK | X_OK, AT_EACCESS);
}

void cfs_run_dir(char ret_path[CFS_RUN_DIR_MAX])
{
	const char *const shared[] = { "/tmp", getenv("TMPDIR"), "/dev/shm" };
	const unsigned uid = outer_uid();
	char name[32];

	/* A container may have the host's sockets in a read-only directory. */
	if (!uid && !access(CFS_RUN_DIR_OF_ROOT, F_OK)) {
		snprintf(ret_path, CFS_RUN_DIR_MAX, CFS_RUN_DIR_OF_ROOT);
		return;
	}
	if ((!geteuid() && choose("/run", "claudefs", ret_path)) ||
	    choose(getenv("XDG_RUNTIME_DIR"), "claudefs", ret_path))
		return;
	snprintf(name, sizeof(name), "claudefs-%u", uid);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(shared); i++)
		if (choose(shared[i], name, ret_path))
			return;
	snprintf(ret_path, CFS_RUN_DIR_MAX, "/tmp/%s", name);
}

int cfs_run_dir_prepare(const char *path, bool is_public)
{
	const mode_t mode = 0755;
	char dir[CFS_RUN_DIR_MAX];
	struct stat st;

	snprintf(dir, sizeof(dir), "%.*s", (int)(strrchr(path, '/') - path), path);
	if (!mkdir(dir, mode))
		return is_public && chmod(dir, mode) ? -errno : 0; /* whatever the umask is */
	if (errno != EEXIST || lstat(dir, &st))
		return -errno;
	return !st.st_uid || st.st_uid == geteuid() ? 0 : -EACCES;
}
