/* SPDX-License-Identifier: MIT */
/* atime.h - moves access times, without anything else that a change of an inode entails. */
#ifndef CFS_SERVER_META_ATIME_H
#define CFS_SERVER_META_ATIME_H

#include "server/meta/meta.h"

#include <claudefs/wire_atime.h>

#define CFS_LOG_ATIMES 0x102eu /* body as of CFS_OP_ATIMES */

struct cfs_tx;
struct cfs_volume;

static inline bool cfs_atime_body_is_valid(uint32_t len)
{
	return len && len % sizeof(struct cfs_atime_item) == 0 &&
	       len / sizeof(struct cfs_atime_item) <= CFS_ATIME_ITEMS_MAX;
}

/*
 * Whether the report @seen would move an access time at @now_s. @ret_stored is left untouched
 * unless the inode is a regular file outside of snapshots and replicas.
 */
bool cfs_meta_atime_moves(struct cfs_meta *m, const struct cfs_atime_item *seen, int64_t now_s,
			  struct cfs_atime_item *ret_stored);

int cfs_ms_op_atimes(struct cfs_tx *t, const uint8_t *body, uint32_t len);

/* Records that the present entry reads the file @ino, if that still exists. From level 5 on. */
int cfs_ms_atime_read(struct cfs_tx *t, uint64_t ino);

/* The wall time from which all accesses to @volume are recorded, or 0 below level 4. */
uint64_t cfs_ms_atimes_since_s(const struct cfs_tx *t, const struct cfs_volume *volume);

#endif
