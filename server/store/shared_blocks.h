/* SPDX-License-Identifier: MIT */
/*
 * shared_blocks.h - a store's cache of the blocks that several clients read at about the same time
 * (docs/internals/client-data.md). Thread-safe, because the store's readers (reader.h) use it too.
 *
 * Only clients that have lately read the same range as another one add blocks, so that a single
 * reader costs no copy. An entry names its object's place, and never has to be invalidated.
 */
#ifndef CFS_SERVER_STORE_SHARED_BLOCKS_H
#define CFS_SERVER_STORE_SHARED_BLOCKS_H

#include "base/base.h"

#include <claudefs/types.h>

#define CFS_SHARED_IDLE_NS (10 * CFS_NSEC_PER_SEC) /* an unused object expires */

struct cfs_shared_blocks;

struct cfs_shared_key {
	struct cfs_oid oid;
	uint64_t seg_seq;
	uint32_t seg, block;
};

struct cfs_shared_read {
	struct cfs_shared_key key;
	uint64_t client;
	uint32_t off, len; /* whole checksum blocks, or up to the end of the record */
	uint8_t *buf; /* the header block and then the range, as the drive has them */
	/* private */
	struct cfs_shared_object *object;
	uint64_t claimed;
};

enum cfs_shared_result {
	CFS_SHARED_BYPASS, /* read the drive */
	CFS_SHARED_FILL, /* read the drive, and call cfs_shared_blocks_fill() */
	CFS_SHARED_WAIT, /* another read is filling: ask again later */
	CFS_SHARED_HIT, /* `buf` has been filled */
};

/* NULL if out of memory. */
struct cfs_shared_blocks *cfs_shared_blocks_new(uint64_t max_bytes);
/* Accepts NULL. */
void cfs_shared_blocks_free(struct cfs_shared_blocks *cache);

enum cfs_shared_result cfs_shared_blocks_get(struct cfs_shared_blocks *cache,
					     struct cfs_shared_read *read, uint64_t now_ns);
/* @verified: all of `buf` matches its checksums. Otherwise nothing is kept. */
void cfs_shared_blocks_fill(struct cfs_shared_blocks *cache, struct cfs_shared_read *read,
			    bool verified);
/* Frees some of what has expired, and returns the bytes that remain. */
uint64_t cfs_shared_blocks_trim(struct cfs_shared_blocks *cache, uint64_t now_ns);

#endif
