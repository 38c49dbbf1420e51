/* SPDX-License-Identifier: MIT */
/*
 * size_probe.h - reads and refreshes the size that the kernel has cached for an open file, and
 * waits for the writes that a refresh may have damaged.
 *
 * No FUSE notification lowers that size, so the daemon calls statx(2) on its own mount.
 */
#ifndef CFS_CLIENT_FUSE_SIZE_PROBE_H
#define CFS_CLIENT_FUSE_SIZE_PROBE_H

#include "client/fuse/caller/own_call.h"

#include <stdbool.h>

struct cfs_inode;
struct cfs_op;

/*
 * CFS_OWN_DONE: the kernel's size is now at most @size. CFS_OWN_NOT_DONE: the file has grown, or the
 * kernel has ignored the refresh. Thread-safe.
 */
enum cfs_own_result cfs_size_probe(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size);
/* Refreshes nothing. CFS_OWN_NOT_DONE: the kernel's size is above @size. */
enum cfs_own_result cfs_size_peek(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size);
/* Whether it is at most @size once the refreshes in progress have ended, and then the write(2). */
bool cfs_size_is_settled(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size);

#endif
