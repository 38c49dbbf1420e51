/* SPDX-License-Identifier: MIT */
/*
 * kernel_mount.h - a mount as the kernel's mount table has it. Lookups send no FUSE request, so they
 * work on a mount whose client hangs. @dir is a canonical path. Functions return 0 or -errno.
 */
#ifndef CFS_CLIENT_KERNEL_MOUNT_H
#define CFS_CLIENT_KERNEL_MOUNT_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>

#define CFS_MINOR_BITS 20 /* of a device number inside the kernel */

struct cfs_mount_opts;

struct cfs_mount_entry {
	bool fuseblk;
	bool root_hidden; /* client/fuse/hidden_root.h */
	uint32_t owner; /* user id */
	char source[PATH_MAX];
	char options[PATH_MAX];
};

/* The topmost mount at @dir. -ENOENT if there is none or it is not ClaudeFS. */
int cfs_mount_find(const char *dir, struct cfs_mount_entry *ret_entry);

/* The device of any @path as the kernel encodes it, which is how FUSE names a connection. */
int cfs_mount_connection(const char *path, uint32_t *ret_connection);

/* The MS_* flags that @o stands for. */
unsigned long cfs_mount_flags(const struct cfs_mount_opts *o);

/*
 * umount2(2), or fusermount3(1) for a user who may not call it. A child process without our
 * descriptors makes the call: the last unmount of a fuseblk mount waits uninterruptibly for the
 * client, so a client that was killed in that call would never end.
 */
int cfs_mount_unmount(const char *dir, int flags);

#endif
