/* SPDX-License-Identifier: MIT */
/* window.h - which bytes of a blob to fetch for a read that misses the cache. No I/O. */
#ifndef CFS_SERVER_S3_READ_WINDOW_H
#define CFS_SERVER_S3_READ_WINDOW_H

#include "server/s3/read/chunks.h"

struct cfs_blob_window {
	struct cfs_blob_name blob;
	uint32_t start, end;
	enum cfs_chunk_pool pool; /* of the chunk */
};

/* The blocks that hold the object's bytes [off, off + len), with their checksums. */
struct cfs_blob_window cfs_window_of(const struct cfs_tier_object *object, uint32_t off,
				     uint32_t len);
/* From the read's first missing block, at @off of the object, up to its end or the next chunk. */
struct cfs_blob_window cfs_window_needed(const struct cfs_cache *cache,
					 const struct cfs_chunk_read *read, uint32_t off);
/* The same, and what will probably be read next, as far as the cache's budgets allow. */
struct cfs_blob_window cfs_window_wanted(struct cfs_cache *cache, const struct cfs_chunk_read *read,
					 uint32_t off, uint64_t now_ns);

#endif
