/* SPDX-License-Identifier: MIT */
/*
 * call.h - one call of the public API, which consists of operations of client/fs.
 *
 * A call borrows its per-thread state (thread.h) from the connection, so application threads own
 * nothing and may end at any time. Functions of this directory return 0 or a negative errno.
 */
#ifndef CFS_LIB_CALL_H
#define CFS_LIB_CALL_H

#include "client/lib/connection.h"

enum { CFS_CALL_ENTRIES_MAX = 2, CFS_CALL_INODES_MAX = 4 };

/* What a call may have changed, for the invalidation upcalls at its end. */
struct cfs_lib_changed {
	unsigned n_entries, n_inodes;
	struct {
		uint64_t dir;
		const char *name;
	} entries[CFS_CALL_ENTRIES_MAX];
	uint64_t inodes[CFS_CALL_INODES_MAX];
};

struct cfs_lib_call {
	struct claudefs *fs;
	struct claudefs_caller caller;
	struct cfs_op op;
	uint64_t id; /* as a FUSE request number: even, and not 0 */
	uint64_t op_start_ns; /* not later than the start of op; 0 without a store upcall */
	struct cfs_lib_changed changed;
	bool holds; /* it has a cfs_session_hold() */
	struct cfs_list cancel_link;
	struct cfs_list locker_link; /* claudefs.inode_lockers */
	uint64_t locked[2];
	struct cfs_lib_lock_wait *lock_wait; /* lock.c */
};

/* Whether a parent of this process made @fs. Its threads and locks are then unusable. */
bool cfs_lib_is_inherited(const struct claudefs *fs);
/* Whether this thread may use @fs: 0, -ENOTCONN or -EDEADLK. */
int cfs_lib_check_context(const struct claudefs *fs);

int cfs_lib_begin(struct cfs_lib_call *call, struct claudefs *fs,
		  const struct claudefs_caller *caller);
/* The same for a call that changes the file system. May fail with -EROFS. */
int cfs_lib_begin_change(struct cfs_lib_call *call, struct claudefs *fs,
			 const struct claudefs_caller *caller);
/* From now on, an eviction would make the call fail. */
void cfs_lib_hold(struct cfs_lib_call *call);
/* The same for the changes that the call has made through @file, until they are durable. */
void cfs_lib_hold_file(struct cfs_lib_call *call, struct claudefs_file *file);
/* cfs_lib_begin() for a call that needs no credentials and cannot be cancelled. */
int cfs_lib_begin_anonymous(struct cfs_lib_call *call, struct claudefs *fs);
/* Ends the current operation and its guard, and prepares the next. Returns -@err. */
int cfs_lib_step(struct cfs_lib_call *call, int err);
void cfs_lib_end(struct cfs_lib_call *call);

/*
 * Serialises changes of one or two inodes among the calls of this connection, as the kernel's
 * inode lock does for a mount. @other may be 0. Lasts until cfs_lib_unlock() or the end of the
 * call. May fail with -EINTR or -ETIMEDOUT.
 */
int cfs_lib_lock(struct cfs_lib_call *call, uint64_t ino, uint64_t other);
void cfs_lib_unlock(struct cfs_lib_call *call);

/* Frees the idle thread states. -EBUSY: a call is in progress. */
int cfs_lib_quiesce(struct claudefs *fs);

/* Attributes for a permission check: without this client's cached writes. */
static inline int cfs_lib_attr(struct cfs_lib_call *call, uint64_t ino, struct cfs_attr *ret_attr)
{
	return ino ? -cfs_op_getattr(&call->op, ino, ret_attr) : -ESTALE;
}

static inline const struct cfs_lib_call *cfs_lib_call_of(const struct cfs_op *op)
{
	return (const struct cfs_lib_call *)op->req;
}

static inline bool cfs_lib_is_root(const struct cfs_lib_call *call)
{
	return call->caller.uid == 0;
}

/* Copies and checks a caller that the application has passed. */
int cfs_lib_import_caller(struct claudefs_caller *dst, const struct claudefs_caller *src);

#endif
