/* SPDX-License-Identifier: MIT */
/* scope.h - the state of a barrier, and what it covers. volume/barrier.c and cut.c change it. */
#ifndef CFS_SERVER_LEADER_LEASE_SCOPE_H
#define CFS_SERVER_LEADER_LEASE_SCOPE_H

#include "server/leader/lease/recall.h"
#include "server/meta/mirror/mirror.h"
#include "server/meta/volume/volume.h"

enum barrier_pass {
	PASS_DELEGATIONS,
	PASS_COLLECT,
	PASS_FILES,
	PASS_WRITERS, /* of a lossless barrier: asks for open passthrough writers */
	PASS_VIEWS,
	PASS_OUTDATED,
	PASS_READY, /* a cut takes its keys, and then pauses the writers for one more lap */
	PASS_DONE
};

/* Its markers are objects with inode number 0 in the lease table's lists. */
struct shard_barrier {
	struct cfs_list link; /* in shard.barriers */
	struct cfs_shard *shard;
	struct shard_op *op;
	uint64_t top;
	enum cfs_barrier_kind kind;
	bool lossless;
	enum barrier_pass pass;
	struct cfs_lease_obj cursor, end;

	/* A lap of PASS_FILES covers the exclusive leases granted since the previous one began. */
	unsigned laps;
	uint64_t lap_ns; /* when it began */
	bool closed; /* exclusive leases are withheld, so this lap is the last */
	bool admits_moves; /* across the boundary of its tree */
	bool disturbed; /* by such a move, so it has to start again */

	/* CFS_BARRIER_CUT */
	unsigned pauses; /* that have expired */
	uint64_t expiry_ns; /* of the present pause */
	bool lost_keys; /* at the expiry of the last one */

	uint64_t next_ino; /* of PASS_OUTDATED */
	uint64_t epoch; /* of PASS_VIEWS */
	uint32_t slot; /* of that snapshot */
	bool found; /* a client knew that slot */
	bool verifying; /* this is the second pass, after the recalls */
};

bool barrier_includes(const struct shard_barrier *b, uint64_t ino);
/* Whether a barrier, or one that sets a policy, is under way above the inode. */
bool barrier_covers(struct cfs_shard *s, uint64_t ino, bool policy_only);
/* Whether a snapshot, a freeze or a replica's new state is imminent, so the inode gets no such lease. */
bool barrier_withholds(struct cfs_shard *s, uint64_t ino, enum cfs_lease_mode mode);

#endif
