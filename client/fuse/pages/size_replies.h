/* SPDX-License-Identifier: MIT */
/*
 * size_replies.h - keeps the kernel from showing zeros in a file that grows on another mount.
 *
 * When a reply changes the size, its receiver zeroes the last page from there on, even if a READ
 * has brought later bytes, and then drops all pages. The zeros stay hidden if the size does not
 * rise in between. So a larger size waits for the threads that were given a smaller one.
 * Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_SIZE_REPLIES_H
#define CFS_CLIENT_FUSE_SIZE_REPLIES_H

#include <stdbool.h>
#include <stdint.h>

struct cfs_client;
struct cfs_inode;

/*
 * Before a reply gives @size to thread @tid. Does not block. If @tid is 0 and the reply changes the
 * size, cfs_kcopy_reply_given() is needed too: others then wait for 100 ms.
 */
void cfs_size_replies_add(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid,
			  uint64_t size);
/*
 * For a reply that the kernel applies even if it is outdated. Waits for the earlier replies. Later
 * ones wait until cfs_kcopy_reply_released(), which follows the reply, and until it is applied.
 */
void cfs_size_replies_reserve(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid);
/* Whether a thread other than @tid may still be applying a size below @size. Does not block. */
bool cfs_size_replies_pending(struct cfs_inode *inode, uint32_t tid, uint64_t size);
/* Waits until the replies with a size below @size are applied, as task_wait.h says. */
void cfs_size_replies_wait(struct cfs_client *c, struct cfs_inode *inode, uint64_t size);
/* The same, but the kernel discards those that it has yet to apply. */
void cfs_size_replies_void(struct cfs_client *c, struct cfs_inode *inode, uint64_t size);

/*
 * The kernel takes a notification or a reserved reply even after a truncation, and would then show
 * the zeros of a short READ. So this lowers @size to what a lease proves, and returns it.
 * @pause: as cfs_page_writers_pause().
 */
uint64_t cfs_size_replies_notify(struct cfs_client *c, struct cfs_inode *inode, uint64_t size,
				 bool pause);
/* A READ that got its lease later waits until such sizes above @end have reached the kernel. */
void cfs_size_replies_await_forced(struct cfs_client *c, struct cfs_inode *inode, uint64_t end);

#endif
