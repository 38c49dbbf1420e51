/* SPDX-License-Identifier: MIT */
/*
 * extras.h - the optional faults and workloads of a seed. Each seed enables a random subset, unless
 * --basic is given. The subset has a random stream of its own, so that an addition here leaves the
 * events of the basic seeds as they are.
 */
#ifndef CFS_SELFTESTS_SIM_EXTRAS_H
#define CFS_SELFTESTS_SIM_EXTRAS_H

#include "selftests/lib/c/raft_check.h"

#define ENTRY_EXTENTS_MAX 6U

enum extra {
	EXTRA_EXTENTS, /* files have many extents, and are truncated in the middle */
	EXTRA_SLOW_LINKS,
	EXTRA_SLOW_DISKS,
	EXTRA_AIMED_CUTS, /* the power fails right after an acknowledgement */
	EXTRA_LOST_DISK, /* the leader fails while a server catches up from an empty disk */
	EXTRA_COMPACTION, /* few files are overwritten all the time, and compaction is delayed */
	EXTRA_PASSES, /* members compare their states with their digests while those change */
	EXTRA_SUSPICION, /* a leader recalls every lease, as after a damaged state */
	EXTRA_SATURATED, /* a few requests use up a fair share */
	EXTRA_SIGNALS, /* a request for a lock may be cancelled at any time */
	EXTRA_SPREAD, /* with --volumes, automatic volumes have a depth */
	EXTRAS
};

struct extras_state {
	bool with[EXTRAS];
	uint32_t entry_extents; /* that one log entry may free; 0: the product's limit */
	uint32_t aims; /* a bit for each kind of acknowledgement that the next power cut waits for */
	bool whole_cluster; /* that power cut hits every server */
};

/* Before the servers start. */
void extras_choose(bool basic);
/* Schedules the faults, which go on until W->calm_down. */
void extras_start(void);
void extras_end(void);
/* For struct cfs_raft_observer. */
void extras_promised(uint64_t member, enum cfs_raft_promise promise);

#endif
