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
/* Refreshes nothing. False also if the file cannot be reached. */
bool cfs_size_is_at_most(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size);
/* The same, once the refreshes in progress have ended, and after them the write(2) in progress. */
bool cfs_size_is_settled(const struct cfs_op *op, struct cfs_inode *inode, uint64_t size);

#endif
