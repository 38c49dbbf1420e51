/* SPDX-License-Identifier: MIT */
/* slow_ops.h - the requests that a leader has held for long, and why. Reads only; the shard's thread. */
#ifndef CFS_SERVER_LEADER_SLOW_OPS_H
#define CFS_SERVER_LEADER_SLOW_OPS_H

#include "base/base.h"

#define CFS_SLOW_OP_MS 5000u
#define CFS_SLOW_OPS_MAX 16u /* that are described; all are counted */

struct cfs_shard;

enum cfs_slow_cause {
	CFS_SLOW_RECALL,
	CFS_SLOW_RANGE, /* the recall of a range lease */
	CFS_SLOW_BARRIER, /* its own, or the pause of another request's */
	CFS_SLOW_COMMIT,
	CFS_SLOW_SHARD,
	CFS_SLOW_GRACE, /* stands for all requests that a new leader makes their clients repeat */
	CFS_SLOW_LEADER, /* it is being worked on, in turns */
	CFS_SLOW_CAUSES
};

struct cfs_slow_client {
	uint64_t session; /* 0: none */
	const char *name; /* borrowed until the shard's next event; any bytes */
};

struct cfs_slow_op {
	uint16_t opcode;
	uint64_t age_ms;
	struct cfs_slow_client client;
	bool queued; /* behind another request, whose cause the following members describe */
	enum cfs_slow_cause cause;
	struct cfs_slow_client holder; /* that has not answered a recall, or not come back */
	uint64_t ino; /* of that recall, or 0 */
	uint32_t shard; /* of CFS_SLOW_SHARD */
};

struct cfs_slow_ops {
	uint64_t count;
	unsigned n_listed;
	struct cfs_slow_op listed[CFS_SLOW_OPS_MAX]; /* the oldest first */
};

/* One pass over the sessions and their requests. A wait for an application's lock is not slow. */
void cfs_shard_slow_ops(struct cfs_shard *s, struct cfs_slow_ops *ret_slow);

#endif
