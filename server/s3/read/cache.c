// SPDX-License-Identifier: MIT
/* cache.c - see cache.h. */
#include "server/s3/read/cache.h"

#include "s3/bucket.h"

#include <stdlib.h>
#include <string.h>

#define EXPIRED_BYTES_MAX (16 * CFS_MIB) /* in one call, which then takes a few milliseconds */

static const struct {
	uint64_t stay_ns; /* after a chunk's last use */
	unsigned eighths; /* of the cache: the budget */
} pool_rules[CFS_CHUNK_POOLS] = {
	[CFS_CHUNKS_STREAM] = { 15 * CFS_NSEC_PER_SEC, 5 },
	[CFS_CHUNKS_NEIGHBOURS] = { 2 * CFS_NSEC_PER_SEC, 2 },
	[CFS_CHUNKS_IDLE] = { 240 * CFS_NSEC_PER_SEC, 0 },
	[CFS_CHUNKS_SPENT] = { 2 * CFS_NSEC_PER_SEC, 0 },
};

static uint32_t length(const struct cfs_chunk *c)
{
	return c->end - c->start;
}

static uint32_t pages(uint32_t bytes)
{
	return (bytes + CFS_CHUNK_PAGE - 1) / CFS_CHUNK_PAGE;
}

void cfs_cache_init(struct cfs_cache *cache, uint64_t max_bytes)
{
	cache->max_bytes = max_bytes;
	cache->bytes = 0;
	cache->count = 0;
	for (enum cfs_chunk_pool pool = 0; pool < CFS_CHUNK_POOLS; pool++) {
		cfs_list_init(&cache->pools[pool].lru);
		cache->pools[pool].bytes = 0;
	}
}

void cfs_cache_destroy(struct cfs_cache *cache)
{
	while (cache->count)
		free(cache->sorted[--cache->count]);
}

/* ---- finding ---- */

static bool starts_after(const struct cfs_chunk *c, const struct cfs_blob_name *blob,
			 uint32_t offset)
{
	if (c->blob.id != blob->id)
		return c->blob.id > blob->id;
	if (c->blob.shard != blob->shard)
		return c->blob.shard > blob->shard;
	return c->blob.life != blob->life ? c->blob.life > blob->life : c->start > offset;
}

unsigned cfs_cache_position(const struct cfs_cache *cache, const struct cfs_blob_name *blob,
			    uint32_t offset)
{
	unsigned low = 0, high = cache->count;

	while (low < high) {
		const unsigned middle = (low + high) / 2;

		if (starts_after(cache->sorted[middle], blob, offset))
			high = middle;
		else
			low = middle + 1;
	}
	return low;
}

struct cfs_chunk *cfs_cache_at(const struct cfs_cache *cache, const struct cfs_blob_name *blob,
			       unsigned position)
{
	struct cfs_chunk *c = position < cache->count ? cache->sorted[position] : NULL;

	return c && !memcmp(&c->blob, blob, sizeof(*blob)) ? c : NULL;
}

/* ---- adding and dropping ---- */

struct cfs_chunk *cfs_cache_add(struct cfs_cache *cache, const struct cfs_blob_name *blob,
				uint32_t start, uint32_t end, enum cfs_chunk_pool pool)
{
	struct cfs_chunk **at = cache->sorted + cfs_cache_position(cache, blob, start);
	struct cfs_chunk *c;

	CFS_ASSERT(start < end && end - start <= CFS_CHUNK_BYTES_MAX);
	CFS_ASSERT(cache->count < CFS_CHUNKS_MAX);
	c = malloc(sizeof(*c) + (end - start < CFS_CHUNK_PADDED_BYTES ?
					 end - start :
					 cfs_bucket_padded(end - start)));
	if (!c)
		return NULL;
	*c = (struct cfs_chunk){
		.blob = *blob, .start = start, .end = end, .pool = pool, .busy = true
	};
	cfs_list_init(&c->lru);
	cfs_list_init(&c->readers);
	memmove(at + 1, at,
		(size_t)(cache->sorted + cache->count++ - at) * sizeof(struct cfs_chunk *));
	*at = c;
	cache->bytes += length(c);
	cache->pools[pool].bytes += length(c);
	return c;
}

