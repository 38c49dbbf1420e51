/* SPDX-License-Identifier: MIT */
/*
 * busy_dirs.h - the permissions of directories that this client changes beside others.
 *
 * The times and size of such a directory are outdated at once, so its attributes are not cached.
 * Its mode, owner and ACL flags stay valid under CFS_V_ACCESS. They are kept for a short time after
 * each local change; then the client asks again, and may get all attributes. Thread-safe.
 */
#ifndef CFS_CLIENT_BUSY_DIRS_H
#define CFS_CLIENT_BUSY_DIRS_H

#include "client/fs/parts.h"

struct cfs_busy_dirs;

/* Returns 0 or -ENOMEM. */
int cfs_busy_dirs_create(struct cfs_busy_dirs **ret_dirs);
void cfs_busy_dirs_destroy(struct cfs_busy_dirs *dirs);

/* @attr is valid until a note after generation @since touches it (leasecheck.h). */
void cfs_busy_dirs_put(struct cfs_client *c, const struct cfs_attr *attr, uint64_t since);

/* False if the permissions of @dir are unknown. The other fields of @ret_attr may be outdated. */
bool cfs_busy_dirs_get(struct cfs_client *c, uint64_t dir, struct cfs_attr *ret_attr);

#endif
