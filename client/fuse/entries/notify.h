/* SPDX-License-Identifier: MIT */
/*
 * notify.h - telling the kernel to forget. Only for threads that serve no FUSE request.
 *
 * Attributes take no lock in the kernel; pages wait for page locks, that is, for READs and WRITEs that are being
 * served. Directory entries go through expire.h.
 */
#ifndef CFS_CLIENT_NOTIFY_H
#define CFS_CLIENT_NOTIFY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_attr;
struct cfs_client;

/*
 * What the kernel has. An invalidation makes it throw away the answer to a GETATTR that is on its way, and go on with the
 * size that it had before; so none is sent for what it cannot have. Both are noted before the reply, by hash: now and then
 * it is told to forget something needlessly.
 */
void cfs_kernel_has_attr(struct cfs_client *c, const struct cfs_attr *attr, uint64_t until_ns);
void cfs_kernel_has_pages(struct cfs_client *c, uint64_t ino);
void cfs_kernel_has_acl(struct cfs_client *c, uint64_t ino);
/*
 * The kernel's cached ACL, or its absence, has no timeout, and survives the lookup of a new name.
 * If this is true, an entry must come with expired attributes: refreshing those drops it.
 */
bool cfs_kernel_may_have_old_acl(struct cfs_client *c, const struct cfs_attr *attr);
/* it may have anything, until then: another process told it (takeover.h) */
void cfs_kernel_has_all(struct cfs_client *c, uint64_t until_ns);

/* until when the kernel may keep attributes that stand under a directory */
uint64_t cfs_kernel_attrs_until(struct cfs_client *c, uint64_t dir);

/* log the result of a notification if it is an unexpected error */
void cfs_notify_check(const char *what, int rc);

void cfs_notify_attr(struct cfs_client *c, uint64_t ino);
/* The same even if it has none: it then discards those of the requests under way. Any thread. */
void cfs_notify_void_replies(struct cfs_client *c, uint64_t ino);
/* cfs_notify_attr() after dropping them from the client's cache. Not inside a reply section. */
void cfs_notify_uncache_attr(struct cfs_client *c, uint64_t ino);
/* Free the unused dentries of an inode; takes no directory lock. False before Linux 6.18. */
bool cfs_notify_prune(struct cfs_client *c, uint64_t ino);
/* Does the kernel have the inode? Asking invalidates its attributes. */
bool cfs_kernel_has_inode(struct cfs_client *c, uint64_t ino);
/*
 * The file has at least this size. Answers to GETATTR do not tell that for sure: the kernel throws them away when anything of the
 * inode was invalidated while it waited, and then reads with the size it had, that is, not what others have appended.
 * May wait for the lock of the page at `size`; any thread that holds up no READ or WRITE may call it.
 */
void cfs_notify_grown(struct cfs_client *c, uint64_t ino, uint64_t size);
/* [off, off+len), len 0: to the end */
void cfs_notify_pages(struct cfs_client *c, uint64_t ino, int64_t off, int64_t len);

#endif
