/* SPDX-License-Identifier: MIT */
/* object_size.h - where in a file this client ends one object, or slab, and begins the next. */
#ifndef CFS_CLIENT_DATA_OBJECT_SIZE_H
#define CFS_CLIENT_DATA_OBJECT_SIZE_H

#include "base/limit.h"

#include <claudefs/wire.h>

/* The first object must be able to replace a file's inline data. */
CFS_LIMIT(CFS_OBJECT_UNITS, CFS_OBJECT_MAX / CFS_INLINE_MAX, 1);

/* Buffers have CFS_OBJECT_MAX bytes, and so may the objects of other clients. */
static inline uint32_t cfs_object_bytes(void)
{
	return CFS_OBJECT_UNITS * CFS_INLINE_MAX;
}

static inline uint64_t cfs_object_start(uint64_t off)
{
	return off - off % cfs_object_bytes();
}

/* The bytes from @off to the end of its object. */
static inline uint32_t cfs_object_rest(uint64_t off)
{
	return cfs_object_bytes() - (uint32_t)(off % cfs_object_bytes());
}

#endif
