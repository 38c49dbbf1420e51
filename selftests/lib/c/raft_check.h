/* SPDX-License-Identifier: MIT */
/*
 * raft_check.h - checks Raft's promises in a simulated cluster, at the moment when they are made.
 *
 * The checker keeps a copy of what each member's journal has confirmed as durable, and compares
 * acknowledgements, commits, votes, elections and restarts with it. It also checks the promises on
 * which a leader's lease rests. It only observes, so it changes no event of a seed. It needs the
 * linker options RAFT_CHECK_WRAPS of scripts/mk/sim.mk.
 *
 * A journal may be replaced by an empty one, but not by an older copy or by a clone.
 */
#ifndef CFS_SELFTESTS_LIB_RAFT_CHECK_H
#define CFS_SELFTESTS_LIB_RAFT_CHECK_H

#include "base/base.h"

enum cfs_raft_promise {
	CFS_PROMISE_ACKNOWLEDGEMENT, /* a follower reports new entries as stored */
	CFS_PROMISE_PARTIAL_LOG, /* the same, while it still lacks entries that it has lost */
	CFS_PROMISE_COMMIT, /* a leader is about to apply entries, and to answer their requests */
	CFS_PROMISE_VOTE,
	CFS_PROMISES
};

struct cfs_raft_observer {
	void (*fail)(const char *format, ...) CFS_PRINTF(1, 2);
	/* May be NULL. It is called from inside the member, so it can only schedule a fault. */
	void (*promised)(uint64_t member, enum cfs_raft_promise promise);
};

/* Before the first server starts. Without this call, nothing is checked. */
void cfs_raft_check_begin(const struct cfs_raft_observer *observer);
/* This member of shard 0 gets an empty disk. No other may start with an empty journal again. */
void cfs_raft_check_replace_disk(uint64_t member);
/* After the last server has been destroyed. It reports the rare states (states.h). */
void cfs_raft_check_end(void);

#endif
