/* SPDX-License-Identifier: MIT */
/* acl.h - evaluates POSIX access ACLs, as acl(5) specifies, and caches them. Thread-safe. */
#ifndef CFS_LIB_ACL_H
#define CFS_LIB_ACL_H

#include "client/lib/call.h"

#define CFS_ACL_ACCESS_NAME "system.posix_acl_access"
#define CFS_ACL_DEFAULT_NAME "system.posix_acl_default"

int cfs_acl_cache_create(struct cfs_acl_cache **ret_cache);
void cfs_acl_cache_destroy(struct cfs_acl_cache *cache);

/*
 * For a caller who does not own the inode. @want: R_OK, W_OK and X_OK. Returns 0, -EACCES, -ENODATA
 * if the inode has no access ACL, or the error of the request.
 */
int cfs_acl_check(struct cfs_lib_call *call, const struct cfs_attr *attr, unsigned want);

#endif
