/* SPDX-License-Identifier: MIT */
/*
 * job_i.h - the steps of one write-back: a job takes an inode's dirty ranges, packs them into
 * objects and commits their extents.
 *
 * A job belongs to the thread that runs it. Functions take d->lock themselves unless noted.
 */
#ifndef CFS_CLIENT_DATA_JOB_I_H
#define CFS_CLIENT_DATA_JOB_I_H

#include "client/data/writeback/writeback.h"

/* data_commit.c: COMMIT requests, those of several threads together */
struct cfs_data_commit {
	uint64_t session; /* of the lease that covered cached data; 0 for a write-through */
	struct cfs_payer payer; /* of cached data */
	uint64_t ino, size;
	struct cfs_time mtime;
	uint32_t flags;
	struct cfs_commit_writeback writeback; /* with CFS_CI_WRITEBACK */
	const void *inl;
	uint32_t inline_len;
	const struct cfs_extent *ext;
	uint64_t map_epoch; /* the oldest by which its objects were written; 0 if it has none */
	uint64_t write_serial; /* it stores the writes up to this one, below @size */
	uint32_t n_ext; /* <= CFS_DATA_COMMIT_EXTENTS */
	/* out */
	int rc; /* 0 or -errno; -EHOSTUNREACH: a target may have lost the objects, so write them again */
	struct cfs_attr attr;
	uint64_t off; /* where an append landed */
	bool in_doubt; /* as in cfs_call */
	bool contended; /* CFS_CR_CONTENDED */
	bool renewed; /* CFS_CR_RENEWED */
	bool may_refuse; /* in: EINVAL or EMSGSIZE is no news, and ERESTART is possible */
	/* private */
	struct cfs_list link;
	bool done;
	bool busy; /* others may see the change first, so the BPF maps must not answer */
};
/* The older of two such epochs. */
static inline uint64_t cfs_data_older_epoch(uint64_t a, uint64_t b)
{
	return a && b ? cfs_min(a, b) : a | b;
}
CFS_LIMIT(CFS_DATA_COMMIT_EXTENTS, 4096u, 1);
CFS_LIMIT(CFS_DATA_COMMIT_BYTES, 64ull << 20,
	  1024); /* at most in objects of a file that are not committed */
/* all of one metadata shard */
void cfs_data_commit(struct cfs_data_ctx *g, struct cfs_data_commit **v, unsigned n);
/*
 * The same in two steps. What ci points to must not move until the wait is over. The wait may make
 * calls, so this thread must have no objects on their way.
 */
void cfs_data_commit_begin(struct cfs_data_ctx *g, struct cfs_data_commit *ci);
bool cfs_data_commit_is_done(struct cfs_data_ctx *g, const struct cfs_data_commit *ci, bool wait);
/* in a request of its own, which is sent once: what must not be committed twice */
void cfs_data_commit_alone(struct cfs_data_ctx *g, struct cfs_data_commit *ci);

/* data_job.c: one inode's part in a write-back */
struct cfs_data_job {
	struct cfs_data *d;
	uint32_t lost_seq;
	uint64_t session;
	struct cfs_payer payer;
	const struct cfs_rangeset *flight; /* taken from the dirty ranges, and not yet committed */
	struct cfs_own_attrs own; /* at that time */
	enum cfs_pool_id pool;
	bool stream; /* what is long does not stay in the cache */
	uint64_t write_serial; /* of the last recorded write that it has taken */
	uint64_t taken; /* bytes, from the dirty ones */
	bool inl; /* the whole content travels in the COMMIT: */
	unsigned char *inl_buf;
	uint64_t pos; /* flight is in objects up to here */
	uint64_t bytes; /* in objects, not committed */
	struct cfs_extent *ext; /* what is in objects and not committed */
	uint64_t map_epoch; /* of those, as in cfs_data_commit */
	bool maybe_committed; /* the last COMMIT of it has an outcome that we do not know */
	uint32_t n_ext, cap_ext;
	int rc;
	struct cfs_data_commit ci;
	struct { /* a COMMIT of the first objects, while others are written */
		bool under_way;
		struct cfs_data_commit ci;
		struct cfs_extent *ext; /* of the last one */
		uint64_t end; /* all of the flight before it */
		bool refused;
	} part;
};
/* it has as much in objects as one COMMIT takes, or a file may have */
static inline bool cfs_data_job_full(const struct cfs_data_job *j)
{
	return j->bytes >= CFS_DATA_COMMIT_BYTES || j->n_ext == CFS_DATA_COMMIT_EXTENTS;
}
/*
 * Needs d->lock, and no other job. @stream: a partial object at the end stays dirty.
 * False: nothing to do, or j->rc is set.
 */
bool cfs_data_job_take(struct cfs_data *d, bool stream, struct cfs_data_job *j);
/* Once all of it is in objects, takes what a stream has appended since. True: there is more. */
bool cfs_data_job_extend(struct cfs_data_job *j);
/* the bytes of [off, off+len), which are in flight */
int cfs_data_job_read(struct cfs_data_job *j, void *buf, uint32_t len, uint64_t off);
/* sets j->rc if it may not be ours to commit any more */
void cfs_data_job_check_lost(struct cfs_data_job *j);
/* fill j->ci with what is ready; last: nothing is left after it */
void cfs_data_job_commit(struct cfs_data_job *j, bool last);
/* j->ci was answered: what was in it is clean now, or j->rc is set */
void cfs_data_job_committed(struct cfs_data_job *j, bool last);
/* COMMIT the first n_ext of j->ext, which is all up to `end`, and go on; no part is under way */
void cfs_data_job_part_begin(struct cfs_data_job *j, uint32_t n_ext, uint64_t end);
/*
 * A part that was answered becomes clean, or sets j->rc. @wait: waits for the answer; no objects
 * may be on their way then.
 */
void cfs_data_job_part_end(struct cfs_data_job *j, bool wait);
/* give the inode back; what is still in flight is dirty again */
void cfs_data_job_end(struct cfs_data_job *j);

/*
 * data_stage.c: commits a small job, which has just been taken, with its object inside the COMMIT.
 * True: end the job. False: it is too large or the server has no space, and the job is unchanged.
 */
bool cfs_data_stage(struct cfs_data_job *j);

/* data_objects.c: bytes -> objects */
/* Between rounds it holds nothing, and the caller may free() it. */
struct cfs_data_objects *cfs_data_objects_new(struct cfs_commit_queue *q);
/* Adds what fits this round and one COMMIT; with @one, one piece. False: the round is full. */
bool cfs_data_objects_add(struct cfs_data_objects *o, struct cfs_data_job *j, bool one);
/*
 * For the only job of this round: how many of its first extents are written, or 0 if they have
 * fewer than @min_bytes. *@ret_end is where they end in the file.
 */
uint32_t cfs_data_objects_ready(struct cfs_data_objects *o, struct cfs_data_job *j,
				uint64_t min_bytes, uint64_t *ret_end);
/* write them to all their targets; jobs get extents or rc. Then the next round */
void cfs_data_objects_write(struct cfs_data_objects *o);

static inline struct cfs_commit_queue *cfs_commit_queue_of(struct cfs_data_ctx *g, uint64_t ino)
{
	return &g->wb.queues[cfs_shard_of(ino)];
}

#endif
