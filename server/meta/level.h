/* SPDX-License-Identifier: MIT */
/*
 * level.h - the active format level: which formats a cluster may write.
 *
 * A server writes the log, the state and everything made from it at the active level, so that an
 * older release can follow until the administrator finalizes the upgrade. The first log entry of a
 * higher level raises it for good, and the state's version records it.
 *
 * Gate every change of what applying an entry does on the entry's version, bug fixes included.
 */
#ifndef CFS_SERVER_META_LEVEL_H
#define CFS_SERVER_META_LEVEL_H

#include "server/meta/meta.h"

enum cfs_level {
	CFS_LEVEL_1 = 1, /* log 8, state 9 */
	CFS_LEVEL_2, /* log 9, state 10 */
	CFS_LEVEL_3, /* log 10, state 11 */
	CFS_LEVEL_4, /* log 11, state 12 */
	CFS_LEVEL_5, /* log 12, state 13 */
	CFS_LEVEL_6, /* log 13, state 14 */
	CFS_LEVEL_MAX = CFS_LEVEL_6,
};

static inline uint16_t cfs_level_log_version(enum cfs_level level)
{
	return (uint16_t)(CFS_LOG_VERSION_LEVEL_1 + level - CFS_LEVEL_1);
}

enum cfs_level cfs_meta_level(const struct cfs_meta *m);

#endif
