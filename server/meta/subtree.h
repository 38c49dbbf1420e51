/* SPDX-License-Identifier: MIT */
/* subtree.h - which inodes are below a directory, by the applied state. Errors count as "not". */
#ifndef CFS_SERVER_META_SUBTREE_H
#define CFS_SERVER_META_SUBTREE_H

#include "server/meta/meta.h"

/* Parent directories that one question examines; what needs more counts as outside. */
#define CFS_SUBTREE_STEPS_MAX 65536u

/* Valid until the state changes. */
struct cfs_subtree {
	struct cfs_meta *meta;
	const char *path;
	uint64_t top; /* 0: the path leads from `/` to no directory of this shard */
	uint64_t last_inside; /* a directory */
	uint64_t in_transit; /* 0, or a root whose path has decided an answer, but may be outdated */
};

/* @path: absolute and borrowed. Symbolic links are not followed. */
struct cfs_subtree cfs_subtree_open(struct cfs_meta *meta, const char *path);
/* Whether @ino is the top, or has a name below it. */
bool cfs_subtree_contains(struct cfs_subtree *tree, uint64_t ino);
/* Whether the removed anchored volume was inside. True also if nothing of it is left. */
bool cfs_subtree_had_volume(struct cfs_subtree *tree, uint64_t root);
/* If the path leads through the directory @ino: the rest of it, from the next name on. Or NULL. */
const char *cfs_subtree_path_from(struct cfs_subtree *tree, uint64_t ino);

/* Whether the name of @ino in @dir is a hard link that needs a CFS_LOG_LINK record. */
bool cfs_meta_link_unrecorded(struct cfs_meta *meta, uint64_t ino, uint64_t dir);
/* Whether @ino has no name, and the session keeps it open. */
bool cfs_meta_holds_orphan(struct cfs_meta *meta, uint64_t session, uint64_t ino);

#endif
