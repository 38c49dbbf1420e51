/* SPDX-License-Identifier: MIT */
/*
 * backup_file.h - metadata backups. A file has a struct backup_head, the state's LMDB file, and the
 * XXH3-128 of both, big-endian. Functions return exit codes, after a message.
 */
#ifndef CFS_TOOLS_BACKUP_FILE_H
#define CFS_TOOLS_BACKUP_FILE_H

#include "server/meta/meta.h"

#include <claudefs/wire_map.h>

#define BACKUP_MAGIC "CFSMETA\n"
#define BACKUP_VERSION 1u
#define BACKUP_VERSION_SHARD 2u /* of an added shard */

struct backup_head {
	char magic[8];
	cfs_le32 version, shard;
	uint8_t cluster[16];
	struct cfs_mark_rec mark; /* of the image */
	cfs_le64 bytes; /* of the image */
};
_Static_assert(sizeof(struct backup_head) == 64, "backup_head");

/* An image that is read once, in order. */
struct backup_source {
	const char *verb;
	struct backup_head head; /* magic and version need not be set */
	/* Fills @buf with all @len bytes, which is CFS_BODY_MAX except at the end. */
	int (*read)(struct backup_source *source, uint64_t offset, uint8_t *buf, uint32_t len);
};

/* Replaces @path atomically, and only if it is absent, empty or a backup. */
int backup_save(struct backup_source *source, const char *path);
/* The same for an open state. */
int backup_save_state(const char *verb, struct cfs_meta *meta, const uint8_t cluster[16],
		      uint32_t shard, const char *path);
/* Opens the image as a state in the empty directory @dir. */
int backup_unpack(struct backup_source *source, const char *dir, struct cfs_meta **ret_meta);
/* The shard that the file claims to have; 0 if it cannot be read. No message. */
uint32_t backup_peek_shard(const char *path);
/* Like backup_unpack(), for a file, which is verified. */
int backup_load(const char *verb, const char *path, const char *dir, struct backup_head *ret_head,
		struct cfs_meta **ret_meta);

#endif
