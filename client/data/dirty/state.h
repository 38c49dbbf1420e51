/* SPDX-License-Identifier: MIT */
/* state.h - the dirty data of an inode and of the mount. Only this folder names the state. */
#ifndef CFS_CLIENT_DATA_DIRTY_STATE_H
#define CFS_CLIENT_DATA_DIRTY_STATE_H

#include "base/list.h"
#include "client/core/rpc.h"
#include "client/core/sizing.h"
#include "client/data/rangeset.h"

#define CFS_CLOSED_LISTS 251u

struct cfs_data;
struct cfs_data_ctx;

enum cfs_flush_state {
	CFS_FLUSH_IDLE,
	CFS_FLUSH_DUE, /* the file is a stream, and has moved to the head of its queue */
	CFS_FLUSH_RUNNING, /* a job has the inode */
};

/* Why dirty data has no lease. Each cause includes the consequences of those before it. */
enum cfs_stranding {
	CFS_NOT_STRANDED,
	CFS_STRANDED,
	CFS_STRANDED_EVICTED, /* by an eviction, an outage or a new leader */
	CFS_STRANDED_UNLOCKED, /* with a lock: another client may now rely on the stored data */
};

enum cfs_queue_place { CFS_UNQUEUED, CFS_QUEUED, CFS_BACKING_OFF };
enum cfs_loss_report { CFS_LOSS_SILENT, CFS_LOSS_TOLD_BY_CLOSE, CFS_LOSS_TOLD_BY_FSYNC };

struct cfs_data_dirty {
	struct cfs_rangeset ranges; /* empty without the exclusive lease */
	struct cfs_rangeset flight; /* only its job changes it, and so reads it without the lock */
	uint32_t batched_bytes; /* under range leases */
	enum cfs_flush_state flush;
	int err_now; /* why write-back fails at the moment */
	uint32_t retry_ms;

	struct {
		enum cfs_stranding cause : 8;
		bool refused; /* by the cluster in a recall, and no write-back has worked since */
		bool removal_expected; /* cfs_data_expect_removal() */
		bool changed_again; /* since the job began that was running then */
		struct cfs_rangeset ranges;
		struct cfs_rangeset flight; /* the part that the job's COMMIT would store */
	} stranded;

	struct { /* under the mount's lock */
		struct cfs_list link; /* holds a reference */
		uint64_t due_ms; /* 0: at once, without taking other files along */
		enum cfs_queue_place place;
	} queue;

	struct { /* closed.c; changed under both the inode's and the mount's lock */
		struct cfs_list link; /* holds a reference */
		uint64_t first,
			last; /* numbers of the closes that may be unstored; 0: not listed */
		uint32_t login;
	} closed;
	uint32_t mapper; /* 1 + the login session that has closed it while it may be mapped; or 0 */

	struct { /* while a snapshot is being taken, writers must not outrun write-back */
		uint64_t until_ms;
		unsigned drains; /* in progress */
		uint64_t ceiling_bytes; /* of pending data beyond CFS_DATA_PACED_BYTES */
	} pace;

	struct {
		uint64_t granted, reserved; /* bytes, from the grant and from fallocate */
		struct cfs_rangeset fresh; /* dirty blocks that the server has not allocated */
		bool uncovered; /* some dirty data has no space */
	} space;

	struct { /* ends with the exclusive lease */
		uint64_t ceiling;
		uint32_t ceiling_seq; /* counts its reductions, which void the requests under way */
		uint8_t policy; /* CFS_V_LIMITED, CFS_V_TRASH */
	} quota;

	struct { /* the last loss of dirty data */
		int err;
		uint32_t seq; /* counts losses: each open file gets one report */
		uint32_t seen; /* by callers without an open file */
		enum cfs_loss_report report : 8;
		bool saved; /* some of @bytes are in the recovery directory */
		uint64_t bytes; /* of all losses that fsync has not reported */
	} loss;
};

/* The dirty inodes of one metadata shard. It has its own threads, so an outage stalls no other. */
struct cfs_dirty_queue {
	struct cfs_data_ctx *g;
	uint32_t mds;
	uint64_t dirty_bytes; /* atomic */
	int last_error; /* atomic: of the last write-back, 0 when it worked */
	struct cfs_list dirty_list; /* in the order in which they became dirty */
	unsigned n_dirty, n_flushers;
	bool kick;
	pthread_cond_t flush_cond; /* the flushers wait */
	pthread_t flushers[CFS_FLUSHERS_MAX];
};

/* What the flushers call in the parts above, without a lock. */
struct cfs_flusher_work {
	void (*flush)(struct cfs_data_ctx *g, struct cfs_data **files, unsigned n);
	void (*maintain)(struct cfs_data_ctx *g, uint32_t mds); /* after each batch or pause */
};

struct cfs_mount_dirty {
	uint64_t bytes; /* atomic: dirty, stranded and being written back */
	uint64_t n_stranded,
		n_evicted; /* atomic: stranded files, and those of them that were evicted */
	uint64_t n_saved; /* atomic: files moved to the recovery directory */
	struct cfs_flusher_work work;
	pthread_mutex_t lock; /* for the rest; nests inside an inode's lock */
	pthread_cond_t throttle_cond; /* writers wait for @bytes to fall */
	uint32_t loss_seq; /* counts losses in the whole mount */
	int loss_err; /* of the last one */
	bool stop;
	uint64_t queues_started; /* a bit for each */
	struct cfs_dirty_queue queues[CFS_SHARDS_MAX];
	uint64_t n_closes;
	uint64_t n_closed; /* atomic: files in these lists */
	struct cfs_list closed[CFS_CLOSED_LISTS + 1]; /* by login session; the last is for several */
};

#endif
