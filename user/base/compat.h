/* SPDX-License-Identifier: MIT */
/*
 * compat.h - what the oldest supported systems lack: glibc 2.34, Linux 5.14's headers and
 * libcurl 7.76.
 *
 * The wrappers are used with every C library, so that all builds run the same code. They return -1
 * and set errno, like the functions of glibc 2.36. Before that version, <sys/mount.h> must be
 * included ahead of this file and of <linux/fs.h>.
 */
#ifndef CFS_BASE_COMPAT_H
#define CFS_BASE_COMPAT_H

#include <linux/magic.h>
#include <linux/mount.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <unistd.h>

#ifndef FUSE_SUPER_MAGIC /* Linux 5.17 */
#define FUSE_SUPER_MAGIC 0x65735546
#endif

/* libcurl 7.87. An older one refuses the option, so callers ignore the result. */
#define CFS_CURLOPT_QUICK_EXIT ((CURLoption)(CURLOPTTYPE_LONG + 322))

static inline int cfs_fsopen(const char *type, unsigned flags)
{
	return (int)syscall(SYS_fsopen, type, flags);
}

static inline int cfs_fsconfig(int context, unsigned command, const char *key, const void *value,
			       int aux)
{
	return (int)syscall(SYS_fsconfig, context, command, key, value, aux);
}

static inline int cfs_fsmount(int context, unsigned flags, unsigned attributes)
{
	return (int)syscall(SYS_fsmount, context, flags, attributes);
}

static inline int cfs_open_tree(int dir, const char *path, unsigned flags)
{
	return (int)syscall(SYS_open_tree, dir, path, flags);
}

static inline int cfs_move_mount(int from_dir, const char *from, int to_dir, const char *to,
				 unsigned flags)
{
	return (int)syscall(SYS_move_mount, from_dir, from, to_dir, to, flags);
}

static inline int cfs_mount_setattr(int dir, const char *path, unsigned flags,
				    const struct mount_attr *attr, size_t size)
{
	return (int)syscall(SYS_mount_setattr, dir, path, flags, attr, size);
}

#endif
