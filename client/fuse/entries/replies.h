/* SPDX-License-Identifier: MIT */
/*
 * replies.h - the replies with a timeout that the kernel may not have applied yet.
 *
 * The kernel applies a reply when its caller next runs, and only then starts the timeout. That
 * would undo an invalidation sent in between. So each such reply stays on record until its thread
 * is seen to have run, and a reply that cannot be recorded gets no timeout. Thread-safe.
 */
#ifndef CFS_CLIENT_REPLIES_H
#define CFS_CLIENT_REPLIES_H

#include "client/fuse/caller/task_wait.h"

#include <sys/uio.h>

/* Allowed for a reply of a previous daemon, and for a size that is given to an unknown thread. */
#define CFS_UNSEEN_REPLY_NS 100000000ull

struct cfs_replies;
struct fuse_in_header;

/* Returns 0 or -ENOMEM. */
int cfs_replies_create(struct cfs_replies **ret_replies);
void cfs_replies_destroy(struct cfs_replies *replies);

/* Before a reply is sent; may clear the timeouts in its @body. Returns a ticket for the next call. */
uint64_t cfs_reply_record(struct cfs_client *c, const struct fuse_in_header *request,
			  const struct iovec *body);
void cfs_reply_sent(struct cfs_client *c, uint64_t ticket);

/* A search for the replies that were recorded before a reply barrier. */
struct cfs_reply_search {
	uint64_t dir; /* of an entry; 0 for attributes */
	uint64_t ino; /* under any name; 0: the negative entries of @dir */
	bool forced; /* the kernel applies the reply that was found even after an invalidation */
	unsigned next;
	uint64_t state;
	struct cfs_task_watch watch;
};

/* Advances to the next such reply. False if there is none. */
bool cfs_replies_find(struct cfs_client *c, struct cfs_reply_search *search);
/* Pauses briefly and returns true, unless the reply that was found has been applied. */
bool cfs_reply_pause(struct cfs_client *c, struct cfs_reply_search *search);

/*
 * Frees the records of applied replies, and advances cfs_dcache_kernel_ns(). One thread calls it
 * every CFS_REPLIES_CHECK_MS. Returns until when timeouts that started late may run, or 0.
 */
#define CFS_REPLIES_CHECK_MS 250
uint64_t cfs_replies_check(struct cfs_client *c);

#endif
