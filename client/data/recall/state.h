/* SPDX-License-Identifier: MIT */
/* state.h - the search for idle leases. Only this folder names the state. */
#ifndef CFS_CLIENT_DATA_RECALL_STATE_H
#define CFS_CLIENT_DATA_RECALL_STATE_H

#include "client/core/rpc.h"

/* Of the latest truncation that the server has to apply. */
enum cfs_cut_state {
	CFS_CUT_STORED, /* it removes only stored data */
	CFS_CUT_DIRTY, /* it has discarded dirty data */
	CFS_CUT_OVERTAKEN, /* the same, and a snapshot's recall has not waited for it */
};

struct cfs_data_recall {
	enum cfs_cut_state cut : 8;
	bool asked; /* another client wants the size: return EXCL soon after the close */
};

/* For one metadata shard. All members are atomic. */
struct cfs_idle_search {
	unsigned idle_shard; /* the hash shard at which it continues */
	unsigned idle_asks; /* counts questions about idle files */
	bool yielding; /* cfs_data_answered() is returning leases */
	uint64_t scanned_ms; /* until then, all closed files count as asked about */
	uint64_t uncrowd_ms; /* cfs_recall_excess() does nothing before then */
};

#endif
