/* SPDX-License-Identifier: MIT */
/*
 * recall.h - reads of objects that are not on flash. Runs on the node's bulk reactor.
 *
 * Any node may be asked, because clients go to an object's targets. It passes the read on to the
 * server that the inode number and each 256 MiB of the file select (readers.h), so that one cache,
 * one read-ahead window and one history serve all replicas and fragments. That server looks the blob
 * up. It passes the read of a small file on to the server that the blob selects, which fetches
 * neighbours together. The leader reads for a server that cannot get a reliable location.
 *
 * A read that still waits for the bucket is answered before its request times out, and comes again.
 *
 * A server that cannot use the bucket, for example with an outdated key, asks the other metadata
 * servers in turn, and then prefers the one that has answered.
 */
#ifndef CFS_SERVER_S3_READ_RECALL_H
#define CFS_SERVER_S3_READ_RECALL_H

#include <claudefs/wire_shard.h>

#include "s3/bucket.h"
#include "server/meta/tier/tier.h"
#include "server/target/request.h"

struct cfs_recall;

#define CFS_LOCATE_MAX 128u

/* A question for the main reactor. The caller's memory until done(). */
struct cfs_locate {
	struct cfs_oid oid;
	bool hot;
	uint64_t bad_blob; /* it was looked for there in vain, or 0 */
	uint64_t ino, from, to; /* instead, unless `ino` is 0: the evicted objects of this range */
	/* @err: 0 with `objects`; -EREMOTE with `leader`; or as for cfs_recall_query */
	void (*done)(struct cfs_locate *locate, int err);
	struct cfs_tier_object *objects; /* the caller's: one, or CFS_LOCATE_MAX for a range */
	unsigned count;
	char leader[CFS_ADDR_BYTES];
};

static inline uint32_t cfs_locate_shard(const struct cfs_locate *locate)
{
	return cfs_shard_of(locate->ino ? locate->ino : cfs_le64_to_cpu(locate->oid.owner));
}

struct cfs_recall_params {
	struct cfs_reactor *reactor;
	struct cfs_clock *main_clock;
	struct cfs_bucket *bucket; /* NULL: this node only passes reads on */
	uint64_t cache_bytes;
	const char *address; /* of this node */
	void (*locate)(void *arg, struct cfs_locate *locate); /* on the main reactor */
	void *arg;
};

/* NULL if out of memory. */
struct cfs_recall *cfs_recall_new(const struct cfs_recall_params *p);
/* On the main reactor, when the recall's own still exists but has no jobs left. Accepts NULL. */
void cfs_recall_free(struct cfs_recall *recall);
/* Any thread. Until then a node without a bucket finds nothing, and asks nobody. */
void cfs_recall_enable(struct cfs_recall *recall);
void cfs_recall_read(struct cfs_recall *recall, struct cfs_recall_query *query);
/* On the main reactor: see cfs_read_failures_cause(). */
bool cfs_recall_failure(const struct cfs_recall *recall, char ret_why[CFS_BUCKET_WHY_MAX]);

#endif
