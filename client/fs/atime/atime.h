/* SPDX-License-Identifier: MIT */
/*
 * atime.h - decides which files count as accessed. Most reads never reach the client, so a file
 * counts when it is opened for reading, and for as long as it stays open in any mode. Thread-safe.
 */
#ifndef CFS_CLIENT_FS_ATIME_ATIME_H
#define CFS_CLIENT_FS_ATIME_ATIME_H

#include "client/fs/atime/queue.h"

void cfs_atime_opened(struct cfs_client *c, const struct cfs_attr *attr, int flags);
/* Withdraws the file from the BPF program if its next open must move the access time. */
void cfs_atime_check_offer(struct cfs_client *c, const struct cfs_attr *attr);
/* Periodic maintenance, after each heartbeat of the shard. */
void cfs_atime_maintain(struct cfs_mds *m);

#endif
