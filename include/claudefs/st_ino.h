/* SPDX-License-Identifier: MIT */
/*
 * st_ino.h - the inode numbers that a mount reports in st_ino and d_ino. Node IDs, file handles, the
 * library and the servers use the inode's own number.
 *
 * JavaScript holds integers exactly only below 2^53, and the numbers of shards 2 to 63 are larger.
 * So live inodes of shard S trade numbers with those of shard 1 in snapshot slot S. No other number
 * changes.
 */
#ifndef CLAUDEFS_ST_INO_H
#define CLAUDEFS_ST_INO_H

#include <claudefs/wire_shard.h>
#include <claudefs/wire_volume.h>

/* Stored in the state of a persistent mount. */
enum cfs_numbering {
	CFS_NUMBERING_OWN, /* the library; a mount with it cannot be taken over */
	CFS_NUMBERING_COMPACT,
	CFS_NUMBERING_SNAPSHOT, /* the mount shows one snapshot: as the live inodes are numbered */
};

static inline uint64_t cfs_st_ino(enum cfs_numbering numbering, uint64_t ino)
{
	const uint64_t counter = ino & ((1ull << CFS_INO_VIEW_SHIFT) - 1);
	const uint64_t shard = cfs_shard_of(ino);
	const uint64_t slot = numbering == CFS_NUMBERING_SNAPSHOT ? 0 : cfs_ino_slot(ino);

	if (numbering == CFS_NUMBERING_OWN)
		return ino;
	if (shard > 1 && !slot)
		return cfs_ino_in_slot(1ull << CFS_INO_SHARD_SHIFT | counter, shard);
	if (shard == 1 && slot > 1 && slot < CFS_SHARDS_MAX)
		return slot << CFS_INO_SHARD_SHIFT | counter;
	return cfs_ino_in_slot(ino, slot);
}

#endif
