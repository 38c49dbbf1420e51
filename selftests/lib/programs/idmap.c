// SPDX-License-Identifier: MIT
/*
 * idmap.c DIR TARGET OUTSIDE COUNT: mounts DIR at TARGET with its user and group ids 0 to COUNT - 1 shown as OUTSIDE and
 * on, as container engines do for containers with ids of their own. Exit 77: this kernel or file system cannot.
 */
#include "prog.h"

#include <linux/mount.h>
#include <sched.h>
#include <sys/syscall.h>

static void put_map(pid_t pid, const char *which, const char *map)
{
	char path[64];
	int fd;

	snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, which);
	fd = open(path, O_WRONLY | O_CLOEXEC);
	if (fd < 0 || write(fd, map, strlen(map)) != (ssize_t)strlen(map))
		die("%s: %s", path, strerror(errno));
	close(fd);
}

/* a user namespace with this map; it lives as long as the descriptor */
static int namespace_of(const char *map)
{
	int ready[2], fd;
	char path[64], c;
	pid_t pid;

	if (pipe2(ready, O_CLOEXEC))
		die("pipe: %s", strerror(errno));
	pid = fork();
	if (!pid) {
		if (!unshare(CLONE_NEWUSER) && write(ready[1], "", 1) == 1)
			pause();
		_exit(1);
	}
	close(ready[1]);
	if (read(ready[0], &c, 1) != 1)
		die("no user namespace");
	put_map(pid, "uid_map", map);
	put_map(pid, "gid_map", map);
	snprintf(path, sizeof(path), "/proc/%d/ns/user", (int)pid);
	fd = open(path, O_RDONLY | O_CLOEXEC);
	kill(pid, SIGKILL);
	waitpid(pid, NULL, 0);
	close(ready[0]);
	if (fd < 0)
		die("%s: %s", path, strerror(errno));
	return fd;
}

int main(int argc, char **argv)
{
	struct mount_attr attr = { .attr_set = MOUNT_ATTR_IDMAP };
	char map[64];
	int tree;

	if (argc != 5)
		die("usage: idmap DIR TARGET OUTSIDE COUNT");
	snprintf(map, sizeof(map), "0 %lu %lu", strtoul(argv[3], NULL, 10), strtoul(argv[4], NULL, 10));
	attr.userns_fd = (uint64_t)namespace_of(map);
	tree = (int)syscall(SYS_open_tree, AT_FDCWD, argv[1], OPEN_TREE_CLONE | O_CLOEXEC);
	if (tree < 0)
		die("%s: %s", argv[1], strerror(errno));
	if (syscall(SYS_mount_setattr, tree, "", AT_EMPTY_PATH, &attr, sizeof(attr))) {
		printf("# %s cannot be mounted with other ids: %s\n", argv[1], strerror(errno));
		return EXIT_SKIP;
	}
	if (syscall(SYS_move_mount, tree, "", AT_FDCWD, argv[2], MOVE_MOUNT_F_EMPTY_PATH))
		die("%s: %s", argv[2], strerror(errno));
	return 0;
}
