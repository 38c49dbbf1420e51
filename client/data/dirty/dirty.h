/* SPDX-License-Identifier: MIT */
/*
 * dirty.h - the accounts of an inode's dirty data: its ranges, the space and quota that cover it,
 * its place in the flushers' queue, and its errors. The bytes are in content/. Functions need the
 * inode's lock unless noted.
 */
#ifndef CFS_CLIENT_DATA_WRITEBACK_I_H
#define CFS_CLIENT_DATA_WRITEBACK_I_H

#include "client/data/attrs/attrs.h"
#include "client/data/data_sync.h"

CFS_LIMIT(CFS_DATA_DIRTY_RANGES, 4096u, 2); /* of one inode; beyond that, its writer flushes */
#define CFS_DATA_FLUSH_MANY 256u
CFS_LIMIT(CFS_DATA_STREAM_MIN, 16ull << 20, 4096);
CFS_LIMIT(CFS_DATA_PACED_BYTES, 4ull << 20,
	  1024); /* of a file: what a snapshot's pause has to flush */

/* ---- ranges.c ---- */

void cfs_dirty_add(struct cfs_data *d, uint64_t off, uint64_t end);
/* Forgets all from @size on. True: the last block has lost its data, but must stay allocated. */
bool cfs_dirty_cut(struct cfs_data *d, uint64_t size);
/* Forgets all, also the attributes. If there was anything, fsync reports @err unless that is 0. */
void cfs_dirty_discard(struct cfs_data *d, int err);
void cfs_dirty_free(struct cfs_data *d);
/* A job has the inode between these two. What it has not committed becomes dirty again. */
void cfs_dirty_begin_flush(struct cfs_data *d);
void cfs_dirty_end_flush(struct cfs_data *d, int rc, bool lost);
/* Moves the dirty bytes of [off, end) to the job's flight. */
void cfs_dirty_launch(struct cfs_data *d, uint64_t off, uint64_t end);
/* The flight is committed below @end; all of it with UINT64_MAX. */
void cfs_dirty_landed(struct cfs_data *d, const struct cfs_attr *attr, uint64_t end);
/* Counts the writes that are cached under range leases, and their end. */
void cfs_dirty_add_batched(struct cfs_data *d, uint32_t bytes);
void cfs_dirty_drop_batched(struct cfs_data *d, uint32_t bytes);
/* Records the result of a write-back, and so the pause before the next attempt. */
void cfs_dirty_note_result(struct cfs_data *d, int rc);
/* These two need no lock. The first tells whether @size more bytes fit under @limit. */
bool cfs_dirty_fits(const struct cfs_data *d, uint64_t size, uint64_t limit);
uint64_t cfs_dirty_total(const struct cfs_data_ctx *g);

/* ---- stranded.c: dirty data that has lost its lease ---- */

/* Before the exclusive lease is lost. */
void cfs_dirty_strand(struct cfs_data *d);
/* These give the cause afterwards: the cluster's refusal, or the end of the lease or session. */
void cfs_dirty_refused(struct cfs_data *d, int err);
void cfs_dirty_evicted(struct cfs_data *d, bool with_session);
/* Why the data cannot be stored after this reply to an OPEN; or NULL. */
const char *cfs_dirty_conflict(const struct cfs_data *d, const struct cfs_open_rep *rep);
/* The same if the file is gone. NULL: nobody misses the data. */
const char *cfs_dirty_deletion_conflict(const struct cfs_data *d);
/* Forgets stranded data. */
void cfs_dirty_unstrand(struct cfs_data *d);
bool cfs_dirty_any_evicted(const struct cfs_data_ctx *g);
bool cfs_dirty_any_stranded(const struct cfs_data_ctx *g);

/* ---- closed.c: dirty files that a login session has closed ---- */

struct cfs_closed_search {
	struct cfs_closed_set wanted;
	uint64_t limit; /* the last close that counts; 0 at first */
	uint64_t found_at; /* the last close before the latest result */
};

/*
 * Returns up to @max files, each with a reference, and 0 at the end. A file is found again until
 * cfs_dirty_closed_stored(). Needs no lock.
 */
unsigned cfs_dirty_find_closed(struct cfs_data_ctx *g, struct cfs_closed_search *search,
			       struct cfs_data **ret_files, unsigned max);
/* The closes up to @number need no more write-back. The caller has a reference of its own. */
void cfs_dirty_closed_stored(struct cfs_data *d, uint64_t number);
/* The same for all closes, if nothing is pending. */
void cfs_dirty_closed_if_clean(struct cfs_data *d);
/* No writable mapping is left. */
void cfs_dirty_unmapped(struct cfs_data *d);

