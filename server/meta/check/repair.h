/* SPDX-License-Identifier: MIT */
/* repair.h - gives a repaired state, which no log entry leads to, a place in the log. */
#ifndef CFS_SERVER_META_CHECK_REPAIR_H
#define CFS_SERVER_META_CHECK_REPAIR_H

#include "server/meta/meta.h"

/*
 * Makes @index, which is beyond the applied one, the last applied index of a private copy. As the
 * log's snapshot, the state then replaces every older copy. Return: 0 or -errno.
 */
int cfs_meta_skip_to(struct cfs_meta *m, uint64_t index);

#endif
