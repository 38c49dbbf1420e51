/* SPDX-License-Identifier: MIT */
/* shard_share.h - each session's share of the lease table. */
#ifndef CFS_SERVER_LEADER_SHARD_SHARE_H
#define CFS_SERVER_LEADER_SHARD_SHARE_H

#include "server/leader/shard_i.h"

/* Recalls some of what the session holds beyond its share, if the table is crowded. */
void share_enforce(struct cfs_shard *s, struct shard_sess *sess);
void share_answered(struct cfs_shard *s, struct shard_sess *sess, uint64_t freed);
/* Whether the session gets no further lease that it has not asked for. */
bool share_is_exhausted(struct cfs_shard *s, const struct shard_sess *sess);
/* Whether an OPEN or create that needs a new record should be repeated when those recalls have made room. */
bool share_delays_open(struct cfs_shard *s, struct shard_sess *sess);

#endif
