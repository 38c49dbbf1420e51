/* SPDX-License-Identifier: MIT */
/*
 * kernel.h - the node's mount table and mount calls, as of Linux 5.14. Whatever can wait for a client
 * runs in a child process, which is killed after 10 s. An int is 0 or -errno, such as -ETIMEDOUT.
 */
#ifndef CFS_CSI_KERNEL_H
#define CFS_CSI_KERNEL_H

#include "tools/csi/check.h"

#include <sys/stat.h>
#include <sys/types.h>
#include <sys/vfs.h>

#define CSI_GROUP_DIR_BITS (S_ISGID | S_IRWXG) /* of a directory under an fsGroup */

struct csi_mount {
	enum { CSI_UNMOUNTED, CSI_CLAUDEFS, CSI_GUARD, CSI_FOREIGN } kind;
	dev_t device;
	bool read_only;
	bool is_starting; /* the client still shows the root of the file system */
	bool is_bound; /* the same client is mounted in another place too */
};

/* statfs(2) gives the usage only under a limit. */
struct csi_usage {
	struct statfs fs;
	uint64_t bytes, inodes;
};

/* The topmost mount at @path. */
int csi_mount_find(const char *path, struct csi_mount *ret_mount);
/* Whether the client has ended. One that only does not answer is alive, and may have dirty data. */
bool csi_mount_is_dead(const char *path);
/* Succeeds only if the servers answer for the directory. */
int csi_mount_usage(const char *path, struct csi_usage *ret_usage);
/* 1 if the directory has @group and CSI_GROUP_DIR_BITS. */
int csi_mount_has_group(const char *path, gid_t group);
/* An empty read-only file system. Below a volume, it keeps writes off the node's disk. */
int csi_mount_guard(const char *target);
/* Atomic, and never of a local directory. @access replaces the source's noexec and nosymfollow. */
int csi_mount_bind(const char *source, const char *target, const struct csi_access *access);
/* @end_client: also if another mount namespace has a private copy of the mount. */
int csi_mount_detach(const char *path, bool end_client);

#endif
