/* SPDX-License-Identifier: MIT */
/* mounts.h - the mounts of this file system in the daemon's mount namespace, bind mounts included. */
#ifndef CFS_CLIENT_MOUNTS_H
#define CFS_CLIENT_MOUNTS_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;

/* @root is the path within the file system that is mounted at @target. Return true to stop. */
typedef bool (*cfs_mounts_fn)(void *arg, const char *root, const char *target);

/* Returns true if @fn did. */
bool cfs_mounts_walk(const struct cfs_client *c, cfs_mounts_fn fn, void *arg);

/* Whether thread @tid (0: the daemon) sees mounts of this file system, and all are read-only. */
bool cfs_mounts_read_only(const struct cfs_client *c, uint32_t tid);

/* Whether thread @tid may see an id-mapped mount of this file system. */
bool cfs_mounts_id_mapped(const struct cfs_client *c, uint32_t tid);

enum { CFS_MOUNT_READ_ONLY = 1, CFS_MOUNT_ID_MAPPED = 2 };

/*
 * The CFS_MOUNT_* of the mount through which thread @tid calls ioctl(2) on @ino. If that mount is not
 * known, those of all mounts of this file system that the thread sees.
 */
unsigned cfs_mounts_ioctl_flags(const struct cfs_client *c, uint32_t tid, uint64_t ino);

#endif
