/* SPDX-License-Identifier: MIT */
/*
 * sizes.h - how each kind of reply gives the kernel the size of an open file. Thread-safe.
 *
 * A reply that changes the size makes the kernel zero the rest of the last page, without the inode
 * lock. That page may hold bytes of a READ (size_replies.h), or carry a WRITE, whose data would be
 * lost. So a cached file grows only by notification, which zeroes nothing.
 *
 * A READ of the last page also brings what another mount has appended. Recent kernels zero that part
 * when a local call extends the file, so the page is dropped before the reply.
 */
#ifndef CFS_CLIENT_FUSE_SIZES_H
#define CFS_CLIENT_FUSE_SIZES_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_attr;
struct cfs_client;
struct cfs_entry;
struct cfs_inode;
struct cfs_op;

/* Raises the kernel's size by notification, unless it has @size. May wait for page locks. */
void cfs_sizes_announce(struct cfs_client *c, struct cfs_inode *inode, uint64_t size);
/*
 * Before the reply to a fallocate or copy that leaves a gap up to @off and ends at @end, or at 0 if
 * it failed. The kernel would zero the last page from its own size on.
 */
void cfs_sizes_extended(struct cfs_client *c, struct cfs_inode *inode, uint64_t off, uint64_t end);
/* The same for a write. */
void cfs_sizes_written(struct cfs_inode *inode, uint64_t off, uint64_t end);
/*
 * For the replies that still change the size. Applying one clears S_NOSEC, so the next write asks
 * for security.capability before it fills a page. This delays that request until the zeroing is
 * over. True if the file has buffered writers.
 */
bool cfs_sizes_before_xattr(struct cfs_op *op, uint64_t ino, const char *name);

/* The following are called inside a guard, before the reply. */

/* For GETATTR. True if it has left the guard to wait: fetch the attributes once more. */
bool cfs_sizes_await_smaller(struct cfs_op *op, const struct cfs_attr *attr);
/* For GETATTR, with the final attributes. @reading: it names an open file. */
void cfs_sizes_before_attr(struct cfs_op *op, struct cfs_entry *entry, bool reading);
/* An entry cannot wait, so the kernel is made to discard a harmful size and to ask again. */
void cfs_sizes_before_entry(struct cfs_op *op, const struct cfs_attr *attr);
/*
 * For SETATTR and LINK. The kernel always takes their size, which may lack another mount's cached
 * writes, so this fetches the attributes again. Pass the result, which may be NULL, to
 * cfs_sizes_sent() after the reply.
 */
struct cfs_inode *cfs_sizes_renew(struct cfs_op *op, struct cfs_entry *entry);
void cfs_sizes_sent(const struct cfs_op *op, struct cfs_inode *inode);

#endif
