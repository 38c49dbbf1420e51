/* SPDX-License-Identifier: MIT */
/* state.h - an inode's data lease and its recall. Only this folder names it. */
#ifndef CFS_CLIENT_DATA_LEASE_STATE_H
#define CFS_CLIENT_DATA_LEASE_STATE_H

#include <stdint.h>

/* The states are ordered by the mode that they hold (docs/internals/client-data.md). */
enum cfs_lease_state {
	CFS_LS_NONE,
	CFS_LS_NONE_RECALLED,
	CFS_LS_NONE_LOWERED,
	CFS_LS_SHARED,
	CFS_LS_SHARED_RECALLED, /* a thread owns the recall, but has taken nothing away yet */
	CFS_LS_SHARED_DROPPING, /* it drops the kernel's pages */
	CFS_LS_SHARED_HOLDING, /* it does so beside a blocked write, and new READs wait */
	CFS_LS_SHARED_LOWERED, /* it has lowered the lease, and is about to end */
	CFS_LS_EXCL,
	CFS_LS_EXCL_RECALLED,
	CFS_LS_EXCL_DROPPING,
	CFS_LS_EXCL_SAVING, /* it writes back and waits for no page, so new writes wait */
};

struct cfs_data_lease {
	uint8_t state; /* enum cfs_lease_state; atomic, so that it can be read without the lock */
	uint32_t break_seq, lost_seq;
};

#endif
