/* SPDX-License-Identifier: MIT */
/* mount_file.h - opens a user's path for the ioctls of a mount. */
#ifndef CFS_TOOLS_MOUNT_FILE_H
#define CFS_TOOLS_MOUNT_FILE_H

/*
 * Opens a regular file or directory for reading. Returns the descriptor; -ENOTTY if it is not on a
 * FUSE mount; -ENXIO for a special file, which is not opened; or another negative errno.
 */
int mount_file_open(const char *path);
/* Opens @path for one ioctl. Returns 0 or -errno; -ENOTTY if the mount lacks the ioctl. */
int mount_file_ioctl(const char *path, unsigned long request, void *arg);

#endif
