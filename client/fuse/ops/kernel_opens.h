/* SPDX-License-Identifier: MIT */
/*
 * kernel_opens.h - descriptors that the BPF program has opened (client/cache/open_table.h).
 *
 * The client knows only their number, until a request names one or the file changes. Then it *adopts*
 * them: one handle stands for all, until the last is released. A descriptor that takes a lock gets a
 * handle of its own. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_OPS_KERNEL_OPENS_H
#define CFS_CLIENT_FUSE_OPS_KERNEL_OPENS_H

#include <claudefs/bpf_opens.h>
#include <stdbool.h>

struct cfs_client;
struct cfs_fh;
struct cfs_fuse_fh;
struct cfs_inode;
struct cfs_op;
struct cfs_open;

/* Of an inode, under its lock. */
struct cfs_kernel_opens {
	struct cfs_fuse_fh *shared; /* NULL: they are not adopted */
	struct cfs_fuse_fh *lockers; /* a list */
	bool locked; /* a lock was requested since the inode was first opened */
};

static inline bool cfs_is_kernel_open(uint64_t number)
{
	return number & CFS_OPEN_HANDLE_TAG;
}

/* Before the reply to an OPEN: lets the program answer the next ones, if it can. */
void cfs_kernel_opens_offer(struct cfs_client *c, const struct cfs_open *open);
/* See `adopt` in front.h. */
void cfs_kernel_opens_adopt(struct cfs_client *c, struct cfs_inode *inode);
/* The handle for a request. NULL if the program has no descriptor of the inode. */
struct cfs_fh *cfs_kernel_open_handle(struct cfs_client *c, uint64_t ino, uint64_t number);
/*
 * Before any lock request, on the handle @fh of descriptor @number: from now on the client sees every
 * close of the file. Return: the handle that takes the lock, or NULL if there are too many.
 */
struct cfs_fh *cfs_kernel_opens_lock(struct cfs_client *c, struct cfs_fh *fh, uint64_t number);
/* Serves and answers a RELEASE. @flock_owner: as for cfs_fs_release(). */
void cfs_kernel_open_release(struct cfs_op *op, uint64_t ino, uint64_t number,
			     const uint64_t *flock_owner);

#endif
