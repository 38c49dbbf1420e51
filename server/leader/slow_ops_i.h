/* SPDX-License-Identifier: MIT */
/* slow_ops_i.h - what slow_ops.c asks of the files that own the queues. */
#ifndef CFS_SERVER_LEADER_SLOW_OPS_I_H
#define CFS_SERVER_LEADER_SLOW_OPS_I_H

#include "server/leader/shard_i.h"

/* shard_keys.c: another request that holds the key for which @op waits, or NULL */
const struct shard_op *keys_blocker(struct cfs_shard *s, const struct shard_op *op);
/* shard_range.c: a session whose range lease @op waits for, or NULL */
const struct shard_sess *range_blocker(const struct cfs_shard *s, const struct shard_op *op,
				       uint64_t *ret_ino);

#endif
