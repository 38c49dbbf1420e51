/* SPDX-License-Identifier: MIT */
/*
 * short_read.h - keeps the kernel from showing zeros beyond the end of a truncated file.
 *
 * The kernel fills the pages of a short READ with zeros, and lowers its size to hide them. It omits
 * the second step during a truncation, or if the attributes were invalidated after it sent the
 * READ. After such an event, a short reply therefore waits until the kernel has the new size.
 * Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_SHORT_READ_H
#define CFS_CLIENT_FUSE_SHORT_READ_H

#include <stddef.h>
#include <stdint.h>

#define CFS_SIZE_EVENT_SLOTS 16384u

struct cfs_client;
struct cfs_fh;
struct cfs_op;

/* Shared by the inodes with one hash: a collision costs a needless probe. Atomic. */
struct cfs_size_events {
	uint32_t count;
	uint32_t truncating;
};

uint32_t cfs_size_event_count(struct cfs_client *c, uint64_t ino);
/* Before the kernel's attributes or pages are invalidated. */
void cfs_size_invalidating(struct cfs_client *c, uint64_t ino);
/* Around a truncation that the kernel has requested. */
void cfs_size_truncate_begin(struct cfs_client *c, uint64_t ino);
void cfs_size_truncate_end(struct cfs_client *c, uint64_t ino);

/* cfs_fs_read() for the page cache. -EIO: the kernel has kept a wrong size for 5 s. */
int64_t cfs_read_pages(struct cfs_op *op, struct cfs_fh *fh, void *buf, size_t size, uint64_t off);

#endif
