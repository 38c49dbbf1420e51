/* SPDX-License-Identifier: MIT */
/*
 * own_root.h - the mount option own_root. A new file system's root directory belongs to root, so an
 * ordinary user who runs the server could not store anything in it. Servers trust a client's user
 * IDs unless its certificate squashes root, so the option gives no right that a client lacks.
 */
#ifndef CFS_CLIENT_MOUNT_OWN_ROOT_H
#define CFS_CLIENT_MOUNT_OWN_ROOT_H

#include <stddef.h>

struct cfs_client;

/*
 * Gives the root directory to this process's user, unless it is theirs already. Call it before the
 * kernel has the mount. Returns 0, or -errno with @err; -EPERM if the directory was ever changed.
 */
int cfs_mount_own_root(struct cfs_client *client, char *err, size_t errlen);

#endif
