/* SPDX-License-Identifier: MIT */
/* raft_salvage.h - for tools: reads and replaces a log that is created and never started. */
#ifndef CFS_SERVER_RAFT_RAFT_SALVAGE_H
#define CFS_SERVER_RAFT_RAFT_SALVAGE_H

#include "server/raft/raft_log.h"

/* The ids of the voters in the newest configuration, committed or not. Return: how many. */
unsigned cfs_raft_log_voters(struct cfs_raft_log *l, uint64_t ret[CFS_RAFT_SERVERS_MAX]);

/* Passes on the commands after the snapshot, committed or not. Return: the first error, or 0. */
[[nodiscard]] int cfs_raft_log_replay(const struct cfs_raft_log *l,
				      int (*apply)(void *arg, uint64_t index, const void *entry,
						   size_t len),
				      void *arg);

struct cfs_raft_seed {
	uint64_t index, term; /* both above those in the journal */
	const void *manifest;
	uint32_t len;
	const struct cfs_raft_member *learners;
	unsigned n_learners;
};
/*
 * Makes a checkpoint the snapshot, with this member as the only voter. It replaces the journal's
 * content in one write. Return: -errno; or 0, and then checkpointed() or failed() follows.
 */
[[nodiscard]] int cfs_raft_log_seed(struct cfs_raft_log *l, const struct cfs_raft_seed *seed);

/*
 * Makes the log empty, and returns likewise. It can then be filled only by a snapshot, which must
 * be beyond all entries that were ever appended to it.
 */
[[nodiscard]] int cfs_raft_log_discard(struct cfs_raft_log *l);

#endif
