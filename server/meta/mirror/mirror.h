/* SPDX-License-Identifier: MIT */
/*
 * mirror.h - the keys of mirrors, and what the leader asks about them. docs/internals/mirror.md has
 * the design. Values are little-endian 64-bit words, since state version 10 (keys.h).
 *
 * type           key       value
 * MIRRORS        -         cfs_mirrors_state; absent: zeros
 * MIRROR         root      cfs_mirror, its last error
 * MIRROR_CONFIG  root      the bytes of its configuration
 * ORIGIN         inode     cfs_origin. Snapshots preserve it, and it lasts as long as the inode
 * RECEIVED       end, id   the inode with that origin
 * DISCARDED      directory nothing, for good: its files live on under other numbers
 */
#ifndef CFS_SERVER_META_MIRROR_MIRROR_H
#define CFS_SERVER_META_MIRROR_MIRROR_H

#include "server/meta/meta.h"

#include <claudefs/wire_mirror.h>

/* These spare other shards all lookups. */
struct cfs_mirrors_state {
	uint64_t ends;
	uint64_t read_only, working; /* those that are not primary; that are not idle */
	uint64_t has_origins;
};

struct cfs_origin {
	uint64_t end; /* `self` of the one that received the inode; other ends ignore the record */
	uint64_t id;
};

/* The first end at or after *root. Its `agent` is 0 if that session has ended. */
bool cfs_meta_next_mirror(struct cfs_meta *m, uint64_t *root, struct cfs_mirror *ret,
			  char error[CFS_MIRROR_ERROR_MAX + 1]);

/* Also of an inode that a replica still shows. 0 if there is none. */
uint64_t cfs_meta_volume_of(struct cfs_meta *m, uint64_t ino);
bool cfs_meta_is_read_only(struct cfs_meta *m, uint64_t ino);

/**
 * cfs_meta_outdated() - what clients must forget before a replica shows its live tree again.
 * @ino: where to go on; 0 at first, and UINT64_MAX at the end
 * Return: how many of @ret it has filled, perhaps none, or -errno.
 */
int cfs_meta_outdated(struct cfs_meta *m, uint64_t root, uint64_t *ino, struct cfs_fp_break *ret,
		      unsigned max);

#endif
