/* SPDX-License-Identifier: MIT */
/*
 * snapshot_root.h - decides whether a mount will be frozen (client/fuse/snapshot/frozen.h).
 *
 * That must be known before mount(2), because it changes the superblock's flags and the reply to
 * INIT. So the client resolves the path itself, ahead of the kernel.
 */
#ifndef CFS_CLIENT_MOUNT_SNAPSHOT_SNAPSHOT_ROOT_H
#define CFS_CLIENT_MOUNT_SNAPSHOT_SNAPSHOT_ROOT_H

#include "client/core/client.h"
#include "client/mount/mount.h"

/* The option that needs ordinary opens, as a sentence, or NULL. */
const char *cfs_snapshot_root_conflict(const struct cfs_mount_opts *o);
/*
 * On a started client that is not mounted yet. If the mount can be frozen, it prepares @c for that,
 * fills in @ret_root and returns NULL. Otherwise it returns why not.
 */
const char *cfs_snapshot_root_prepare(struct cfs_client *c, const struct cfs_mount_opts *o,
				      struct cfs_attr *ret_root);

#endif
