/* SPDX-License-Identifier: MIT */
/*
 * nfs_mark.h - marks an exported directory, so that no machine moves or removes it.
 *
 * The kernel's NFS server exports an inode, and cannot follow its path to a copy. The mark is an
 * extended attribute for each gateway and mount point. Its name has the directory's inode number, so
 * the attribute means nothing on a clone or a replica.
 */
#ifndef CFS_TOOLS_NFS_MARK_H
#define CFS_TOOLS_NFS_MARK_H

#include <limits.h>
#include <linux/limits.h>
#include <stdbool.h>

struct nfs_mark {
	char dir[PATH_MAX]; /* below the volume; empty for its root */
	char name[XATTR_NAME_MAX + 1];
	char export[PATH_MAX]; /* HOST:PATH */
};

/*
 * Adds or removes this machine's mark on the mount point @dir. The root of the file system cannot
 * move, and gets none. Returns 0 or an errno: ETIMEDOUT after a few seconds without the cluster.
 */
int nfs_mark_set(const char *dir, bool exported);

/*
 * Searches the directories of a volume, to 400 levels and without those on other shards.
 * Returns 0, ENODATA if none has a mark, or another errno.
 */
int nfs_mark_find(int root, struct nfs_mark *ret_mark);

#endif
