/* SPDX-License-Identifier: MIT */
/* map_delta.h - the encoding of large cluster maps; see claudefs/wire_map_delta.h. Any thread. */
#ifndef CFS_PLACEMENT_MAP_DELTA_H
#define CFS_PLACEMENT_MAP_DELTA_H

#include "placement/map.h"

#define CFS_MAP_IMAGE_MAX (16u << 20) /* four pools of CFS_MAP_ROWS_MAX groups, at their widest */

/* Immutable. */
struct cfs_map_bytes {
	_Atomic unsigned refs;
	uint64_t base_epoch, epoch;
	uint32_t len;
	uint8_t data[];
};

/*
 * How the log, with @base, and the state, without, hold @map: in version 2, or as a delta if it is
 * large. NULL if out of memory.
 */
struct cfs_map_bytes *cfs_map_pack(const struct cfs_map *base, const struct cfs_map *map);
struct cfs_map_bytes *cfs_map_bytes_get(struct cfs_map_bytes *bytes);
/* Accepts NULL. */
void cfs_map_bytes_put(struct cfs_map_bytes *bytes);

/* Whether the bytes begin like a delta or a struct cfs_map_part. */
bool cfs_map_is_large(const void *buf, size_t len);
/*
 * As cfs_map_decode(), for any result of cfs_map_pack(). @base may be NULL. -ESTALE: the delta is
 * from another epoch.
 */
int cfs_map_apply(const struct cfs_map *base, const void *buf, size_t len, struct cfs_map **ret_map,
		  const char **ret_why);

#endif
