/* SPDX-License-Identifier: MIT */
/*
 * batch.h - many read-only requests in one round trip per shard, to fill caches ahead of use.
 *
 * They are ordinary requests, pipelined on a shared connection, so every server accepts
 * them. A batch makes one attempt and ends within CFS_BATCH_MS per shard.
 * Whoever needs a result that is
 * missing then makes the ordinary call, which retries and reports errors.
 */
#ifndef CFS_CLIENT_BATCH_H
#define CFS_CLIENT_BATCH_H

#include <claudefs/wire.h>
#include <stdbool.h>

#define CFS_BATCH_MAX 64u
#define CFS_BATCH_MS 1000u
#define CFS_BATCH_FIXED_MAX 32u

struct cfs_client;

struct cfs_batch_request {
	const void *fixed; /* begins with an inode number */
	const char *name; /* follows the fixed part, if name_len is not 0 */
	uint32_t name_len; /* at most CFS_NAME_MAX */
};

struct cfs_rpc_batch {
	enum cfs_opcode opcode;
	uint32_t fixed_len; /* at most CFS_BATCH_FIXED_MAX */
	unsigned n;
	struct cfs_batch_request requests[CFS_BATCH_MAX];
	/*
	 * Runs once for each request, and must make no call. @status is the server's, or negative
	 * if there was no reply: then the request may still be carried out.
	 */
	void (*done)(struct cfs_rpc_batch *batch, unsigned index, int status, const void *reply,
		     uint32_t reply_len);
	uint64_t break_gen; /* set before the first done(), as in struct cfs_call */
};

/* False: a reply is missing. */
bool cfs_batch_run(struct cfs_client *c, struct cfs_rpc_batch *batch);

#endif
