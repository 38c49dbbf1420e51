/* SPDX-License-Identifier: MIT */
/*
 * permission.h - the checks that the kernel makes for a mount, with the same errors in the same
 * order. User 0 has every capability. A check may send a request for an ACL.
 */
#ifndef CFS_LIB_PERMISSION_H
#define CFS_LIB_PERMISSION_H

#include "client/lib/call.h"

#include <unistd.h>

static inline uint32_t cfs_perm_mode(const struct cfs_attr *attr)
{
	return cfs_le32_to_cpu(attr->mode);
}

static inline bool cfs_perm_is_immutable(const struct cfs_attr *attr)
{
	return cfs_le32_to_cpu(attr->flags) & CFS_IF_IMMUTABLE;
}

bool cfs_perm_in_group(const struct claudefs_caller *caller, uint32_t gid);
/* Both are true for root. */
bool cfs_perm_acts_as_owner(const struct cfs_lib_call *call, const struct cfs_attr *attr);
bool cfs_perm_keeps_setgid(const struct cfs_lib_call *call, uint32_t gid);

/* The next change fails with -EOWNERDEAD if the caller owns the inode now, and no longer by then. */
void cfs_perm_tie_to_owner(struct cfs_lib_call *call, const struct cfs_attr *attr, bool is_retry);

/* @want: R_OK, W_OK and X_OK. -EACCES, or -EPERM for writing an immutable inode. */
int cfs_perm_check(struct cfs_lib_call *call, const struct cfs_attr *attr, unsigned want);
/* Gets the attributes of a directory that the caller may search. */
int cfs_perm_search(struct cfs_lib_call *call, uint64_t dir, struct cfs_attr *ret_attr);
/* Whether the entry of @victim may leave @dir. */
int cfs_perm_delete(struct cfs_lib_call *call, const struct cfs_attr *dir,
		    const struct cfs_attr *victim);
int cfs_perm_link_source(struct cfs_lib_call *call, const struct cfs_attr *source);
/* @mode of a new non-directory in @dir, without a set-gid bit that the caller may not give. */
uint32_t cfs_perm_new_mode(const struct cfs_lib_call *call, const struct cfs_attr *dir,
			   uint32_t mode);

#endif
