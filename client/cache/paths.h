/* SPDX-License-Identifier: MIT */
/*
 * paths.h - the directory entry under which each inode was last seen.
 *
 * No lease covers these records: they survive recalls and session loss, and may be out of date.
 * There are two bounded LRU lists, so that a tree walk cannot evict the paths of written files.
 * Thread-safe; all locks are leaves.
 */
#ifndef CFS_CLIENT_PATHS_H
#define CFS_CLIENT_PATHS_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cfs_paths;

struct cfs_path_entry {
	uint64_t parent;
	uint32_t mode, uid, gid;
	bool has_other_names;
	char name[CFS_NAME_MAX + 1];
};

/* @max_entries bounds each of the two lists. Returns 0 or -ENOMEM. */
int cfs_paths_create(size_t max_entries, struct cfs_paths **ret_paths);
void cfs_paths_destroy(struct cfs_paths *paths);

/* Record that (@parent, @name) leads to the inode of @attr, in place of its previous entry. */
void cfs_paths_put(struct cfs_paths *paths, uint64_t parent, const char *name, size_t len,
		   const struct cfs_attr *attr);
bool cfs_paths_get(struct cfs_paths *paths, uint64_t ino, struct cfs_path_entry *ret_entry);
void cfs_paths_remove(struct cfs_paths *paths, uint64_t ino);

/* False only if @dir is known to be neither @top nor below it. Either may be 0 for "unknown". */
bool cfs_paths_may_contain(struct cfs_paths *paths, uint64_t top, uint64_t dir);
/* The same for the entry @name of @parent in place of @top. With @len 0, for all its entries. */
bool cfs_paths_may_lead_to(struct cfs_paths *paths, uint64_t parent, const char *name, size_t len,
			   uint64_t dir);

/* Move @ino and its ancestors to the front of the list of written files. */
void cfs_paths_written(struct cfs_paths *paths, uint64_t ino);

/*
 * Write the path of @ino relative to the root, such as "src/main.c". An ancestor that is unknown or
 * does not fit appears as "<inode N>". The result is always terminated, unless @size is 0.
 */
void cfs_paths_format(struct cfs_paths *paths, uint64_t ino, char *buf, size_t size);

#endif
