/* SPDX-License-Identifier: MIT */
/*
 * data_takeover.h - what the data path of a persistent mount records for its successor, and what it
 * resumes from its predecessor (docs/internals/persist.md).
 */
#ifndef CFS_CLIENT_DATA_TAKEOVER_H
#define CFS_CLIENT_DATA_TAKEOVER_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_data;

struct cfs_data_takeover_ops {
	/*
	 * The calling thread's write has made [off, end) dirty. @how: CFS_DATA_*. Returns its serial
	 * number, or 0 if it is not recorded. Called with the inode's lock held.
	 */
	uint64_t (*placed)(struct cfs_client *c, uint64_t ino, uint64_t off, uint64_t end,
			   unsigned how);
	/* The file's split append is complete, or has lost the lease. Likewise. */
	void (*split_ended)(struct cfs_client *c, uint64_t ino);
	/* Waits, for a bounded time, until no COMMIT of the predecessor's writes is in flight. */
	bool (*await_commits)(struct cfs_client *c, uint64_t ino);
};

/* The predecessor was in a split append, and so held the exclusive lease. Sends no request. */
void cfs_data_inherit_append(struct cfs_data *d);

/* No further piece of an append will come, so recalls need not wait. Sends no request. */
void cfs_data_end_append(struct cfs_data *d);

#endif
