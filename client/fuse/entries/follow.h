/* SPDX-License-Identifier: MIT */
/*
 * follow.h - moving the dentry of a directory that another client renames.
 *
 * FUSE has no rename notification. A lookup of the new name moves the dentry, with the working
 * directories and mounts below it; a lookup of the old name detaches them. So the daemon looks up
 * the new path through its own mount, while path walks through the old parent wait. This is best
 * effort, for at most a second and 8 directories at a time; coherence does not depend on it.
 */
#ifndef CFS_CLIENT_FOLLOW_H
#define CFS_CLIENT_FOLLOW_H

#include "client/cache/dcache.h"

struct cfs_client;
struct cfs_follow;

/* Returns 0 or -ENOMEM. */
int cfs_follow_create(struct cfs_follow **ret_follow);
void cfs_follow_destroy(struct cfs_follow *follow);

/*
 * Before a recall is answered: the directory at the expired entry @from may be about to move.
 * @to is a guess at its new entry, or NULL.
 */
void cfs_follow_start(struct cfs_client *c, const struct cfs_dcache_item *from,
		      const struct cfs_dcache_item *to);
/* Before a GETATTR by thread @tid: wait while a subdirectory of @ino is being followed. */
void cfs_follow_admit(struct cfs_client *c, uint64_t ino, uint32_t tid);

#endif
