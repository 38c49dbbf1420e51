/* SPDX-License-Identifier: MIT */
/*
 * directory.h - one thread's knowledge of all shards, and its connections to them. It keeps working
 * from the last view while shard 0 has no leader. On that leader its table is always current.
 */
#ifndef CFS_SERVER_REPLICA_DIRECTORY_H
#define CFS_SERVER_REPLICA_DIRECTORY_H

#include "server/member/host.h"
#include "server/member/shard_view.h"
#include "server/leader/shard.h"

/* NULL if out of memory. To stop: close, poll until not busy, free; these accept NULL. */
struct cfs_directory *cfs_directory_new(struct cfs_host *host);
void cfs_directory_close(struct cfs_directory *d);
bool cfs_directory_busy(const struct cfs_directory *d);
void cfs_directory_free(struct cfs_directory *d);

/* Takes a reference. */
void cfs_directory_set(struct cfs_directory *d, struct cfs_shard_view *view);
/* Never NULL, but empty at first. Valid until the next one is set. */
struct cfs_shard_view *cfs_directory_view(const struct cfs_directory *d);
/* Whether the view is at most a few seconds old. */
bool cfs_directory_is_fresh(const struct cfs_directory *d);
/* Whether the shard does not exist, as far as this node's map or a fresh view can tell. */
bool cfs_directory_lacks(const struct cfs_directory *d, uint32_t shard);

/* The journal target of a member, and its node's address. NULL if table or map lack it. */
const struct cfs_target *cfs_directory_target(const struct cfs_directory *d, uint32_t shard,
					      uint64_t member);
const char *cfs_directory_address(const struct cfs_directory *d, uint32_t shard, uint64_t member);
/* Answers SHARD_ROUTE. @current: the table is, however old the view. */
void cfs_directory_route(const struct cfs_directory *d, struct cfs_caller *caller,
			 const struct cfs_msg *msg, bool current);

/* The caller's memory until done(). */
struct cfs_shard_call {
	uint32_t shard; /* from 1 */
	uint16_t opcode;
	const void *body;
	uint32_t body_len;
	bool is_local; /* it goes to this node's member instead of the leader */
	/* @reply: the leader's, borrowed, with any status. NULL: ask again later. */
	void (*done)(struct cfs_shard_call *call, const struct cfs_msg *reply);
	/* private */
	struct cfs_directory *directory;
	struct cfs_peer_call peer;
	uint64_t member;
};
/* Asks the member that is believed to lead. False: done() is not called; ask again later. */
bool cfs_directory_call(struct cfs_directory *d, struct cfs_shard_call *call);

/* The hooks `send`, `place` and `is_gone` of struct cfs_shard_params; @own is the asking shard. */
void cfs_directory_send(struct cfs_directory *d, uint32_t shard, const void *body, uint32_t len);
int cfs_directory_place(struct cfs_directory *d, uint32_t own, uint32_t wanted,
			struct cfs_shard_ref *ret);
bool cfs_directory_is_gone(const struct cfs_directory *d, struct cfs_shard_ref ref);

#endif
