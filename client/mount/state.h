/* SPDX-License-Identifier: MIT */
/* state.h - the services of a mount's daemon. Each owns its state. */
#ifndef CFS_CLIENT_MOUNT_STATE_H
#define CFS_CLIENT_MOUNT_STATE_H

#include <claudefs/wire_shard.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

/* atomic */
struct cfs_gates_stats {
	uint64_t gates; /* at present */
	uint64_t gate_files, gate_no_room, gate_failed;
};

struct cfs_mount {
	struct cfs_control *control;
	struct cfs_observe *observe; /* atomic; NULL before the mount answers */
	struct cfs_metrics *metrics;
	struct cfs_gates *gates[CFS_SHARDS_MAX]; /* atomic; the first is NULL without the tier */
	pthread_mutex_t gates_lock; /* for adding to them */
	struct cfs_gates_stats gate_stats;
	char syncfs_why[96]; /* why the kernel does not send SYNCFS (fuseblk.h) */
	bool shows_snapshot; /* its root is in one */
	const char *opens_why; /* why it is not frozen then (snapshot/snapshot_root.h); else NULL */
	bool end_done; /* atomic: the unmount has finished */
};

#endif
