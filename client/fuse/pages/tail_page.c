// SPDX-License-Identifier: MIT
/* tail_page.c - see tail_page.h. */
#include "client/fuse/pages/tail_page.h"

#include "client/data/data_coherence.h"
#include "client/fuse/adapter.h"

#include <unistd.h>

void cfs_tail_page_sized(struct cfs_tail_page *tail, uint64_t size)
{
	tail->shrunk |= size < tail->known_size;
	tail->known_size = cfs_min(tail->known_size, size);
	tail->off = cfs_min(tail->off, size);
}

void cfs_tail_page_read(struct cfs_inode *inode, uint64_t end)
{
	struct cfs_tail_page *tail = &cfs_fuse_inode(inode)->tail;

	CFS_LOCKED(&inode->lock);
	/* The kernel asks for no page beyond its size. */
	if (end > tail->known_size && end > tail->end) {
		tail->off = cfs_align_down(end - 1, (uint64_t)getpagesize());
		tail->end = end;
	}
}

void cfs_tail_page_extended(struct cfs_inode *inode, uint64_t off, uint64_t end, bool by_write)
{
	struct cfs_tail_page *tail = &cfs_fuse_inode(inode)->tail;
	uint64_t from, to;

	cfs_cuts_raise(inode, end);
	pthread_mutex_lock(&inode->lock);
	from = cfs_max(tail->off, tail->known_size);
	to = cfs_min(tail->end, off);
	tail->known_size = cfs_max(tail->known_size, end);
	pthread_mutex_unlock(&inode->lock);
	if (from < to)
		cfs_data_drop_pages(inode->data, from, to, by_write);
}

void cfs_tail_page_raising(struct cfs_inode *inode, uint64_t size)
{
	struct cfs_fuse_inode *fuse = cfs_fuse_inode(inode);
	const bool shared = cfs_size_replies_needed(inode);
	uint64_t from, to;

	cfs_data_await_drops(inode->data);
	pthread_mutex_lock(&inode->lock);
	from = cfs_max(fuse->tail.known_size, fuse->kernel_size);
	/* A write zeroes the page before its request arrives. */
	to = fuse->writers.any ? cfs_min(fuse->tail.end, size) : 0;
	if (fuse->tail.shrunk || (shared && fuse->writers.any))
		to = size;
	pthread_mutex_unlock(&inode->lock);
	if (from < to)
		cfs_data_drop_pages(inode->data, from, to, false);
}
