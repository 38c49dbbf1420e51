/* SPDX-License-Identifier: MIT */
/*
 * raft_space.h - members whose journal target the state has outgrown.
 *
 * A member is *starved* if its checkpoints do not fit and the quorum does not need it. It then
 * leaves its free space alone, and stops storing entries once its journal is full. When deletions
 * have made the state small enough, the leader sends it a checkpoint.
 */
#ifndef CFS_SERVER_RAFT_RAFT_SPACE_H
#define CFS_SERVER_RAFT_RAFT_SPACE_H

#include "server/raft/raft_log.h"

/* After cfs_raft_log_set_state_limit(), which resets it. */
void cfs_raft_log_set_starved(struct cfs_raft_log *l);
bool cfs_raft_log_is_starved(const struct cfs_raft_log *l);
/* The last index in this member's journal. */
uint64_t cfs_raft_log_stored(const struct cfs_raft_log *l);

/* These are for a leader. */
bool cfs_raft_log_has_starved(const struct cfs_raft_log *l);
/* Whether it takes a new checkpoint before such a follower is offered one. */
bool cfs_raft_log_owes_checkpoint(const struct cfs_raft_log *l);
/* False for a member that is silent, or too old to state one. */
bool cfs_raft_log_knows_limit(const struct cfs_raft_log *l, uint64_t id);

#endif
