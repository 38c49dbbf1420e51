/* SPDX-License-Identifier: MIT */
/*
 * front.h - what the file system's operations need from the front end that calls them.
 *
 * A front end is the FUSE adapter or the public library. It may cache entries and attributes, hold
 * references that are not open files, and keep its own state with each inode and open file. Every
 * function is required, and is called outside of guards (fs.h) unless its comment says otherwise.
 */
#ifndef CFS_CLIENT_FRONT_H
#define CFS_CLIENT_FRONT_H

#include "client/cache/dcache.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_client;
struct cfs_fh;
struct cfs_inode;
struct cfs_op;
struct cfs_request; /* the front end's own handle of a call */

enum cfs_entry_action {
	CFS_ENTRY_EXPIRE, /* look the name up again before its next use */
	CFS_ENTRY_DROP,
};

/* The front end's caches. */
struct cfs_front_cache_ops {
	/* Inside a guard: it is about to get attributes that are valid until @until_ns. */
	void (*given_attr)(struct cfs_client *c, const struct cfs_attr *attr, uint64_t until_ns);
	/* Whether it may still hold attributes under the lease of @dir. */
	bool (*has_attrs)(struct cfs_client *c, uint64_t dir);
	/* Invalidates attributes. Also called inside guards, so it must not wait for a request. */
	void (*inval_attr)(struct cfs_client *c, uint64_t ino);
	/* The same after set-id bits were cleared, even if it was given no timeout. */
	void (*inval_mode)(struct cfs_client *c, uint64_t ino);
	/* Queues the invalidation of an entry, which is complete after the next flush. */
	void (*inval_entry)(struct cfs_client *c, uint64_t dir, const struct cfs_dcache_item *item,
			    enum cfs_entry_action action);
	/* Inside a guard: whether any are queued for @dir. */
	bool (*entries_queued)(struct cfs_client *c, uint64_t dir);
	void (*flush_entries)(struct cfs_client *c, uint64_t dir);
	void (*flush_all_entries)(struct cfs_client *c);
	/* The same as flush_entries() from an operation on @dir, which must not wait for it. */
	void (*block_entries)(struct cfs_client *c, uint64_t dir);
	/* Before a directory's lease is returned: waits for entries that this client never saw. */
	void (*await_unknown_entries)(const struct cfs_client *c);
	/* Another client may be about to rename the directory at @from. @to is a guess, or NULL. */
	void (*dir_moving)(struct cfs_client *c, const struct cfs_dcache_item *from,
			   const struct cfs_dcache_item *to);
};

/* References to files that are not open. A held file stays as an orphan while it is in use. */
struct cfs_front_ref_ops {
	/* Whether to hold a file whose entry @name this client removes. */
	bool (*hold_local)(struct cfs_client *c, uint64_t ino, const char *name);
	/* Whether to hold one that another client removes. */
	bool (*hold_remote)(struct cfs_client *c, uint64_t ino, bool open);
	void (*renaming)(struct cfs_client *c, const char *old_name, const char *new_name);
	bool (*in_use)(struct cfs_client *c, uint64_t ino);
	/* A lookup with cfs_op.retry found a file: keep it for the caller's open. 0 or an errno. */
	int (*pin)(struct cfs_op *op, const struct cfs_attr *attr);
	/*
	 * With the inode's lock held: the kernel opens the file no more without asking, and what it
	 * has opened by itself counts in @n_open from now on.
	 */
	void (*adopt)(struct cfs_client *c, struct cfs_inode *inode);
	/* After each heartbeat: drops expired references. */
	void (*expire)(struct cfs_client *c);
};

struct cfs_front_ops {
	struct cfs_front_cache_ops cache;
	struct cfs_front_ref_ops refs;

	/* Sizes of its structures that begin with a cfs_inode and a cfs_fh. They start as zeros. */
	size_t inode_size, fh_size;
	/* With the inode's lock held: a regular file gets its first open file, or loses any. */
	void (*first_open)(struct cfs_client *c, struct cfs_inode *inode,
			   const struct cfs_attr *attr);
	void (*closing)(struct cfs_fh *fh);
	/* A getattr through @fh is about to return @size. */
	void (*size_known)(struct cfs_client *c, struct cfs_fh *fh, uint64_t size);

	/* Whether the caller lacks CAP_FSETID, and whether it belongs to a group. */
	bool (*unprivileged)(const struct cfs_op *op);
	bool (*in_group)(const struct cfs_op *op, uint32_t gid);
	/* Whether the caller is the user @uid, or has CAP_FOWNER. */
	bool (*acts_as_owner)(const struct cfs_op *op, uint32_t uid);
	/* A request conflicts with a CFS_PID_KNFSD lock on @ino. Releases those of dead clients. */
	void (*lock_wanted)(struct cfs_client *c, uint64_t ino);
	/* From any thread: a lock request that returned CFS_LOCK_PENDING ends with this errno. */
	void (*lock_done)(struct cfs_request *req, int err);
};

#endif
