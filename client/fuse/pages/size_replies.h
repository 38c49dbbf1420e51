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

#define CFS_SIZE_REPLIES_MAX 16u

struct cfs_client;
struct cfs_inode;

/* Of an open inode, under its lock. */
struct cfs_size_replies {
	struct cfs_size_reply {
		uint64_t size; /* UINT64_MAX: a notification, which tid is sending */
		uint64_t forced_size; /* 0: the kernel discards it if it is outdated */
		uint64_t sent_ns; /* decides if tid is 0: a thread that cannot be observed */
		uint32_t tid, serial;
		bool reserved; /* the reply is not sent yet */
	} sent[CFS_SIZE_REPLIES_MAX]; /* the oldest first */
	uint32_t count, serial;
	uint32_t raising; /* calls of cfs_size_replies_raise() */
	uint64_t raising_to; /* their largest size */
};

/* Before a reply gives @size to thread @tid. Does not block. */
void cfs_size_replies_add(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid,
			  uint64_t size);
/* Also needed if @tid is 0 and the reply changes the size: others then wait for 100 ms. */
void cfs_size_replies_add_unobserved(struct cfs_inode *inode, uint64_t size);
/*
 * For a reply that the kernel applies even if it is outdated. Waits for the earlier replies. Later
 * ones wait until cfs_size_replies_release(), which follows the reply, and until it is applied.
 */
void cfs_size_replies_reserve(struct cfs_client *c, struct cfs_inode *inode, uint32_t tid);
void cfs_size_replies_release(struct cfs_inode *inode, uint32_t tid);
/* Whether the kernel caches the file, and another mount may change its size. */
bool cfs_size_replies_needed(struct cfs_inode *inode);
/* Whether a thread other than @tid may still be applying a size below @size. Does not block. */
bool cfs_size_replies_pending(struct cfs_inode *inode, uint32_t tid, uint64_t size);
/* Waits until the replies with a size below @size are applied, as task_wait.h says. */
void cfs_size_replies_wait(struct cfs_client *c, struct cfs_inode *inode, uint64_t size);
/* The same, followed by cfs_size_replies_notify(). */
uint64_t cfs_size_replies_raise(struct cfs_client *c, struct cfs_inode *inode, uint64_t size);

/*
 * The kernel takes a notification or a reserved reply even after a truncation, and would then show
 * the zeros of a short READ. Both functions lower @size to what a lease proves, and return it.
 */
uint64_t cfs_size_replies_notify(struct cfs_client *c, struct cfs_inode *inode, uint64_t size);
uint64_t cfs_size_replies_force(struct cfs_inode *inode, uint64_t size);
/* A READ that got its lease later waits until such sizes above @end have reached the kernel. */
void cfs_size_replies_await_forced(struct cfs_client *c, struct cfs_inode *inode, uint64_t end);

#endif
