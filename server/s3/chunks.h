/* SPDX-License-Identifier: MIT */
/*
 * chunks.h - ranged GETs of objects, and a cache of what they brought. One reactor.
 *
 * A chunk is whole blocks of one object, as its blob has them. A large chunk is dropped once all of
 * it has been read, so a scan leaves nothing behind. The others go in LRU order.
 */
#ifndef CFS_SERVER_S3_CHUNKS_H
#define CFS_SERVER_S3_CHUNKS_H

#include "s3/bucket.h"
#include "server/s3/blob.h"
#include "server/target/request.h"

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

/* Where an object is, if it has a chunk. */
bool cfs_chunks_locate(const struct cfs_chunks *chunks, const struct cfs_oid *oid,
		       struct cfs_tier_object *ret);

/* The caller's memory until done(), which may be called before cfs_chunks_read() returns. */
struct cfs_chunk_read {
	struct cfs_tier_object object;
	uint32_t off, len;
	bool whole; /* the rest of the object will be read too */
	uint8_t *to;
	/* @err: 0; -EBADMSG: the blob is missing or corrupt; -EAGAIN; -EIO after 30 s of failures */
	void (*done)(struct cfs_chunk_read *read, int err);
	struct cfs_list link; /* private */
};
void cfs_chunks_read(struct cfs_chunks *chunks, struct cfs_chunk_read *read);

/* Starts to fetch a whole object, unless that would displace others that were fetched ahead. */
void cfs_chunks_prefetch(struct cfs_chunks *chunks, const struct cfs_tier_object *object);

#endif
