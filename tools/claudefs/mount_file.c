// SPDX-License-Identifier: MIT
/* mount_file.c - see mount_file.h. */
#include "mount_file.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include "base/compat.h"

int mount_file_open(const char *path)
{
	struct statfs fs;
	struct stat st;
	int fd;

	if (stat(path, &st) || statfs(path, &fs))
		return -errno;
	if (fs.f_type != FUSE_SUPER_MAGIC)
		return -ENOTTY;
	if (!S_ISREG(st.st_mode) && !S_ISDIR(st.st_mode))
		return -ENXIO;
	fd = open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
	return fd < 0 ? -errno : fd;
}

int mount_file_ioctl(const char *path, unsigned long request, void *arg)
{
	const int fd = mount_file_open(path);
	int rc;

	if (fd < 0)
		return fd;
	rc = ioctl(fd, request, arg) ? -errno : 0;
	close(fd);
	return rc == -ENOSYS ? -ENOTTY : rc;
}