/* ---- loss.c ---- */

void cfs_dirty_note_loss(struct cfs_data *d, int err, uint64_t bytes);
/* A loss of which nothing is kept. Logs the first of those that one fsync reports. */
void cfs_dirty_note_discard(struct cfs_data *d, int err, uint64_t bytes, const char *why);
/* Some of the lost bytes are in the recovery directory. */
void cfs_dirty_note_saved(struct cfs_data *d);
/* These return the error of a loss that their caller must report, or else @rc. */
int cfs_dirty_report_to_close(struct cfs_data *d, uint32_t seen, bool writer, int rc);
int cfs_dirty_report_to_fsync(struct cfs_data *d, uint32_t *seen, int rc); /* @seen may be NULL */
int cfs_dirty_report_silent(struct cfs_data *d, int rc);
int cfs_dirty_report_to_syncfs(struct cfs_data_ctx *g, uint32_t *seen, int rc);
bool cfs_dirty_has_silent_loss(const struct cfs_data *d);
/* Forgets a loss that fsync has reported, and with @any also one that it has not. */
void cfs_dirty_forget_loss(struct cfs_data *d, bool any);
/* Fills in all but the file's name. False: it is neither dirty nor lost. Takes the lock. */
bool cfs_dirty_describe(struct cfs_data *d, struct cfs_unstored *file);

/* ---- queue.c, throttle.c ---- */

/* Functions of the mount need no lock. */
int cfs_dirty_start(struct cfs_data_ctx *g, struct cfs_flusher_work work);
void cfs_dirty_stop(struct cfs_data_ctx *g);
/* Starts a shard's flushers if it has dirty files, or if they are @needed anyway. */
int cfs_dirty_ensure_flushers(struct cfs_data_ctx *g, uint32_t mds, bool needed);
/* Wakes the flushers, and waits up to @ms for one to commit something. */
void cfs_dirty_await_progress(struct cfs_data_ctx *g, uint32_t ms);
/* Puts the inode on the dirty list. */
void cfs_dirty_enqueue(struct cfs_data *d);
/* Takes it off. The caller has a reference of its own. */
void cfs_dirty_dequeue(struct cfs_data *d);
/* Moves it to the head. */
void cfs_dirty_due_now(struct cfs_data *d);
/* Is it written in sequence, with enough for some whole objects? */
bool cfs_dirty_is_stream(const struct cfs_data *d);
/* If so, starts its write-back now. */
void cfs_dirty_stream(struct cfs_data *d);
/*
 * Waits until @size more bytes may become dirty. The caller holds no lock. 0, -errno, or
 * CFS_THROTTLE_RECALLED: flushers skip the file, and its recall may wait for the caller's pages.
 * The write-back of @mapped pages does not wait during an outage; the cache's size then bounds it.
 */
#define CFS_THROTTLE_RECALLED 1
int cfs_dirty_throttle(struct cfs_data *d, uint64_t size, bool mapped);
/* Between these two, and a little longer, writers go at half the speed of write-back. */
void cfs_dirty_pace_begin(struct cfs_data *d);
void cfs_dirty_pace_end(struct cfs_data *d);
/* Delays a write while it would exceed the file's pace, for 50 ms at most. Drops the lock. */
void cfs_dirty_pace(struct cfs_data *d);
/* Wakes the flushers. Works with or without d->lock. */
void cfs_dirty_kick(struct cfs_data_ctx *g);

/* ---- admit.c, space.c ---- */
/* The state of one write over its attempts. Zero at first. */
struct cfs_admission {
	uint64_t since_ns, quota_waited_ms;
	uint64_t lookup_off; /* with -ENODATA */
	unsigned lookups;
	bool refused;
};

/*
 * Secures space for a write under the exclusive lease. 0; -EAGAIN: the lock was dropped, start
 * again; -ENODATA: the same after learning extents; -ENOSPC; -EDQUOT; or -errno.
 */
int cfs_dirty_admit(struct cfs_data *d, uint64_t off, uint64_t end, bool mapped,
		    struct cfs_admission *a);
/* An upper bound of the space for so many bytes of one file. */
uint64_t cfs_dirty_space_cost(uint64_t bytes, uint64_t ranges);
/* Covers what is already dirty, without waiting. */
bool cfs_dirty_space_try(struct cfs_data *d);
/* Call when less is dirty. */
void cfs_dirty_space_release(struct cfs_data *d);
/* Whether close(2) must write back, to learn if the cluster takes the data. */
bool cfs_dirty_may_be_refused(struct cfs_data *d);
/* The range was written here, or was committed. */
void cfs_dirty_blocks_add(struct cfs_data *d, uint64_t off, uint64_t end);
void cfs_dirty_blocks_stored(struct cfs_data *d, uint64_t off, uint64_t end);

