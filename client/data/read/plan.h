/* SPDX-License-Identifier: MIT */
/*
 * plan.h - the planner decides where each byte of a read comes from. Every read path uses it: reads
 * with and without a lease, direct reads, read-ahead, and the fills for gates and backing files.
 */
#ifndef CFS_CLIENT_DATA_READ_PLAN_H
#define CFS_CLIENT_DATA_READ_PLAN_H

#include "client/data/objects/data_fetch.h"
#include "client/data/read/read.h"

#define CFS_READ_LOOKS_MAX 1000u /* how often the extents may change under a read */
#define CFS_DIRECT_PIECES_MAX 4u

/* What is known of a file. */
struct cfs_read_view {
	const struct cfs_stored_file *stored;
	const struct cfs_data *cached; /* NULL: the read bypasses the cache */
};

enum cfs_read_source {
	CFS_FROM_UNKNOWN,
	CFS_FROM_CACHE,
	CFS_FROM_BACKLOG,
	CFS_FROM_ZEROS,
	CFS_FROM_OBJECT
};

struct cfs_read_segment {
	enum cfs_read_source source;
	uint64_t end;
	struct cfs_ext ext; /* with CFS_FROM_OBJECT: the whole extent */
};

/* A read's wait for a target that is down. It outlasts a restart of the read. */
struct cfs_read_wait {
	uint64_t since_ns; /* 0: it has not waited */
	struct cfs_oid oid; /* the object that was unreadable */
	uint64_t tried_ns; /* the start of that attempt, if a recall ended the wait; otherwise 0 */
};

/* A read in progress. */
struct cfs_read_cursor {
	unsigned char *buf; /* for the byte at @off */
	uint64_t off, pos, end;
	struct cfs_data_loan *loan; /* or NULL */
	struct cfs_oid gone; /* the last object that no target had */
	struct cfs_read_wait wait;
	unsigned looks; /* steps without progress, since the last wait for a target */
	bool in_scan;
};

/* What remains to be read of [cursor.pos, @end) without the inode's lock. */
struct cfs_read_plan {
	uint64_t end;
	unsigned n_fetches, n_cached;
	struct cfs_data_fetch fetches[CFS_DATA_FETCH_MAX];
	struct cfs_range cached[CFS_DATA_FETCH_MAX];
};

/* Functions need the inode's lock unless noted. */

struct cfs_read_view cfs_plan_view(const struct cfs_data *d, bool with_cache);
/* The first part of [pos, end) that has one source. */
struct cfs_read_segment cfs_plan_segment(struct cfs_read_view view, uint64_t pos, uint64_t end);
/*
 * Plans as much as is known and fits, which may be nothing. Zeros and bytes in memory are copied at
 * once. Returns 0 or -errno.
 */
int cfs_plan_make(struct cfs_data *d, struct cfs_read_view view, const struct cfs_read_cursor *at,
		  struct cfs_read_plan *ret);
/* Whether a scan had better fetch the block of this short extent, with its neighbours. */
bool cfs_plan_prefers_block(const struct cfs_ext *e);

/*
 * step.c: these run one plan and advance the cursor, or learn extents. They drop the lock.
 * -EHOSTUNREACH: a recall has ended the wait for a target, and the read must start again.
 */
int cfs_read_step(struct cfs_data *d, struct cfs_read_cursor *at);
int cfs_read_step_unleased(struct cfs_data *d, struct cfs_read_cursor *at,
			   const struct cfs_data_open_buf *reply);

/* direct.c: takes the lock, and never waits for a server. False: take the ordinary path. */
bool cfs_direct_plan(struct cfs_data *d, void *buf, uint64_t size, uint64_t off,
		     struct cfs_read_plan *ret);

#endif
