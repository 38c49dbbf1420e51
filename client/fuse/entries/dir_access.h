/* SPDX-License-Identifier: MIT */
/*
 * dir_access.h - gives the kernel the mode and owner that another mount has set on a directory,
 * or on a file that is not open (pages/access.h).
 *
 * A permission check sends GETATTR, but uses the old values if an invalidation overlaps it, as when
 * other mounts create entries or write. So before the first reply with new values, the daemon stats
 * the inode itself until the kernel has them. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_DIR_ACCESS_H
#define CFS_CLIENT_FUSE_DIR_ACCESS_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_DIR_ACCESS_SLOTS 65536u /* by inode hash; an inode that loses its slot is not helped */

struct cfs_attr;
struct cfs_client;
struct cfs_op;

/* Before a reply with @attr. @applied: the kernel cannot discard it, as for SETATTR. */
void cfs_dir_access_told(struct cfs_client *c, const struct cfs_attr *attr, bool applied);
/* Whether the kernel may still have an earlier mode or owner. */
bool cfs_dir_access_is_outdated(struct cfs_client *c, const struct cfs_attr *attr);
/* For GETATTR, inside a guard. True if it has left the guard: fetch the attributes once more. */
bool cfs_dir_access_refresh(struct cfs_op *op, const struct cfs_attr *attr);

#endif
