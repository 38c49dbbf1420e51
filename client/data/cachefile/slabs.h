/* SPDX-License-Identifier: MIT */
/*
 * slabs.h - memory for the dirty data of long sequential writes, which would leave the cache file as
 * soon as it is committed. A slab holds the beginning of one future object. It only grows, so its
 * checksums are computed while the bytes are in the CPU's cache, and it is sent without a copy.
 *
 * The pool is thread-safe. An owner serialises its own calls of take, append and disown.
 */
#ifndef CFS_CLIENT_DATA_CACHEFILE_SLABS_H
#define CFS_CLIENT_DATA_CACHEFILE_SLABS_H

#include "client/data/rangeset.h"
#include "net/direct.h"

#include <claudefs/wire.h>

#define CFS_SLABS_MAX 24u /* of CFS_OBJECT_MAX each; more than one stream has uncommitted */

struct cfs_slabs;
struct cfs_cache_slab;

/* At most @max_bytes, which are allocated on demand. NULL if that is too little, or cannot be had. */
struct cfs_slabs *cfs_slabs_new(uint64_t max_bytes);
/* These three accept NULL. */
void cfs_slabs_free(struct cfs_slabs *pool);
/* Gives the memory of free slabs back, if none has been taken for some seconds. */
void cfs_slabs_idle(struct cfs_slabs *pool);
/* Is none free, although one was taken a moment ago? Then one is likely to become free soon. */
bool cfs_slabs_worth_waiting(struct cfs_slabs *pool);

/* A reference to a new slab for the file's bytes from @off on. NULL: none is free. */
struct cfs_cache_slab *cfs_slabs_take(struct cfs_slabs *pool, const void *owner, uint64_t off);
/* A reference to the owner's first slab with bytes in [off, end), or NULL. */
struct cfs_cache_slab *cfs_slabs_find(struct cfs_slabs *pool, const void *owner, uint64_t off,
				      uint64_t end);
/* Accepts NULL. */
void cfs_slab_put(struct cfs_cache_slab *slab);
/* It is found no more, and is free after the last reference. */
void cfs_slab_disown(struct cfs_cache_slab *slab);

/* In the file. Its end only grows, and the bytes before that never change. */
struct cfs_range cfs_slab_range(const struct cfs_cache_slab *slab);
const void *cfs_slab_bytes(const struct cfs_cache_slab *slab, uint64_t off);
/* They must fit. */
void cfs_slab_append(struct cfs_cache_slab *slab, const void *bytes, uint32_t len);
/* Where [off, off + len) can be sent from, and its checksums as an object. */
struct cfs_file_range cfs_slab_export(const struct cfs_cache_slab *slab, uint64_t off, uint32_t len,
				      cfs_le32 *ret_crcs);

#endif
