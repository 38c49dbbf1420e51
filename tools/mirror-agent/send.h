/* SPDX-License-Identifier: MIT */
/* send.h - the primary's half of a round. */
#ifndef CFS_MIRROR_SEND_H
#define CFS_MIRROR_SEND_H

#include "tools/mirror-agent/end.h"

/* Takes a new point unless it is to @resume, sends it, and makes it the base. */
int cfs_round_send(struct cfs_end *end, bool resume);

#endif
