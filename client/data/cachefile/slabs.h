/* SPDX-License-Identifier: MIT */
/*
 * slabs.h - memory for the dirty data of long sequential writes, which would leave the cache file as
 * soon as it is committed. A slab holds up to one future object. It only grows, so its
 * checksums are computed while the bytes are in the CPU's cache, and it is sent without a copy.
 *
 * The pool is thread-safe. An owner serialises its own calls of take, append and disown.
 */
#ifndef CFS_CLIENT_DATA_CACHEFILE_SLABS_H
#define CFS_CLIENT_DATA_CACHEFILE_SLABS_H

#include "client/data/object_size.h"
#include "client/data/rangeset.h"
#include "net/direct.h"

#include <claudefs/wire.h>

#define CFS_SLABS_MAX 256u /* of CFS_OBJECT_MAX each */

struct cfs_slabs;
struct cfs_cache_slab;

/*
 * An append whose bytes are copied without the owner's lock. They lie behind a slab's end, where
 * nobody sees them until the draft is published. It starts as zeros, and belongs to one thread.
 */
struct cfs_slab_draft {
	uint64_t off; /* in the file */
	uint32_t len;
	/* private */
	struct cfs_cache_slab *slab; /* a reference, or NULL */
	bool unowned; /* that slab was taken for this draft */
	uint64_t tail_seq;
	uint32_t crcs[CFS_OBJECT_CRCS];
};

/*
 * Memory is allocated on demand, for @limit slabs at first, and never beyond @max_bytes. NULL if
 * that is too little, or cannot be had.
 */
struct cfs_slabs *cfs_slabs_new(uint64_t max_bytes, unsigned limit);
/* These three accept NULL. */
void cfs_slabs_free(struct cfs_slabs *pool);
/* Gives the memory of free slabs back, if none has been taken for some seconds. */
void cfs_slabs_idle(struct cfs_slabs *pool);
void cfs_slabs_set_limit(struct cfs_slabs *pool, unsigned limit);

/* Is half of the limit in use? Write-back should then free some. */
bool cfs_slabs_scarce(struct cfs_slabs *pool);
/*
 * Sets @n free slabs aside until cfs_slabs_unclaim(). 0; -EAGAIN: too few are free, but one was
 * taken within the last second; -ENOSPC: waiting is not worth it.
 */
int cfs_slabs_claim(struct cfs_slabs *pool, unsigned n);
void cfs_slabs_unclaim(struct cfs_slabs *pool, unsigned n);
/* Returns when @n slabs are free, or after @timeout_ms. */
void cfs_slabs_wait(struct cfs_slabs *pool, unsigned n, uint32_t timeout_ms);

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

/* Takes over the reference to @last, which ends at draft->off. NULL: the draft gets a new slab. */
void cfs_slab_draft_begin(struct cfs_slab_draft *draft, struct cfs_cache_slab *last);
/* Needs no lock, but the owner neither appends to that slab nor drafts in it meanwhile. */
void cfs_slab_draft_copy(struct cfs_slab_draft *draft, struct cfs_slabs *pool, const void *bytes);
/* Whether its bytes are intact and follow @last, which is as for cfs_slab_draft_begin(). */
bool cfs_slab_draft_follows(const struct cfs_slab_draft *draft, const struct cfs_cache_slab *last);
/* Appends the bytes of a draft that follows, and ends it. */
void cfs_slab_draft_publish(struct cfs_slab_draft *draft, const void *owner);
/* Needs no lock. It accepts a draft that has ended, or was never begun. */
void cfs_slab_draft_end(struct cfs_slab_draft *draft);

#endif
