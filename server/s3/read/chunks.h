/* SPDX-License-Identifier: MIT */
/*
 * chunks.h - reads ranges of objects from their blobs, with ranged GETs and a cache. One reactor.
 *
 * A GET fetches only what no other chunk has. It includes bytes that nobody has asked for yet only
 * within the cache's budget for them. When the cache is full of GETs, reads wait in a queue.
 */
#ifndef CFS_SERVER_S3_READ_CHUNKS_H
#define CFS_SERVER_S3_READ_CHUNKS_H

#include "s3/bucket.h"
#include "server/s3/blob.h"
#include "server/s3/read/cache.h"
#include "server/target/request.h"

/* Neighbours are fetched together within each aligned part of a blob of this size. */
#define CFS_BLOB_REGION_BYTES (16u << 20)

struct cfs_chunks;

/* NULL if out of memory. */
struct cfs_chunks *cfs_chunks_new(struct cfs_reactor *reactor, struct cfs_bucket *bucket,
				  uint64_t max_bytes);
/* When the reactor has no jobs left. Accepts NULL. */
void cfs_chunks_free(struct cfs_chunks *chunks);

/* Whether the last GET has failed, within the last 10 s, for another reason than a missing blob. */
bool cfs_chunks_failing(const struct cfs_chunks *chunks);
/* Any thread: see cfs_read_failures_cause(). */
bool cfs_chunks_failure(struct cfs_chunks *chunks, uint64_t at_ns,
			char ret_why[CFS_BUCKET_WHY_MAX]);

enum cfs_read_order {
	CFS_READ_RANDOM,
	CFS_READ_UNKNOWN, /* sequential if it continues a chunk */
	CFS_READ_SEQUENTIAL, /* the rest of the object will be read too */
};

/* The caller's memory until done(), which may be called before cfs_chunks_read() returns. */
struct cfs_chunk_read {
	struct cfs_tier_object object;
	uint32_t off, len;
	enum cfs_read_order order;
	bool background; /* for promotion: no application waits */
	uint8_t *to;
	/*
	 * @err: 0; -EBADMSG: the blob is missing or corrupt; -EAGAIN: the store has refused at once;
	 * -ETIMEDOUT: a GET has used up its retries; -EIO after 30 s of either
	 */
	void (*done)(struct cfs_chunk_read *read, int err);
	/* private */
	struct cfs_list link;
	uint32_t copied;
};
void cfs_chunks_read(struct cfs_chunks *chunks, struct cfs_chunk_read *read);
/* done() will not be called. The read's GET goes on, and its chunk is held for the next attempt. */
void cfs_chunks_cancel(struct cfs_chunk_read *read);

/* Starts to fetch whole objects for a sequential reader, as far as the budget allows. */
void cfs_chunks_prefetch(struct cfs_chunks *chunks, const struct cfs_tier_object *objects,
			 unsigned count);

#endif
