/* SPDX-License-Identifier: MIT */
/* fault.h - one fault of a drive, which begins at a chosen operation of the crash device. */
#ifndef CFS_SELFTESTS_DRIVES_FAULT_H
#define CFS_SELFTESTS_DRIVES_FAULT_H

#include "selftests/lib/c/crashdev.h"

#define FAULT_ZONE_BLOCKS 272u

enum fault_span {
	SPAN_ONCE,
	SPAN_BURST, /* a few operations */
	SPAN_SECONDS,
	SPAN_START, /* until the next start has ended */
	SPAN_EVER,
};

struct fault_shape {
	const char *name;
	enum fault_span span;
	bool reads, changes; /* the operations that fail */
	bool only_overtaken; /* it spares all but the flushes that a write has overtaken */
	bool applied; /* a failed change takes effect */
	bool silent; /* a read does not fail, but has a wrong bit */
	uint32_t blocks; /* the size of the bad range, or 0 for the whole drive */
	enum cfs_zone_state zone; /* unless 0, the range is a zone that takes this state */
};

/* Where a bad range begins, within the operation. */
enum fault_place { PLACE_FIRST, PLACE_SECOND, PLACE_MIDDLE, PLACE_LAST, PLACES };

enum harm { HARM_READ_ERROR, HARM_WRITE_ERROR, HARM_LOST_COMPLETION, HARM_WRONG_BIT, HARMS };

/* What the store has been asked to do when a fault strikes. */
enum activity {
	ACTIVITY_FORMAT,
	ACTIVITY_START,
	ACTIVITY_LOAD,
	ACTIVITY_VOTE,
	ACTIVITY_APPEND,
	ACTIVITY_SNAPSHOT,
	ACTIVITY_WRITE,
	ACTIVITY_READ,
	ACTIVITY_DELETE,
	ACTIVITY_IDLE,
	ACTIVITY_STOP,
	ACTIVITIES
};

struct fault {
	const struct fault_shape *shape;
	uint32_t first_op;
	enum fault_place place;
	int err;
	uint64_t luck; /* it chooses the wrong bits */
	bool trace;
	uint64_t (*hits)[ACTIVITIES]; /* by harm */

	struct cfs_crashdev *cd;
	struct cfs_clock *clock;
	enum activity activity;
	uint32_t ops, failed, failed_reads, blocking; /* counts of operations */
	bool begun, ended;
	uint64_t begun_ns, offset;
};

cfs_crashdev_judge_fn fault_judge;
/* Sets the state of a failed zone, which the image of a power cut may lack. */
void fault_renew(const struct fault *f);
bool fault_is_active(const struct fault *f);
/* True if an active fault covers a part of that range. */
bool fault_touches(const struct fault *f, uint64_t offset, uint64_t len);

#endif
