/* SPDX-License-Identifier: MIT */
/*
 * replies.h - LOOKUP replies that the kernel may not have applied yet.
 *
 * fuse_dentry_revalidate() holds no directory lock, and stores the timeout of a reply only when the
 * caller runs again. That would undo an expiry sent in between, so an expiry first waits for the
 * callers that were just given the entry. Thread-safe; the table has a fixed size.
 */
#ifndef CFS_CLIENT_REPLIES_H
#define CFS_CLIENT_REPLIES_H

#include <stdint.h>

#define CFS_REPLIES_MAX 256u
/* Allowed for a reply to be applied when its caller cannot be observed. */
#define CFS_REPLY_APPLY_NS 100000000ull

struct cfs_replies;

struct cfs_reply {
	uint64_t ino, sent_ns;
	uint32_t tid;
};

struct cfs_replies_snapshot {
	uint64_t taken_ns;
	unsigned n;
	struct cfs_reply replies[CFS_REPLIES_MAX];
};

/* Returns 0 or -ENOMEM. */
int cfs_replies_create(struct cfs_replies **ret_replies);
void cfs_replies_destroy(struct cfs_replies *replies);

/* Inside a reply section: thread @tid is about to be given an entry for @ino. */
void cfs_replies_add(struct cfs_replies *replies, uint32_t tid, uint64_t ino);
/* After a reply barrier: collect the recent replies. */
void cfs_replies_snapshot(struct cfs_replies *replies, struct cfs_replies_snapshot *ret_snapshot);
/* Wait until those for @ino have been applied, but no longer than a second after the snapshot. */
void cfs_replies_wait(struct cfs_replies *replies, const struct cfs_replies_snapshot *snapshot,
		      uint64_t ino);

#endif
