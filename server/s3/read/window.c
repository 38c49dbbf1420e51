// SPDX-License-Identifier: MIT
/*
 * window.c - see window.h.
 *
 * A GET of a small object includes its neighbours, in proportion to what has just been read around
 * it. Reads in the blob's order so reach 4 MiB with their fifth GET, and scattered ones fetch
 * nothing else. Released clients write small files back in any order, so many quick reads anywhere
 * in a region of the blob count too.
 */
#include "server/s3/read/window.h"

#include <claudefs/wire_shard.h>

#include "server/store/codec.h"

#define STORED_BLOCK (CFS_CRC_BLOCK + (uint32_t)sizeof(cfs_le32))
#define NEAR_BYTES (512u << 10) /* write-back and parallel readers reorder neighbours */
#define NEAR_NS (10 * CFS_NSEC_PER_SEC)
#define DENSE_NS (2 * CFS_NSEC_PER_SEC)
#define DENSE_OBJECTS 16u /* read in that time */
#define GROWTH 4u

struct cfs_blob_window cfs_window_of(const struct cfs_tier_object *object, uint32_t off,
				     uint32_t len)
{
	const uint32_t first = (uint32_t)cfs_align_down(off, CFS_CRC_BLOCK);
	const uint32_t end = cfs_min((uint32_t)cfs_align_up(off + len, CFS_CRC_BLOCK), object->len);
	const uint32_t shard = cfs_shard_of(cfs_le64_to_cpu(object->oid.owner));

	return (struct cfs_blob_window){ .blob = { shard, shard ? object->life : 0, object->blob },
					 .start = object->offset + cfs_blob_stored_bytes(first),
					 .end = object->offset + cfs_blob_stored_bytes(end),
					 .pool = CFS_CHUNKS_IDLE };
}

/* Ends with the block in which the next chunk starts. */
static struct cfs_blob_window up_to_next(const struct cfs_cache *cache, struct cfs_blob_window w)
{
	const struct cfs_chunk *next =
		cfs_cache_at(cache, &w.blob, cfs_cache_position(cache, &w.blob, w.start));

	if (next && next->start < w.end)
		w.end = cfs_min(w.end, w.start + (next->start - w.start + STORED_BLOCK - 1) /
							 STORED_BLOCK * STORED_BLOCK);
	return w;
}

static struct cfs_blob_window rest_of(const struct cfs_cache *cache,
				      const struct cfs_tier_object *object, uint32_t off)
{
	return up_to_next(cache, cfs_window_of(object, off, object->len - off));
}

struct cfs_blob_window cfs_window_needed(const struct cfs_cache *cache,
					 const struct cfs_chunk_read *read, uint32_t off)
{
	return up_to_next(cache, cfs_window_of(&read->object, off, read->off + read->len - off));
}

/* What reads of small objects have recently asked of the chunks on one side. @step: 1 or -1. */
static uint64_t demand_near(struct cfs_cache *cache, const struct cfs_blob_window *w,
			    unsigned position, int step, uint64_t now_ns)
{
	struct cfs_chunk *c;
	uint64_t bytes = 0;

	for (; (c = cfs_cache_at(cache, &w->blob, position)); position += (unsigned)step) {
		if (c->end + NEAR_BYTES < w->start || w->end + NEAR_BYTES < c->start)
			break;
		if (c->busy || now_ns - c->used_ns < NEAR_NS)
			bytes += c->small_bytes;
		cfs_cache_leave(cache, c);
	}
	return bytes;
}

static uint64_t demand_in_region(const struct cfs_cache *cache, const struct cfs_blob_name *blob,
				 uint32_t region, uint64_t now_ns)
{
	unsigned position = cfs_cache_position(cache, blob, region + CFS_BLOB_REGION_BYTES - 1);
	const struct cfs_chunk *c;
	uint64_t bytes = 0;

	while ((c = cfs_cache_at(cache, blob, --position)) && c->start >= region)
		if (c->busy || now_ns - c->used_ns < DENSE_NS)
			bytes += c->small_bytes;
	return bytes;
}

/* Fills the gap to the chunks on the side with more demand, and extends to the other side. */
static struct cfs_blob_window with_neighbours(struct cfs_cache *cache, struct cfs_blob_window w,
					      uint32_t object_bytes, uint64_t now_ns)
{
	const unsigned position = cfs_cache_position(cache, &w.blob, w.start);
	const struct cfs_chunk *previous = cfs_cache_at(cache, &w.blob, position - 1);
	const struct cfs_chunk *next = cfs_cache_at(cache, &w.blob, position);
	const uint64_t before = demand_near(cache, &w, position - 1, -1, now_ns);
	const uint64_t after = demand_near(cache, &w, position, 1, now_ns);
	const uint32_t region = (uint32_t)cfs_align_down(w.start, CFS_BLOB_REGION_BYTES);
	const uint32_t low = cfs_max(previous ? previous->end : 0, region);
	const uint32_t high =
		cfs_min(next ? next->start : UINT32_MAX, region + CFS_BLOB_REGION_BYTES);
	const uint64_t limit = cfs_min(cfs_cache_budget(cache, CFS_CHUNKS_NEIGHBOURS),
				       (uint64_t)CFS_CHUNK_BYTES_MAX);
	const uint64_t all = demand_in_region(cache, &w.blob, region, now_ns);
	const uint64_t dense = all >= (uint64_t)DENSE_OBJECTS * object_bytes ? all : 0;
	const uint32_t bytes = (uint32_t)cfs_min(GROWTH * cfs_max(before + after, dense), limit);
	const uint32_t extra = bytes - cfs_min(bytes, w.end - w.start);
	uint32_t back = w.start - cfs_min(low, w.start), forth = high - cfs_min(high, w.end);

	if (before >= after) {
		back = cfs_min(back, extra / 2);
		forth = cfs_min(forth, (extra - back) / object_bytes * object_bytes);
	} else {
		forth = cfs_min(forth, extra / 2);
		back = cfs_min(back, (extra - forth) / object_bytes * object_bytes);
	}
	w.start -= back;
	w.end += forth;
	w.pool = CFS_CHUNKS_NEIGHBOURS;
	return w;
}

static bool continues_chunk(const struct cfs_cache *cache, const struct cfs_blob_window *w)
{
	const struct cfs_chunk *previous =
		cfs_cache_at(cache, &w->blob, cfs_cache_position(cache, &w->blob, w->start) - 1);

	return previous && previous->end == w->start;
}

struct cfs_blob_window cfs_window_wanted(struct cfs_cache *cache, const struct cfs_chunk_read *read,
					 uint32_t off, uint64_t now_ns)
{
	const struct cfs_blob_window needed = cfs_window_needed(cache, read, off);
	struct cfs_blob_window rest = rest_of(cache, &read->object, off);

	if (read->object.len <= CFS_SMALL_OBJECT_BYTES)
		return with_neighbours(cache, rest, cfs_blob_stored_bytes(read->object.len),
				       now_ns);
	if (read->order == CFS_READ_RANDOM ||
	    (read->order == CFS_READ_UNKNOWN && !continues_chunk(cache, &needed)) ||
	    rest.end - rest.start > cfs_cache_budget(cache, CFS_CHUNKS_STREAM))
		return needed;
	rest.pool = CFS_CHUNKS_STREAM;
	return rest;
}
