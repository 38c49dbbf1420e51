/* SPDX-License-Identifier: MIT */
/* removed.h - inodes that the server has deleted but the kernel still uses. Thread-safe. */
#ifndef CFS_CLIENT_REMOVED_H
#define CFS_CLIENT_REMOVED_H

#include "client/core/client.h"

/*
 * The last known attributes of @ino, with no links. A removed directory stays usable as an empty
 * one, as on a local file system. False for regular files, and if nothing is known.
 */
bool cfs_removed_attr(struct cfs_client *c, uint64_t ino, struct cfs_attr *attr);

#endif
