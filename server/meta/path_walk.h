/* SPDX-License-Identifier: MIT */
/* path_walk.h - finds a path of an inode in bounded steps, for callers on the reactor. */
#ifndef CFS_SERVER_META_PATH_WALK_H
#define CFS_SERVER_META_PATH_WALK_H

#include "server/meta/meta.h"

#define CFS_PATH_WALK_BYTES 512u /* a longer path starts with "..." instead of its first names */
#define CFS_PATH_WALK_ENTRIES 1024u /* directory entries that one step reads */

struct cfs_path_walk {
	uint64_t ino; /* the inode whose directory entry is searched for */
	uint64_t dir, cookie; /* where the search resumes */
	size_t start; /* of the known part of the path in buf */
	char buf[CFS_PATH_WALK_BYTES];
};

void cfs_path_walk_init(struct cfs_path_walk *walk, uint64_t ino);
/*
 * Return: 0 with the path, which is borrowed from @walk; -EAGAIN: call again; -ENOENT: the inode
 * has no name, or a concurrent rename hid it; or another -errno.
 */
int cfs_path_walk_step(struct cfs_meta *m, struct cfs_path_walk *walk, const char **ret_path);

#endif
