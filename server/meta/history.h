/* SPDX-License-Identifier: MIT */
/* history.h - values that tell one state from those of other file systems and other times. */
#ifndef CFS_SERVER_META_HISTORY_H
#define CFS_SERVER_META_HISTORY_H

#include "server/meta/meta.h"

/* The time of the first log entry, which the root directory keeps; 0: there is none yet. */
uint64_t cfs_meta_founded_ns(struct cfs_meta *m);
/* The latest time of any entry that has been applied. */
uint64_t cfs_meta_time_ns(const struct cfs_meta *m);
/*
 * Whether @time_ns lies between the last entry of one leader and the first of the next. Whatever was
 * committed at such a time belongs to another history. The state keeps the newest CFS_META_GAPS_MAX
 * gaps, from format level 2 on. Return: 1, 0 or -errno.
 */
#define CFS_META_GAPS_MAX 65536u
int cfs_meta_in_gap(struct cfs_meta *m, uint64_t time_ns);
/*
 * A hash that changes whenever the targets have to hold another object. 0 while they may hold
 * objects that the state does not list yet: there are sessions, or staged objects.
 */
uint64_t cfs_meta_objects_version(const struct cfs_meta *m);

#endif
