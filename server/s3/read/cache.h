/* SPDX-License-Identifier: MIT */
/*
 * cache.h - byte ranges of blobs in memory, and which of them to drop. No I/O; one thread.
 *
 * A chunk that was fetched before its readers asked is held: it is not dropped for another one
 * until it has been read, or has been unused for a while. Held chunks have a budget, so that the
 * reads that applications wait for always find space.
 */
#ifndef CFS_SERVER_S3_READ_CACHE_H
#define CFS_SERVER_S3_READ_CACHE_H

#include "base/base.h"
#include "base/list.h"

#include <claudefs/wire.h>

#define CFS_CHUNKS_MAX 8192u
#define CFS_CHUNK_PADDED_BYTES \
	(1u << 20) /* from this size, a chunk has cfs_bucket_padded() bytes */
#define CFS_CHUNK_BYTES_MAX (CFS_OBJECT_MAX + CFS_OBJECT_CRCS * (uint32_t)sizeof(cfs_le32))
#define CFS_CHUNK_PAGE 4096u
/* An object up to this size is fetched whole, and with its neighbours if they are read too. */
#define CFS_SMALL_OBJECT_BYTES (256u << 10)

struct cfs_blob_name {
	uint64_t shard, life, id;
};

enum cfs_chunk_pool {
	CFS_CHUNKS_STREAM, /* held for a sequential reader */
	CFS_CHUNKS_NEIGHBOURS, /* held for the readers of small objects */
	CFS_CHUNKS_IDLE, /* dropped in LRU order, or after four minutes */
	CFS_CHUNKS_SPENT, /* large and read completely: dropped after 2 s, so a scan leaves nothing */
	CFS_CHUNK_POOLS
};

struct cfs_chunk {
	struct cfs_blob_name blob;
	uint32_t start, end; /* in the blob */
	enum cfs_chunk_pool pool;
	bool busy; /* it is not dropped until cfs_cache_release() */
	uint64_t used_ns;
	/* for chunks.c */
	bool loading, corrupt;
	uint32_t got; /* less than its length where the blob ends */
	uint32_t small_bytes; /* that reads of small objects have asked for */
	struct cfs_list readers;
	/* private */
	struct cfs_list lru;
	uint32_t pages_read;
	uint64_t page_bits[CFS_CHUNK_BYTES_MAX / CFS_CHUNK_PAGE / 64 + 1];
	uint8_t bytes[];
};

struct cfs_cache {
	uint64_t max_bytes, bytes;
	struct {
		struct cfs_list lru; /* without the busy chunks */
		uint64_t bytes;
	} pools[CFS_CHUNK_POOLS];
	unsigned count;
	struct cfs_chunk
		*sorted[CFS_CHUNKS_MAX]; /* by blob and start; they overlap by a block at most */
};

void cfs_cache_init(struct cfs_cache *cache, uint64_t max_bytes);
void cfs_cache_destroy(struct cfs_cache *cache);
/* Ends the holds and drops the chunks whose time is over. False if another call must continue. */
bool cfs_cache_expire(struct cfs_cache *cache, uint64_t now_ns);

/* The position in `sorted` after the chunks that start at or before @offset of @blob. */
unsigned cfs_cache_position(const struct cfs_cache *cache, const struct cfs_blob_name *blob,
			    uint32_t offset);
/* NULL unless a chunk of @blob is at this position, which may be out of range. */
struct cfs_chunk *cfs_cache_at(const struct cfs_cache *cache, const struct cfs_blob_name *blob,
			       unsigned position);

/* What is left of the budget of a pool of held chunks. */
uint64_t cfs_cache_budget(const struct cfs_cache *cache, enum cfs_chunk_pool pool);
/* Drops chunks until @bytes more fit; held ones only with @force. False if they do not fit. */
bool cfs_cache_make_space(struct cfs_cache *cache, uint32_t bytes, bool force);
/* After cfs_cache_make_space(). The chunk is busy. NULL if out of memory. */
struct cfs_chunk *cfs_cache_add(struct cfs_cache *cache, const struct cfs_blob_name *blob,
				uint32_t start, uint32_t end, enum cfs_chunk_pool pool);
void cfs_cache_drop(struct cfs_cache *cache, struct cfs_chunk *chunk);

/* Records that these bytes of the blob, which the chunk has, were read or will never be. */
void cfs_chunk_mark_read(struct cfs_chunk *chunk, uint32_t start, uint32_t end);
/* After a use of a loaded chunk: it is no longer busy, and moves to the pool that it now belongs in. */
void cfs_cache_release(struct cfs_cache *cache, struct cfs_chunk *chunk, uint64_t now_ns);
/* Its readers have moved on. That ends its hold, if they have read half of it. */
void cfs_cache_leave(struct cfs_cache *cache, struct cfs_chunk *chunk);

#endif
