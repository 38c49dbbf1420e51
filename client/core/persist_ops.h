/* SPDX-License-Identifier: MIT */
/* persist_ops.h - what the data path of a persistent mount records for its successor. */
#ifndef CFS_CLIENT_CORE_PERSIST_OPS_H
#define CFS_CLIENT_CORE_PERSIST_OPS_H

#include "client/core/persist_state.h"

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;

struct cfs_data_takeover_ops {
	/*
	 * The calling thread's write has made [off, end) dirty. @flags: CFS_PST_APPEND, CFS_PST_MORE. Returns its serial
	 * number, or 0 if it is not recorded. Called with the inode's lock held.
	 */
	uint64_t (*placed)(struct cfs_client *c, uint64_t ino, uint64_t off, uint64_t end,
			   uint8_t flags);
	/* The file's split append is complete, or has lost the lease. Likewise. */
	void (*split_ended)(struct cfs_client *c, uint64_t ino);
	/* Waits, for a bounded time, until no COMMIT of the predecessor's writes is in flight. */
	bool (*await_commits)(struct cfs_client *c, uint64_t ino);
};

#endif
