/* SPDX-License-Identifier: MIT */
/*
 * order.h - stores a job's new files before it destroys old data, so that a crash cannot take both.
 *
 * A job is a login session (fs/login.h). The functions that return an errno may wait as fsync
 * does, so they are called outside of guards, and before the operation has changed anything. While
 * no closed file is dirty, they cost one load.
 */
#ifndef CFS_CLIENT_ORDER_H
#define CFS_CLIENT_ORDER_H

#include "client/fs/fs.h"

/* The caller closes a descriptor of @fh, through which it may have written. */
void cfs_order_closed(const struct cfs_op *op, const struct cfs_fh *fh);

/* Before an operation that may destroy any data. */
int cfs_order_destruction(const struct cfs_op *op);
/* Before the file's bytes from @off on are cut off or replaced. */
int cfs_order_overwrite(const struct cfs_op *op, struct cfs_data *d, uint64_t ino, uint64_t off);
/* The same for a SETATTR of the size, during which the kernel writes no page back. */
int cfs_order_truncation(const struct cfs_op *op, struct cfs_data *d, uint64_t ino, uint64_t size);
/* The same for a write, which may keep a page of the kernel locked. */
int cfs_order_write(const struct cfs_op *op, const struct cfs_inode *inode,
		    const struct cfs_io *io);
/* Before the entry @name of @dir is removed or replaced, if there is one. */
int cfs_order_removal(struct cfs_op *op, uint64_t dir, const char *name, size_t len);

#endif
