/* SPDX-License-Identifier: MIT */
/* step.h - carries out what roles.h has decided. */
#ifndef CFS_MIRROR_STEP_H
#define CFS_MIRROR_STEP_H

#include "tools/mirror-agent/end.h"

int cfs_step_take(struct cfs_end *end, struct cfs_agent_step step);

/* The parts of a CFS_STEP_SEND or CFS_STEP_RECEIVE that a top needs too. The first may suspend it. */
int cfs_step_carry(struct cfs_end *end, struct cfs_agent_step step);
void cfs_step_count_catch_up(struct cfs_end *end, uint64_t took_ms);

/* The name for the snapshot of a resync that begins now. */
struct cfs_resync_name {
	char text[64];
};
struct cfs_resync_name cfs_step_resync_name(void);

#endif
