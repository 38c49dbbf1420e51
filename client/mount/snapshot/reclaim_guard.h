/* SPDX-License-Identifier: MIT */
/*
 * reclaim_guard.h - avoids a kernel deadlock on mounts that decline OPEN (CVE-2025-68821).
 *
 * Read-ahead then holds locked pages but no reference to their inode. If a thread that has to serve
 * it reclaims that inode, it waits for those pages for ever. PR_SET_IO_FLUSHER keeps a thread, and
 * those that it starts later, from reclaiming inodes.
 */
#ifndef CFS_CLIENT_MOUNT_SNAPSHOT_RECLAIM_GUARD_H
#define CFS_CLIENT_MOUNT_SNAPSHOT_RECLAIM_GUARD_H

#include <stdbool.h>

struct cfs_client;

/* @release: as uname(2) gives it. False also for a vendor's backport, which cannot be probed. */
bool cfs_reclaim_deadlock_is_fixed(const char *release);
/* Before the first thread starts: raises the guard, if @subdir and the kernel may need it. */
void cfs_reclaim_guard_raise(const char *subdir);
/* Why the client must not decline OPEN, or NULL. */
const char *cfs_reclaim_guard_obstacle(struct cfs_client *c, const char *subdir);

#endif
