/* SPDX-License-Identifier: MIT */
/*
 * page_writers.h - keeps a READ from overtaking a WRITE that has not arrived yet.
 *
 * write(2) shows its bytes in the page cache before it sends them. If a recall drops that page, a
 * READ would bring the previous bytes back. After a drop, a READ therefore waits until a WRITE has
 * begun, since the kernel allows one buffered write at a time, or until none of the file's recent
 * writers can be sending one. data_order.c orders the READ behind a WRITE that has begun.
 * Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_PAGE_WRITERS_H
#define CFS_CLIENT_FUSE_PAGE_WRITERS_H

#include <stdbool.h>
#include <stdint.h>

#define CFS_PAGE_WRITERS_MAX 16u

struct cfs_client;
struct cfs_inode;
struct cfs_op;

/* Of an open inode, under its lock. The counts are those of struct cfs_page_events. */
struct cfs_page_writers {
	uint32_t tids[CFS_PAGE_WRITERS_MAX]; /* the most recent first; 0 ends the list */
	uint32_t held_tid; /* the client delays its write before it fills a page */
	uint32_t answered_writes;
	uint32_t checked_drops;
	uint32_t pauses_asked, pauses_due; /* of the next answer, and of the current one */
	uint32_t pause_seq;
	uint64_t unobserved_ns; /* the last answer while no thread was known */
	bool any; /* also if its thread is unknown */
	bool timed_out; /* and no WRITE has been answered since */
};

/* Thread @tid opens the file for buffered writes. */
void cfs_page_writers_opened(struct cfs_inode *inode, uint32_t tid);
/* Before a write is answered. @tid is 0 if it bypassed the page cache. */
void cfs_page_writers_written(struct cfs_inode *inode, uint32_t tid);
/* Around a delay of @tid that may depend on a READ. */
void cfs_page_writers_hold(struct cfs_inode *inode, uint32_t tid, bool held);
/* Before a READ for the page cache. Waits as task_wait.h says. */
void cfs_page_writers_wait(struct cfs_op *op, struct cfs_inode *inode);
/* Before the size is raised: waits as long for the end of a write, which may have zeroed bytes. */
void cfs_page_writers_await_idle(struct cfs_client *c, struct cfs_inode *inode);
/*
 * The same, but that write's answer then waits for cfs_page_writers_resume(), which takes the
 * result. The writer keeps the kernel's inode lock, so no other write starts from the old size.
 */
uint32_t cfs_page_writers_pause(struct cfs_client *c, struct cfs_inode *inode);
void cfs_page_writers_resume(struct cfs_inode *inode, uint32_t ticket);
/* After cfs_page_writers_written(): waits for the end of a pause. False if there was none. */
bool cfs_page_writers_await_resume(const struct cfs_op *op, struct cfs_inode *inode);

#endif
