/* SPDX-License-Identifier: MIT */
/*
 * told_owners.h - the owner that the kernel was last given for each inode that it caches.
 *
 * A record lasts until the kernel forgets its inode. An inode has none if only the BPF program or a
 * previous daemon has told the kernel of it, or if the table is full. Thread-safe.
 */
#ifndef CFS_CLIENT_FUSE_TOLD_OWNERS_H
#define CFS_CLIENT_FUSE_TOLD_OWNERS_H

#include <stdint.h>

/* 56 bytes each, beside the kernel's 1 KiB. As many again are kept for inodes that are made here. */
#define CFS_TOLD_OWNERS_MAX (1u << 20)

struct cfs_attr;
struct cfs_op;
struct cfs_told_owners;

enum cfs_owner_history {
	CFS_OWNER_UNTOLD, /* there is no record */
	CFS_OWNER_UNCERTAIN, /* the kernel may have had another owner before */
	CFS_OWNER_CHANGED, /* it has had one, and a request in progress may rest on that */
	CFS_OWNER_CERTAIN,
};

struct cfs_told_owner {
	uint32_t uid;
	enum cfs_owner_history history;
};

/* Returns 0 or -ENOMEM. */
int cfs_told_owners_create(struct cfs_told_owners **ret_owners);
void cfs_told_owners_destroy(struct cfs_told_owners *owners);

/* Before the reply to @op, which contains @attr. */
void cfs_told_owners_note(const struct cfs_op *op, const struct cfs_attr *attr);
/* For FORGET. */
void cfs_told_owners_forget(struct cfs_told_owners *owners, uint64_t ino, uint64_t lookups);

struct cfs_told_owner cfs_told_owners_get(struct cfs_told_owners *owners, uint64_t ino);
/* The kernel will check the next request against @uid, if that is the recorded owner. */
void cfs_told_owners_confirm(struct cfs_told_owners *owners, uint64_t ino, uint32_t uid);

#endif
