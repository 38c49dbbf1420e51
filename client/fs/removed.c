// SPDX-License-Identifier: MIT
/* removed.c - see removed.h. */
#include "client/fs/removed.h"

#include "client/cache/paths.h"
#include "client/fs/inode.h"

#include <sys/stat.h>

static bool from_open_directory(struct cfs_client *c, uint64_t ino, struct cfs_attr *attr)
{
	struct cfs_inode *i = cfs_inode_find(c, ino);
	bool found;

	if (!i)
		return false;
	pthread_mutex_lock(&i->lock);
	found = i->attr_set;
	*attr = i->attr;
	attr->nlink = 0;
	pthread_mutex_unlock(&i->lock);
	cfs_inode_put(c, i);
	return found;
}

/* Without a lease the removal was not announced. What permission checks need is still known. */
static bool from_last_lookup(struct cfs_client *c, uint64_t ino, struct cfs_attr *attr)
{
	struct cfs_path_entry entry;

	if (!cfs_paths_get(cfs_dcache_paths(c->dcache), ino, &entry) || !S_ISDIR(entry.mode))
		return false;
	*attr = (struct cfs_attr){ .ino = cfs_cpu_to_le64(ino),
				   .mode = cfs_cpu_to_le32(entry.mode),
				   .uid = cfs_cpu_to_le32(entry.uid),
				   .gid = cfs_cpu_to_le32(entry.gid) };
	return true;
}

bool cfs_removed_attr(struct cfs_client *c, uint64_t ino, struct cfs_attr *attr)
{
	return from_open_directory(c, ino, attr) || cfs_removed_find(c, ino, attr) ||
	       from_last_lookup(c, ino, attr);
}
