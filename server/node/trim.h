/* SPDX-License-Identifier: MIT */
/* trim.h - the server's timer for base/heap.h. */
#ifndef CFS_SERVER_TRIM_H
#define CFS_SERVER_TRIM_H

#include "base/clock.h"

struct cfs_trim {
	struct cfs_clock *clock;
	struct cfs_timer timer;
};

void cfs_trim_start(struct cfs_trim *trim, struct cfs_clock *clock);
void cfs_trim_stop(struct cfs_trim *trim);

#endif
