/* SPDX-License-Identifier: MIT */
/*
 * knfsd_expire.h - frees the locks of dead clients of the kernel's NFS server. Thread-safe.
 *
 * knfsd keeps a client whose lease has run out as a *courtesy* client, until one of its locks
 * conflicts in the kernel's own table. FUSE's locks are not in that table.
 */
#ifndef CFS_CLIENT_KNFSD_EXPIRE_H
#define CFS_CLIENT_KNFSD_EXPIRE_H

#include <stdint.h>

struct cfs_client;

/*
 * cfs_front_ops.lock_wanted: expires the courtesy clients that have locked @ino. knfsd does not show
 * their ranges. It waits for a second at most, and needs another FUSE worker.
 */
void cfs_knfsd_expire_lockers(struct cfs_client *c, uint64_t ino);

#endif
