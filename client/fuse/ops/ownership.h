/* SPDX-License-Identifier: MIT */
/*
 * ownership.h - refuses the former owner of an inode what only an owner may do.
 *
 * The kernel tests ownership against the owner that it has cached, even if the attributes are
 * invalid. So while that may be outdated (told_owners.h), the daemon checks the caller itself.
 * Thread-safe, outside of guards. The functions return 0 or an errno.
 */
#ifndef CFS_CLIENT_FUSE_OWNERSHIP_H
#define CFS_CLIENT_FUSE_OWNERSHIP_H

#include <stdint.h>

struct cfs_op;

enum cfs_owner_right {
	CFS_RIGHT_NONE,
	CFS_RIGHT_TOUCH, /* as the next, but write permission is enough too */
	CFS_RIGHT_FOWNER, /* of the owner, and of CAP_FOWNER */
	CFS_RIGHT_CHOWN, /* of the owner, and of CAP_CHOWN */
};

/*
 * EPERM if the caller lacks @right, or ESTALE if the kernel must decide again. Otherwise the change
 * that follows may be tied to the present owner: repeat both while cfs_op_owner_changed().
 */
int cfs_ownership_check(struct cfs_op *op, uint64_t ino, enum cfs_owner_right right);

/* The same before an entry is removed, renamed or replaced, in case its directory is sticky. */
int cfs_ownership_check_entry(struct cfs_op *op, uint64_t dir, const char *name);

#endif
