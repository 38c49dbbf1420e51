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

#include <limits.h>

#define CFS_MOVES_MAX 8u

struct cfs_dir_move {
	uint64_t parent; /* atomic; 0: the slot is free */
	uint64_t deadline_ns; /* atomic */
	struct cfs_client *c;
	uint64_t ino;
	char old_name[CFS_NAME_MAX + 1], guess[CFS_NAME_MAX + 1];
	char *path; /* the new one within the file system; it grows backwards in buf */
	char buf[PATH_MAX];
};

/*
 * Before a recall is answered: the directory at the expired entry @from may be about to move.
 * @to is a guess at its new entry, or NULL.
 */
void cfs_follow_start(struct cfs_client *c, const struct cfs_dcache_item *from,
		      const struct cfs_dcache_item *to);
/* Before a GETATTR by thread @tid: wait while a subdirectory of @ino is being followed. */
void cfs_follow_admit(struct cfs_client *c, uint64_t ino, uint32_t tid);

#endif
