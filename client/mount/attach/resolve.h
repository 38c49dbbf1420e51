/* SPDX-License-Identifier: MIT */
/* resolve.h - finds the directory that a mount will show, ahead of the kernel. */
#ifndef CFS_CLIENT_MOUNT_ATTACH_RESOLVE_H
#define CFS_CLIENT_MOUNT_ATTACH_RESOLVE_H

#include "client/core/client.h"

/*
 * Walks as openat2(2) does with RESOLVE_IN_ROOT. Returns the directory's inode, or 0 after any
 * error. @ret_attr gets the attributes of the last directory that was looked up.
 */
uint64_t cfs_mount_resolve(struct cfs_client *c, const char *subdir, struct cfs_attr *ret_attr);

#endif