void cfs_cache_drop(struct cfs_cache *cache, struct cfs_chunk *c)
{
	struct cfs_chunk **at = cache->sorted + cfs_cache_position(cache, &c->blob, c->start) - 1;

	while (*at != c)
		at--;
	memmove(at, at + 1,
		(size_t)(cache->sorted + --cache->count - at) * sizeof(struct cfs_chunk *));
	cfs_list_del(&c->lru);
	cache->bytes -= length(c);
	cache->pools[c->pool].bytes -= length(c);
	free(c);
}

static struct cfs_chunk *oldest(const struct cfs_cache *cache, enum cfs_chunk_pool pool)
{
	const struct cfs_list *lru = &cache->pools[pool].lru;

	return cfs_list_empty(lru) ? NULL : cfs_list_first(lru, struct cfs_chunk, lru);
}

static struct cfs_chunk *older(struct cfs_chunk *a, struct cfs_chunk *b)
{
	return !b || (a && a->used_ns <= b->used_ns) ? a : b;
}

bool cfs_cache_make_space(struct cfs_cache *cache, uint32_t bytes, bool force)
{
	while (cache->count == CFS_CHUNKS_MAX || cache->bytes + bytes > cache->max_bytes) {
		struct cfs_chunk *c =
			older(oldest(cache, CFS_CHUNKS_SPENT), oldest(cache, CFS_CHUNKS_IDLE));

		if (!c && force)
			c = older(oldest(cache, CFS_CHUNKS_NEIGHBOURS),
				  oldest(cache, CFS_CHUNKS_STREAM));
		if (!c)
			return false;
		cfs_cache_drop(cache, c);
	}
	return true;
}

/* ---- pools ---- */

uint64_t cfs_cache_budget(const struct cfs_cache *cache, enum cfs_chunk_pool pool)
{
	const uint64_t budget = cache->max_bytes / 8 * pool_rules[pool].eighths;

	return budget - cfs_min(budget, cache->pools[pool].bytes);
}

static void move(struct cfs_cache *cache, struct cfs_chunk *c, enum cfs_chunk_pool pool)
{
	cache->pools[c->pool].bytes -= length(c);
	cache->pools[pool].bytes += length(c);
	c->pool = pool;
	cfs_list_del(&c->lru);
	cfs_list_add_tail(&cache->pools[pool].lru, &c->lru);
}

bool cfs_cache_expire(struct cfs_cache *cache, uint64_t now_ns)
{
	const uint64_t bytes_before = cache->bytes;

	for (enum cfs_chunk_pool pool = 0; pool < CFS_CHUNK_POOLS; pool++) {
		struct cfs_chunk *c;

		while ((c = oldest(cache, pool)) &&
		       now_ns - c->used_ns >= pool_rules[pool].stay_ns) {
			if (bytes_before - cache->bytes >= EXPIRED_BYTES_MAX)
				return false;
			if (pool == CFS_CHUNKS_IDLE || pool == CFS_CHUNKS_SPENT)
				cfs_cache_drop(cache, c);
			else
				move(cache, c, CFS_CHUNKS_IDLE);
		}
	}
	return true;
}

void cfs_chunk_mark_read(struct cfs_chunk *c, uint32_t start, uint32_t end)
{
	for (uint32_t page = (start - c->start) / CFS_CHUNK_PAGE; page < pages(end - c->start);
	     page++) {
		c->pages_read += !(c->page_bits[page / 64] >> page % 64 & 1);
		c->page_bits[page / 64] |= 1ULL << page % 64;
	}
}

/* A chunk that nobody has read yet waits for the readers that have timed out. */
void cfs_cache_release(struct cfs_cache *cache, struct cfs_chunk *c, uint64_t now_ns)
{
	enum cfs_chunk_pool pool = c->pool;

	if (c->pages_read == pages(length(c)))
		pool = length(c) > CFS_SMALL_OBJECT_BYTES ? CFS_CHUNKS_SPENT : CFS_CHUNKS_IDLE;
	else if (!c->pages_read)
		pool = CFS_CHUNKS_STREAM;
	c->busy = false;
	c->used_ns = now_ns;
	move(cache, c, pool);
}

void cfs_cache_leave(struct cfs_cache *cache, struct cfs_chunk *c)
{
	if (!c->busy && c->pool == CFS_CHUNKS_NEIGHBOURS && 2 * c->pages_read >= pages(length(c)))
		move(cache, c, CFS_CHUNKS_IDLE);
}
