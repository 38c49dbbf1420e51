/* SPDX-License-Identifier: MIT */
/* summary.h - what commands and monitoring derive from the record of a mirror's end. Pure. */
#ifndef CFS_MIRROR_SUMMARY_H
#define CFS_MIRROR_SUMMARY_H

#include <claudefs/wire_mirror.h>

const char *cfs_mirror_role_name(const struct cfs_mirror *mirror);
/* The age of the last complete round's data, or before the first one the age of the end. */
uint64_t cfs_mirror_lag_seconds(const struct cfs_mirror *mirror, uint64_t now_ns);
/* More lag than this is a problem. */
uint64_t cfs_mirror_lag_limit_seconds(const struct cfs_mirror *mirror);

#endif
