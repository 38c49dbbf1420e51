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

struct cfs_client;
struct cfs_inode;
struct cfs_op;

/* Before a READ for the page cache. Waits as task_wait.h says. */
void cfs_page_writers_wait(struct cfs_op *op, struct cfs_inode *inode);
/* Before the size is raised: waits as long for the end of a write, which may have zeroed bytes. */
void cfs_page_writers_await_idle(struct cfs_client *c, struct cfs_inode *inode);
/*
 * The same, but that write's answer then waits for cfs_kcopy_writers_resumed(), which takes the
 * result. The writer keeps the kernel's inode lock, so no other write starts from the old size.
 */
uint32_t cfs_page_writers_pause(struct cfs_client *c, struct cfs_inode *inode);
/* After cfs_kcopy_write_sent(): waits for the end of a pause. False if there was none. */
bool cfs_page_writers_await_resume(const struct cfs_op *op, struct cfs_inode *inode);

#endif
