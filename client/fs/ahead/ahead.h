/* SPDX-License-Identifier: MIT */
/*
 * ahead.h - fills the caches for files that are about to be read (docs/internals/client-data.md).
 * Nothing here checks permissions or reports errors: the operations that follow do.
 */
#ifndef CFS_CLIENT_AHEAD_H
#define CFS_CLIENT_AHEAD_H

#include <claudefs/types.h>

struct cfs_client;

/*
 * Looks up at most CFS_BATCH_MAX paths from @dir, with one batch for each level that is not cached.
 * It stops at "..", at symbolic links and after 16 batches. A path may be NULL. An absolute one
 * starts at @root.
 */
void cfs_ahead_paths(struct cfs_client *c, uint64_t root, uint64_t dir, const char *const *paths,
		     unsigned n);

#endif
