/* SPDX-License-Identifier: MIT */
/* kept.h - the data that only the trash or a snapshot keeps: its extents, and names for it. */
#ifndef CFS_SERVER_META_VOLUME_KEPT_H
#define CFS_SERVER_META_VOLUME_KEPT_H

#include "server/meta/meta.h"

/* Zeros are the start. */
struct cfs_kept_cursor {
	enum { CFS_KEPT_TRASH, CFS_KEPT_SNAPSHOTS } keeper;
	uint64_t group, id; /* a volume and a trash entry, or an epoch and an extent map */
	uint64_t off;
};

/**
 * cfs_meta_next_kept() - examine one record, and advance the cursor.
 * @ret_ino: the file in the trash or in a snapshot; the snapshot's root if the file has no known
 *	path there; or 0 if the snapshot is being deleted
 * Return: 1 with a written extent, 0 without one, -ENOENT at the end, or another -errno.
 */
int cfs_meta_next_kept(struct cfs_meta *m, struct cfs_kept_cursor *cursor, uint64_t *ret_ino,
		       struct cfs_extent *ret_extent);

/* Whether a snapshot has the file's extent that starts at @off. An error counts as "no". */
bool cfs_meta_extent_in_snapshot(struct cfs_meta *m, uint64_t ino, uint64_t off);

/* Whether the inode is in a snapshot or in the trash. */
bool cfs_meta_is_kept(struct cfs_meta *m, uint64_t ino);
/**
 * cfs_meta_kept_path() - "/DIR/.snap/NAME/PATH" or "/PATH (in the trash)" for such an inode.
 * @cursor: 0 in the first call
 * A path that exceeds @size, which is at least 4, starts with "..." instead of its first bytes.
 * Return: 0; -EAGAIN: call again; -ENOENT: it has no name; or another -errno.
 */
int cfs_meta_kept_path(struct cfs_meta *m, uint64_t ino, uint64_t *cursor, char *path, size_t size);
/*
 * What a report of damage appends to that path, or "". A mirror's snapshot has the paths of the
 * live tree, where the file may be intact.
 */
const char *cfs_meta_kept_note(struct cfs_meta *m, uint64_t ino);
/* As cfs_meta_kept_path() for a directory of the live tree, in one step. */
int cfs_meta_dir_path(struct cfs_meta *m, uint64_t dir, char *path, size_t size);

/* Calls @cb for each extent that a snapshot has saved, until it returns nonzero. */
int cfs_ms_walk_saved(struct cfs_meta *m,
		      int (*cb)(void *arg, uint64_t ino, const struct cfs_extent *e), void *arg);

#endif
