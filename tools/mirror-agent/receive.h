/* SPDX-License-Identifier: MIT */
/* receive.h - the replica's half of a round. */
#ifndef CFS_MIRROR_RECEIVE_H
#define CFS_MIRROR_RECEIVE_H

#include "tools/mirror-agent/end.h"

/* Begins a round unless it is to @resume, stores, verifies and applies its pages, and commits. */
int cfs_round_receive(struct cfs_end *end, bool resume);

#endif
