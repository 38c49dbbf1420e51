/* SPDX-License-Identifier: MIT */
/* reach.h - the rare states of a seed, for selftests/choose_seeds.py. */
#ifndef CFS_SELFTESTS_SIM_REACH_H
#define CFS_SELFTESTS_SIM_REACH_H

#include <stdbool.h>

enum rare_state {
	RARE_SLOW_LEADER,
	RARE_CUT_AT_APPEND,
	RARE_CUT_AT_COMMIT,
	RARE_CUT_AT_VOTE,
	RARE_CUT_AT_OBJECT_WRITE,
	RARE_CRASH_WHILE_STAGED,
	RARE_CRASH_WHILE_RESTORING,
	RARE_SHORTENED_IN_STEPS,
	RARE_SHORTENED_TO_FEW_EXTENTS,
	RARE_COMPACTION_OVERTAKEN,
	RARE_HELD_BACK,
	RARE_CRASH_WHILE_QUEUED,
	RARE_STATES
};

void reach_if(bool condition, enum rare_state state);
/* At the end of a seed. It adds those of the seed's statistics that are rare. */
void reach_report(void);

#endif
