/* SPDX-License-Identifier: MIT */
/*
 * write_repair.h - restores the bytes of a buffered WRITE that the kernel has zeroed (sizes.h).
 *
 * No wait excludes every write while a reply changes the size. So the client remembers such sizes,
 * the *cuts*, and compares the zeros that follow one with the caller's buffer. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_WRITE_REPAIR_H
#define CFS_CLIENT_FUSE_WRITE_REPAIR_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_inode;
struct cfs_io;
struct cfs_op;

/* Before a write fills a page: waits until the sizes that were sent have been applied. */
void cfs_cuts_await(const struct cfs_op *op, struct cfs_inode *inode);
/* Whether a reply with @size may zero bytes of a writer whose buffer cannot be read. */
bool cfs_cuts_need_settling(struct cfs_inode *inode, uint64_t size);
/* Outside a guard: applies the newest size, and waits for the writes that it may have damaged. */
void cfs_cuts_settle(const struct cfs_op *op, struct cfs_inode *inode);

/*
 * Before a buffered write is stored. Returns 0 or -errno. -EINTR: its bytes may have been zeroed,
 * and the caller's buffer cannot be read.
 */
int cfs_write_repair(struct cfs_op *op, struct cfs_inode *inode, const struct cfs_io *io);

#endif
