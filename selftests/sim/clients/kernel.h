/* SPDX-License-Identifier: MIT */
/*
 * kernel.h - a model of the kernel's entries, attributes and pages, for the current task's mount.
 *
 * It is the client's front end, in place of client/fuse. Cached items stay until they time out or
 * the client invalidates them, and an invalidation of pages waits for their locks.
 */
#ifndef CFS_CLIENTSIM_KERNEL_H
#define CFS_CLIENTSIM_KERNEL_H

#include "client/fs/fs.h"
#include "selftests/sim/clients/world.h"

#define PAGE_BYTES 4096u
#define FILE_PAGES 32u
#define NAME_BYTES 32u

struct page {
	bool locked, uptodate;
	bool in_write; /* a write request has a reference, so only an invalidation can drop it */
	size_t size; /* the bytes before the end of the file */
	uint8_t bytes[PAGE_BYTES];
};

struct dentry {
	struct dentry *next;
	char name[NAME_BYTES];
	uint64_t ino; /* 0: absent */
	uint64_t until_ns;
	unsigned n_expiries;
};

struct kernel_inode {
	struct kernel_inode *next;
	uint64_t ino;
	pthread_rwlock_t lock; /* i_rwsem */
	struct cfs_attr attr; /* of the latest reply; local writes change only `size` */
	uint64_t size, attr_until_ns;
	uint64_t attr_changed_ns; /* the replies to earlier requests are not cached */
	unsigned n_dropping; /* invalidations of pages in progress */
	struct page *pages[FILE_PAGES];
	struct dentry *entries;
};

extern const struct cfs_front_ops kernel_front;

/* These three create what is missing. */
struct kernel_inode *kernel_inode(uint64_t ino);
struct dentry *kernel_dentry(uint64_t dir, const char *name);
struct page *kernel_page(struct kernel_inode *inode, uint64_t off);

void kernel_lock_page(struct page *page);
void kernel_unlock_page(struct page *page);
void kernel_drop_pages(struct kernel_inode *inode, uint64_t off, uint64_t end);
void kernel_drop_attr(struct kernel_inode *inode);
/* These cache the reply to a request that was made at @asked_ns. */
void kernel_keep_attr(const struct cfs_entry *entry, uint64_t asked_ns);
void kernel_keep_entry(struct dentry *dentry, const struct cfs_entry *entry, uint64_t asked_ns);

/* For struct cfs_data_params. */
void kernel_inval_pages(void *client, uint64_t ino, int64_t off, int64_t len);
bool kernel_is_blocked(uint32_t tid);

#endif
