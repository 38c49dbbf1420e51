/* SPDX-License-Identifier: MIT */
/*
 * tail_page.h - protects bytes that the kernel has cached beyond the size that it knows.
 *
 * A READ of the last page brings what another mount has appended. Recent kernels zero that part
 * when a local call extends the file, so the page is dropped before the reply. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_TAIL_PAGE_H
#define CFS_CLIENT_FUSE_TAIL_PAGE_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_inode;

/* Of an open inode, under its lock. */
struct cfs_tail_page {
	uint64_t known_size; /* at most the kernel's size */
	uint64_t off, end; /* bytes that may lie beyond it; end 0: none */
	bool shrunk; /* since the size was last raised */
};

/* Under the inode's lock: the kernel is given a size, which may be smaller than before. */
void cfs_tail_page_sized(struct cfs_tail_page *tail, uint64_t size);
/* Before the reply to a READ whose bytes stop at @end. */
void cfs_tail_page_read(struct cfs_inode *inode, uint64_t end);
/* Before the reply to a call that may leave a gap up to @off, and a size of at least @end. */
void cfs_tail_page_extended(struct cfs_inode *inode, uint64_t off, uint64_t end, bool by_write);
/* Before a notification raises the size: drops the pages whose zeros it could expose. */
void cfs_tail_page_raising(struct cfs_inode *inode, uint64_t size);

#endif
