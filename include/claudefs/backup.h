/* SPDX-License-Identifier: MIT */
/*
 * backup.h - the format of a metadata backup: a struct cfs_backup_head, the state's LMDB file, and
 * the XXH3-128 of both, big-endian. With a key file, an encrypted image (user/crypt/image.h), which
 * has a magic number and a version of its own, takes the place of the LMDB file.
 */
#ifndef CLAUDEFS_BACKUP_H
#define CLAUDEFS_BACKUP_H

#include <claudefs/wire_map.h>

#define CFS_BACKUP_MAGIC "CFSMETA\n"
#define CFS_BACKUP_VERSION 1u
#define CFS_BACKUP_VERSION_SHARD 2u /* of an added shard */

struct cfs_backup_head {
	char magic[8];
	cfs_le32 version, shard;
	uint8_t cluster[16];
	struct cfs_mark_rec mark; /* of the image */
	cfs_le64 bytes; /* of the image */
};
_Static_assert(sizeof(struct cfs_backup_head) == 64, "cfs_backup_head");

#endif
