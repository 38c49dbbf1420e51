/* SPDX-License-Identifier: MIT */
/* writeback.h - stores dirty data (docs/reference/writeback.md). job_i.h has the steps. */
#ifndef CFS_CLIENT_DATA_WRITEBACK_WRITEBACK_H
#define CFS_CLIENT_DATA_WRITEBACK_WRITEBACK_H

#include "client/data/acquire/acquire.h"

/* The caller holds no lock unless noted. */

void cfs_writeback_start(struct cfs_data_ctx *g);
void cfs_writeback_free(struct cfs_data_ctx *g);
/* Frees the buffers that only a burst needed. */
void cfs_writeback_trim(struct cfs_data_ctx *g);
/* Flushes until little is dirty, or that gains nothing. Needs the lock, and drops it. */
void cfs_writeback_most(struct cfs_data *d);
/* Flushes up to CFS_DATA_FLUSH_MANY inodes in few requests, and skips busy ones. */
void cfs_writeback_many(struct cfs_data_ctx *g, struct cfs_data **v, unsigned n);
/* Stores one object from memory on all its targets. The extent lacks file_off. 0 or -errno. */
int cfs_data_object_put(struct cfs_data_ctx *g, uint64_t ino, enum cfs_pool_id layout,
			const void *buf, uint32_t len, struct cfs_extent *ret_ext,
			uint64_t *ret_map_epoch);
/*
 * Commits all that was written before the call. With @for_break it does not wait for a
 * truncation, which waits for the break. Needs the lock, and drops it. 0 or -errno.
 */
int cfs_writeback_locked(struct cfs_data *d, bool for_break);
/* The same, and then drops the inode's cached data. */
int cfs_writeback_and_drop(struct cfs_data *d);

/* How long a recall repeats a write-back that fails. */
struct cfs_recall_limit {
	uint64_t tried_ms; /* the end of the previous attempt, or the start of the recall */
	uint64_t failing_ms; /* the time that counts so far */
};

/* After an attempt that has failed with @rc. Time spent on unreachable targets does not count. */
bool cfs_writeback_is_hopeless(const struct cfs_data *d, struct cfs_recall_limit *limit, int rc);

/* ---- data_ranges.c: writes under range leases. These need the inode's lock. ---- */
struct cfs_range_write {
	const void *bytes;
	uint64_t off;
	uint32_t len;
	uint64_t writer; /* see struct cfs_payload */
	bool kill_priv;
};

enum {
	CFS_RANGES_AGAIN = 1, /* the lock was dropped */
	CFS_RANGES_UNCOVERED = 2, /* write it through; no cached write overlaps it */
};

/*
 * Caches a write if a range lease covers it, and asks for one if the writer follows a pattern. The
 * client has no data lease, and is not asking for one. 0, one of the above, or -errno.
 */
int cfs_ranges_write(struct cfs_data *d, const struct cfs_range_write *w, bool first_attempt);
/* Commits the cached writes. Drops the lock. 0 or -errno; the data then stays, unless it is lost. */
int cfs_ranges_flush(struct cfs_data *d);
/* Ends the leases, and commits the cached writes or gives them up. Drops the lock. */
void cfs_ranges_recall(struct cfs_data *d);
/* Ends the leases. True if writes are still cached. */
bool cfs_ranges_end(struct cfs_data *d);
/* The same, and moves those writes to the recovery directory. A flush in progress does that later. */
void cfs_ranges_abandon(struct cfs_data *d, const char *why);
/* Ends the leases for a new leader. True: cached writes need a claim, unless they are abandoned. */
bool cfs_ranges_reclaim(struct cfs_data *d);
/* The file is not open any more. */
void cfs_ranges_closed(struct cfs_data *d);

#endif
