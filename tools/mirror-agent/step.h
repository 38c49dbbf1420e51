/* SPDX-License-Identifier: MIT */
/* step.h - carries out what roles.h has decided. */
#ifndef CFS_MIRROR_STEP_H
#define CFS_MIRROR_STEP_H

#include "tools/mirror-agent/end.h"

int cfs_step_take(struct cfs_end *end, struct cfs_agent_step step);

#endif
