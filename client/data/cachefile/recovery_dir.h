/* SPDX-License-Identifier: MIT */
/*
 * recovery_dir.h - keeps dirty data that cannot be written back, for the user to merge by hand.
 *
 * Each loss gets CACHEDIR/recovered/TIME-INODE-N/ with three files: `path` (relative to the mount),
 * `data` (sparse, the bytes at their file offsets) and `ranges` (one "OFFSET LENGTH" per line).
 * The client never deletes them.
 */
#ifndef CFS_CLIENT_RECOVERY_DIR_H
#define CFS_CLIENT_RECOVERY_DIR_H

#include "client/data/cachefile/cachefile.h"
#include "client/data/rangeset.h"

#define CFS_RECOVERY_NAME_MAX 80u

/**
 * cfs_recovery_save() - move ranges out of a cache file, durably. The inode's lock is held.
 * @ret_name: the new directory, relative to the cache directory
 * Return: 0, or -errno; `ranges` then lists what was saved before the error.
 */
int cfs_recovery_save(struct cfs_cachestore *s, struct cfs_cachefile *cf,
		      const struct cfs_rangeset *ranges, const char *path,
		      char ret_name[CFS_RECOVERY_NAME_MAX]);

/*
 * Adds @bytes, which belong at @range, to the directory @name, durably. If @name is empty or has been
 * removed, it becomes the name of a new directory.
 */
int cfs_recovery_add(int cachedir, uint64_t ino, struct cfs_range range, const void *bytes,
		     const char *path, char name[CFS_RECOVERY_NAME_MAX]);

/* As cfs_recovery_save(), for all of the cache file @fd, which an earlier mount left in @cachedir. It is renamed. */
int cfs_recovery_adopt(int cachedir, uint64_t ino, int fd, const char *path,
		       char ret_name[CFS_RECOVERY_NAME_MAX]);

#endif
