/* SPDX-License-Identifier: MIT */
/* summary.h - what commands and monitoring derive from the record of a mirror's end. Pure. */
#ifndef CFS_MIRROR_SUMMARY_H
#define CFS_MIRROR_SUMMARY_H

#include <claudefs/wire_mirror.h>

/* What to do about an end with CFS_ORDER_ADOPT. */
#define CFS_MIRROR_UNFINISHED_TEXT \
	"it is promoted, but may lack settings: run claudefs mirror promote --force"

const char *cfs_mirror_role_name(const struct cfs_mirror *mirror);
/* The wall time of the last complete round's data, or before the first one that of the end. */
uint64_t cfs_mirror_lag_origin_ns(const struct cfs_mirror *mirror);
/* The age of that, where @now_ns is as in cfs_mirror_rep. */
uint64_t cfs_mirror_lag_seconds(const struct cfs_mirror *mirror, uint64_t now_ns);
/* What to do about an end with CFS_ORDER_RESTORED. */
const char *cfs_mirror_restored_text(bool local);
/* More lag than this is a problem. */
uint64_t cfs_mirror_lag_limit_seconds(const struct cfs_mirror *mirror);

#endif
