// SPDX-License-Identifier: MIT
/* reach.c - see reach.h. */
#include "sim_i.h"

#include "selftests/lib/c/states.h"

static const char *const rare_names[RARE_STATES] = {
	[RARE_SLOW_LEADER] = "a leader behind a slow link",
	[RARE_CUT_AT_APPEND] = "a power cut at a follower's acknowledgement",
	[RARE_CUT_AT_COMMIT] = "a power cut at a commit",
	[RARE_CUT_AT_VOTE] = "a power cut at a vote",
	[RARE_CUT_AT_OBJECT_WRITE] = "a power cut at an object's acknowledgement",
	[RARE_CRASH_WHILE_STAGED] = "a crash while objects are staged",
	[RARE_CRASH_WHILE_RESTORING] = "a crash while a checkpoint is restored",
	[RARE_SHORTENED_IN_STEPS] = "a truncation that one entry cannot finish",
	[RARE_SHORTENED_TO_FEW_EXTENTS] = "such a truncation that keeps few extents",
	[RARE_COMPACTION_OVERTAKEN] = "compaction of a range that has changed",
	[RARE_HELD_BACK] = "a request that waits for a fair share",
	[RARE_CRASH_WHILE_QUEUED] = "a crash while requests wait for their shares",
};

void reach_if(bool condition, enum rare_state state)
{
	W->reached[state] += condition;
}

void reach_report(void)
{
	const struct stats *st = &W->st;

	for (enum rare_state state = 0; state < RARE_STATES; state++)
		cfs_state_reached(rare_names[state], W->reached[state]);
	cfs_state_reached("a compacted object", st->moved);
	cfs_state_reached("a read of a corrupt object", st->corrupt);
	cfs_state_reached("a repaired object", st->mended);
	cfs_state_reached("a failed zone", st->zones);
	cfs_state_reached("a full disk", st->full);
	cfs_state_reached("a request that waits for a truncation", st->put_off);
	cfs_state_reached("a write without a lease", st->through);
	cfs_state_reached("a lock under a lock lease", st->locks_here);
	cfs_state_reached("a lost session", st->lost_sessions);
	cfs_state_reached("a recall with pending intents", st->delegation_recalls);
	cfs_state_reached("intents in a grace period", st->grace_batches);
	cfs_state_reached("intents lost with their session", st->intents_abandoned);
	cfs_state_reached("a refusal to stage", st->staged_refused);
	cfs_state_reached("a staged object read through a follower", st->staged_forwarded);
	cfs_state_reached("a server that replaces another", W->n_joined);
}
