/* SPDX-License-Identifier: MIT */
/*
 * queue.h - the accesses that wait to be reported, in one queue for each shard. Thread-safe. An
 * access stays queued until the leader has answered, so it outlasts failovers and evictions.
 *
 * A leader records by itself the opens that reach it. The reports add the opens that a lease has
 * covered, and bring the new access times into the cache.
 */
#ifndef CFS_CLIENT_FS_ATIME_QUEUE_H
#define CFS_CLIENT_FS_ATIME_QUEUE_H

#include "client/core/client.h"

struct cfs_atime_queues;

struct cfs_atime_counts {
	uint64_t queued, dropped, reported;
};

int cfs_atime_queues_create(struct cfs_atime_queues **ret_queues);
void cfs_atime_queues_destroy(struct cfs_atime_queues *queues);

/* Never waits for a server. It drops and counts the access if 262,144 others are queued. */
void cfs_atime_enqueue(struct cfs_client *c, const struct cfs_atime_item *item);
bool cfs_atime_is_queued(struct cfs_client *c, uint64_t ino);
void cfs_atime_cancel(struct cfs_client *c, uint64_t ino);
struct cfs_atime_counts cfs_atime_count(const struct cfs_client *c);

/* After a heartbeat: has a job send the accesses that an outage has held back. */
void cfs_atime_send_due(struct cfs_mds *m);
/* Sends the queues of the shards that respond, and waits a few seconds at most for each reply. */
void cfs_atime_flush(struct cfs_client *c);
/* Before an unmount: sends all queues, and waits for an outage once, for `umount_timeo`. */
void cfs_atime_drain(struct cfs_client *c);

#endif
