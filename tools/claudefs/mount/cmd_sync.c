// SPDX-License-Identifier: MIT
/* cmd_sync.c - `claudefs sync DIR`: syncfs(2) that is durable on every kernel. */
#include "tools/claudefs/cmd.h"
#include "tools/claudefs/options.h"
#include "dirty_data.h"

#include "claudefs/ioctl.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/compat.h"

int cmd_sync_mount(const char *dir)
{
	const int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
	struct statfs fs;
	int err = 0;

	if (fd < 0)
		return errno;
	if (!fstatfs(fd, &fs) && fs.f_type != FUSE_SUPER_MAGIC)
		err = ENOTTY;
	else if (syncfs(fd) || ioctl(fd, CFS_IOC_SYNC)) /* syncfs sends the mapped pages */
		err = errno;
	close(fd);
	return err;
}

int cmd_sync(int argc, char **argv)
{
	static const char usage[] =
		"Usage: claudefs sync DIR\n"
		"Makes everything written to the mount that contains DIR durable.\n"
		"Waits as fsync(2) does. Exits 1 if data could not be stored.\n";
	const struct cmd_syntax syntax = { "sync", usage, .operands_min = 1, .operands_max = 1 };
	const char *dir = cmd_parse(argc, argv, &syntax).operands[0];
	const int err = cmd_sync_mount(dir);
	json_t *report = NULL;

	if (!err)
		return CMD_OK;
	if (err == ENOTTY)
		return cmd_fail(CMD_FAIL, "sync",
				"%s: not on a ClaudeFS mount that supports this command", dir);
	if (err != ENOENT && err != ENOTDIR && !cmd_query_mount(dir, "unstored", &report))
		cmd_print_unstored("sync", report);
	json_decref(report);
	return cmd_fail(CMD_FAIL, "sync", "%s: %s", dir, strerror(err));
}
