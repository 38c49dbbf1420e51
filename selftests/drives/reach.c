// SPDX-License-Identifier: MIT
/* reach.c - see reach.h. */
#include "selftests/drives/reach.h"

#include "selftests/lib/c/states.h"

const char *const rare_names[RARE_STATES] = {
	[RARE_MOVED] = "the cleaner moved objects",
	[RARE_INDEX_LOADED] = "a start used the saved index",
	[RARE_START_REFUSED] = "a start was refused",
	[RARE_JOURNAL_REFUSED] = "a journal was refused",
	[RARE_READ_ONLY] = "a store opened read-only",
	[RARE_UNREAD] = "a start reported what it could not read",
	[RARE_SEGMENT_FAILED] = "a segment could not be opened",
	[RARE_REPAIRED] = "a lost object was replaced",
	[RARE_VOTE_FAILED] = "a vote could not be stored",
	[RARE_APPEND_FAILED] = "a journal entry could not be stored",
	[RARE_SNAPSHOT_BEHIND] = "a snapshot lay behind the log's end",
	[RARE_SNAPSHOT_AT_BOUNDARY] = "a snapshot kept one entry of a journal segment",
	[RARE_INSTALLED_BEFORE_END] = "a snapshot replaced a longer log",
	[RARE_TRUNCATION_REFUSED] = "a refused append carried a truncation",
	[RARE_WRITTEN_AGAIN] = "the entries of an offline zone were written again",
	[RARE_CLEANER_MISREAD] = "the cleaner found a corrupt object",
	[RARE_CUT_AT_ACKNOWLEDGEMENT] = "the power failed at an acknowledgement",
	[RARE_DUPLICATE_FAILED] = "a device error failed a write and its duplicate",
	[RARE_WRITE_DURING_FAILED_FLUSH] = "a write completed during the last failing flush",
};

static const char *const harm_names[HARMS] = {
	[HARM_READ_ERROR] = "a read error",
	[HARM_WRITE_ERROR] = "a write error",
	[HARM_LOST_COMPLETION] = "a lost completion",
	[HARM_WRONG_BIT] = "a wrong bit",
};

static const char *const activity_names[ACTIVITIES] = {
	[ACTIVITY_FORMAT] = "a format",
	[ACTIVITY_START] = "a start",
	[ACTIVITY_LOAD] = "the loading of the journal",
	[ACTIVITY_VOTE] = "a vote",
	[ACTIVITY_APPEND] = "an append",
	[ACTIVITY_SNAPSHOT] = "a snapshot",
	[ACTIVITY_WRITE] = "a write",
	[ACTIVITY_READ] = "a read",
	[ACTIVITY_DELETE] = "a deletion",
	[ACTIVITY_IDLE] = "background work",
	[ACTIVITY_STOP] = "a stop",
};

void reached_report(const struct reached *reached)
{
	char name[80];

	for (enum rare_state state = 0; state < RARE_STATES; state++)
		cfs_state_reached(rare_names[state], reached->states[state]);
	for (enum harm harm = 0; harm < HARMS; harm++) {
		for (enum activity activity = 0; activity < ACTIVITIES; activity++) {
			snprintf(name, sizeof(name), "%s during %s", harm_names[harm],
				 activity_names[activity]);
			cfs_state_reached(name, reached->hits[harm][activity]);
		}
	}
}
