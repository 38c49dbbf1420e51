/* SPDX-License-Identifier: MIT */
/* reach.h - the rare states that the lives of a drive search have reached. */
#ifndef CFS_SELFTESTS_DRIVES_REACH_H
#define CFS_SELFTESTS_DRIVES_REACH_H

#include "selftests/drives/fault.h"

enum rare_state {
	RARE_MOVED,
	RARE_INDEX_LOADED,
	RARE_START_REFUSED,
	RARE_JOURNAL_REFUSED,
	RARE_READ_ONLY,
	RARE_UNREAD,
	RARE_SEGMENT_FAILED,
	RARE_REPAIRED,
	RARE_VOTE_FAILED,
	RARE_APPEND_FAILED,
	RARE_CLEANER_MISREAD,
	RARE_DUPLICATE_FAILED,
	RARE_SEEDED, /* The following ones depend on the seed's requests, which may lack them. */
	RARE_SNAPSHOT_BEHIND = RARE_SEEDED,
	RARE_SNAPSHOT_AT_BOUNDARY,
	RARE_INSTALLED_BEFORE_END,
	RARE_TRUNCATION_REFUSED,
	RARE_WRITTEN_AGAIN,
	RARE_CUT_AT_ACKNOWLEDGEMENT,
	RARE_WRITE_DURING_FAILED_FLUSH,
	RARE_STATES
};

struct reached {
	uint64_t states[RARE_STATES];
	uint64_t hits[HARMS][ACTIVITIES]; /* operations that a fault has spoiled */
};

extern const char *const rare_names[RARE_STATES];

/* For selftests/choose_seeds.py. */
void reached_report(const struct reached *reached);

#endif
