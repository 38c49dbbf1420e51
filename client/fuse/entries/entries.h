/* SPDX-License-Identifier: MIT */
/*
 * entries.h - the timeouts of directory entries in the kernel, and how to end one early.
 *
 * Dropping a dentry detaches the mounts below it and breaks getcwd(2). Expiring it only forces a
 * LOOKUP. Where expiry is unavailable, timeouts are short enough to be waited out instead. See
 * docs/internals/kernel-caches.md, "Directory entries in the kernel". Thread-safe.
 */
#ifndef CFS_CLIENT_ENTRIES_H
#define CFS_CLIENT_ENTRIES_H

#include "base/list.h"
#include "client/fs/front.h"

#include <stdbool.h>
#include <stdint.h>

#define CFS_ENTRY_DIR_SLOTS 4096u

struct cfs_client;
struct fuse_entry_param;

struct cfs_stale_entry {
	struct cfs_list link;
	uint64_t dir, ino; /* ino is 0 if the entry is negative or unknown */
	uint64_t until_ns; /* the end of its timeout */
	enum cfs_entry_action action;
	bool is_dir;
	char name[];
};

/* Starts as zeros. */
struct cfs_entries {
	enum cfs_support { CFS_SUPPORT_UNKNOWN, CFS_SUPPORT_NO, CFS_SUPPORT_YES } expire_only;
	uint64_t long_until_ns; /* the end of the timeouts given before cfs_entries_shorten() */
	uint64_t dir_until_ns[CFS_ENTRY_DIR_SLOTS]; /* by inode hash: the end of a short timeout */
};

/* Inside a reply section, for every entry that is given to the kernel: limit its timeout. */
void cfs_entry_limit(struct cfs_client *c, struct fuse_entry_param *e);

/*
 * For when entries cannot be invalidated: give only short timeouts for the next ten minutes.
 * Returns when the short ones that were applied before @given_ns will have ended.
 */
uint64_t cfs_entries_shorten(struct cfs_client *c, uint64_t given_ns);
/* Whether the longer timeouts from before that call have ended. */
bool cfs_entries_are_short(const struct cfs_client *c);

/*
 * Invalidate and free a list of struct cfs_stale_entry, counting each in @progress (atomic).
 * Blocks on the kernel's directory locks: only the threads of expire.c call it.
 */
void cfs_entries_invalidate(struct cfs_client *c, struct cfs_list *stale, uint64_t *progress);

#endif
