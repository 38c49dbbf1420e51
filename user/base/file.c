/* SPDX-License-Identifier: MIT */
/* file.c - see file.h. */
#include "base/file.h"

#include <linux/fs.h>
#include <sys/ioctl.h>
#include <sys/statvfs.h>

#define FULL_BELOW_BYTES (4u << 20)

void cfs_file_nocow(int fd)
{
	int flags;	/* an int, whatever the macros' type says */

	if (!ioctl(fd, FS_IOC_GETFLAGS, &flags) && !(flags & FS_NOCOW_FL)) {
		flags |= FS_NOCOW_FL;
		ioctl(fd, FS_IOC_SETFLAGS, &flags);
	}
}

uint64_t cfs_fs_free_bytes(const char *path)
{
	struct statvfs st;

	return statvfs(path, &st) || !st.f_blocks ? UINT64_MAX : (uint64_t)st.f_bavail * st.f_frsize;
}

bool cfs_fs_is_full(const char *path)
{
	return cfs_fs_free_bytes(path) < FULL_BELOW_BYTES;
}
