/* SPDX-License-Identifier: MIT */
/* state.h - the write-backs of an inode and of the mount. Only this folder names the state. */
#ifndef CFS_CLIENT_DATA_WRITEBACK_STATE_H
#define CFS_CLIENT_DATA_WRITEBACK_STATE_H

#include "base/list.h"
#include "client/core/poller.h"
#include "client/core/rpc.h"
#include "client/core/sizing.h"
#include "client/data/writeback/write_window.h"

struct cfs_data_writeback {
	struct cfs_data_ranges *ranges; /* data_ranges.c; or NULL */
	uint64_t syncs_begun, last_synced; /* numbers of the write-backs that callers wait for */
	unsigned drain_flushes; /* successful write-backs that cfs_data_drain() still waits for */
};

/* The COMMITs for one metadata shard. */
struct cfs_commit_queue {
	struct cfs_data_ctx *g;
	uint32_t mds;
	unsigned n_bufs; /* in use; under buf_lock */
	pthread_mutex_t commit_lock; /* for the rest */
	pthread_cond_t commit_cond;
	struct cfs_list commit_list;
	unsigned n_commits; /* requests on their way */
	struct cfs_poller committer; /* sends what was begun, and nobody waits for yet */
};

/* See senders.h. */
struct cfs_senders {
	pthread_mutex_t lock; /* a leaf */
	struct cfs_jobs *jobs; /* NULL on a small machine */
	unsigned n_free;
};

struct cfs_mount_writeback {
	struct cfs_senders senders;
	struct cfs_write_window write_window;
	unsigned n_detached; /* atomic: detach.c */
	uint64_t drain_progress; /* atomic: COMMITs of files that cfs_data_drain() waits for */
	struct cfs_commit_queue queues[CFS_SHARDS_MAX];

	/* Buffers for an object and its parity. A shard that has none may exceed their limit. */
	pthread_mutex_t buf_lock;
	pthread_cond_t buf_cond;
	void *bufs[CFS_WRITE_BUFFERS_MAX]; /* the free ones */
	unsigned n_bufs, n_bufs_made;
	unsigned n_bufs_unused; /* the first free ones, which were not taken since the last trim */
	uint64_t bufs_trimmed_ms;
};

#endif