/* ---- quota.c ---- */

/* The exclusive lease begins with these CFS_V_* flags, or ends. */
void cfs_dirty_quota_begin(struct cfs_data *d, uint32_t valid);
void cfs_dirty_quota_end(struct cfs_data *d);
/**
 * cfs_dirty_quota_admit() - secure an allowance for @bytes of new blocks, under the exclusive lease.
 * Return: 0; -EAGAIN: the lock was dropped, start again; -EDQUOT; or -errno.
 */
int cfs_dirty_quota_admit(struct cfs_data *d, uint64_t bytes, struct cfs_admission *a);
/* Gives up the part of the ceiling that dirty data does not need. Returns the rest, or 0. */
uint64_t cfs_dirty_quota_trim(struct cfs_data *d);

static inline bool cfs_dirty_is_limited(const struct cfs_data *d)
{
	return d->dirty.quota.policy & CFS_V_LIMITED;
}

static inline const struct cfs_rangeset *cfs_dirty_ranges(const struct cfs_data *d)
{
	return &d->dirty.ranges;
}

static inline const struct cfs_rangeset *cfs_dirty_flight(const struct cfs_data *d)
{
	return &d->dirty.flight;
}

static inline const struct cfs_rangeset *cfs_dirty_stranded(const struct cfs_data *d)
{
	return &d->dirty.stranded.ranges;
}

static inline uint32_t cfs_dirty_batched(const struct cfs_data *d)
{
	return d->dirty.batched_bytes;
}

static inline uint64_t cfs_dirty_unallocated(const struct cfs_data *d)
{
	return d->dirty.space.fresh.bytes;
}

static inline bool cfs_dirty_is_flushing(const struct cfs_data *d)
{
	return d->dirty.flush == CFS_FLUSH_RUNNING;
}

static inline bool cfs_dirty_is_stranded(const struct cfs_data *d)
{
	return d->dirty.stranded.cause != CFS_NOT_STRANDED;
}

static inline bool cfs_dirty_is_evicted(const struct cfs_data *d)
{
	return d->dirty.stranded.cause >= CFS_STRANDED_EVICTED;
}

static inline bool cfs_dirty_was_refused(const struct cfs_data *d)
{
	return d->dirty.stranded.refused;
}

/* Whether another client may have read the file without its dirty data. */
static inline bool cfs_dirty_was_missed(const struct cfs_data *d)
{
	return cfs_dirty_is_evicted(d) || cfs_dirty_was_refused(d);
}

static inline bool cfs_dirty_is_covered(struct cfs_data *d)
{
	return !d->dirty.space.uncovered || cfs_dirty_space_try(d);
}

static inline bool cfs_dirty_any(const struct cfs_data *d)
{
	return cfs_dirty_ranges(d)->n || cfs_attrs_are_dirty(d);
}

static inline uint64_t cfs_dirty_pending_bytes(const struct cfs_data *d)
{
	return cfs_dirty_ranges(d)->bytes + cfs_dirty_flight(d)->bytes;
}

/* is anything not stored yet? */
static inline bool cfs_dirty_pending(const struct cfs_data *d)
{
	return cfs_dirty_any(d) || cfs_dirty_is_flushing(d) || cfs_dirty_is_stranded(d) ||
	       cfs_dirty_batched(d);
}

static inline bool cfs_dirty_loss_unreported(const struct cfs_data *d)
{
	return d->dirty.loss.err && d->dirty.loss.report != CFS_LOSS_TOLD_BY_FSYNC;
}

/* Updates *@seq to the count of losses. Returns the last one's error if that has changed it. */
static inline int cfs_dirty_loss_since(const struct cfs_data *d, uint32_t *seq)
{
	const bool lost = *seq != d->dirty.loss.seq;

	*seq = d->dirty.loss.seq;
	return lost ? d->dirty.loss.err : 0;
}

/* Has a flusher look at the mount, without making anything due. */
static inline void cfs_dirty_wake_flusher(const struct cfs_data *d)
{
	pthread_cond_signal(&d->g->dirty.queues[cfs_shard_of(d->ino)].flush_cond);
}

/* Wakes the flushers, unless the file's write-back is running or due. */
void cfs_dirty_kick_for(const struct cfs_data *d);

#endif
