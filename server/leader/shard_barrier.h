/* SPDX-License-Identifier: MIT */
/* shard_barrier.h - the state of a barrier; private to shard_barrier.c and shard_cut.c. */
#ifndef CFS_SERVER_LEADER_SHARD_BARRIER_H
#define CFS_SERVER_LEADER_SHARD_BARRIER_H

#include "server/leader/shard_volume.h"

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
	struct cfs_timer expiry;

	uint64_t next_ino; /* of PASS_OUTDATED */
	uint64_t epoch; /* of PASS_VIEWS */
	uint32_t slot; /* of that snapshot */
	bool found; /* a client knew that slot */
	bool verifying; /* this is the second pass, after the recalls */
};

void barrier_enter(struct shard_barrier *b, enum barrier_pass pass);
void barrier_next_lap(struct shard_barrier *b);
/* Sends the next recalls. False if the barrier is ready or done; else the request waits or is gone. */
bool barrier_advance(struct shard_barrier *b, bool holds_keys);
bool barrier_includes(const struct shard_barrier *b, uint64_t ino);
/* Whether a session has not told this leader which leases it held. */
bool barrier_misses_session(const struct shard_barrier *b);
/* Whether this is a cover's cut of a volume in which a writer has just been evicted. */
bool barrier_follows_eviction(struct shard_barrier *b);

/* Ends the pause of a cut, if it is in one. */
void cut_resume(struct shard_barrier *b);

#endif
