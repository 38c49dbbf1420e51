/* SPDX-License-Identifier: MIT */
/* periodic.h - the timed work of the daemon's main thread, which never waits for a server. */
#ifndef CFS_CLIENT_MOUNT_PERIODIC_H
#define CFS_CLIENT_MOUNT_PERIODIC_H

#include "client/core/client.h"

/* Starts zeroed. */
struct cfs_periodic {
	uint64_t trim_ns;
	uint64_t expired_ns[CFS_SHARDS_MAX]; /* the last deadline that each session has missed */
};

/* Does what is due. Returns the milliseconds until more is. */
int cfs_periodic_run(struct cfs_client *c, struct cfs_periodic *p);

#endif
