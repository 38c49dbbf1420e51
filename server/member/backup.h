/* SPDX-License-Identifier: MIT */
/*
 * backup.h - serves a replica's state to `claudefs meta`. One backup runs at a time. Its image keeps
 * LMDB from reusing pages, so it ends after 15 s without a request.
 */
#ifndef CFS_SERVER_REPLICA_BACKUP_H
#define CFS_SERVER_REPLICA_BACKUP_H

#include "crypt/image.h"
#include "server/member/replica.h"

#include <claudefs/wire_recover.h>

struct cfs_backup {
	struct cfs_meta_image *image; /* NULL: none is running */
	struct cfs_clock *clock;
	uint32_t token;
	uint64_t index; /* of the image, if its objects are retained; else 0 */
	bool sent; /* its last byte has been read */
	struct cfs_timer idle;
	struct cfs_image_cipher cipher;
	struct cfs_backup_piece *piece; /* that a helper thread is encrypting, or NULL */
};

/* Answers BACKUP_READ or, on a confirmed leader, BACKUP_OPEN. Their addr[0] is the shard. */
void cfs_backup_serve(struct cfs_backup *b, const struct cfs_replica *replica,
		      struct cfs_caller *caller, const struct cfs_msg *msg);
/* Before the state is closed. */
void cfs_backup_end(struct cfs_backup *b);

#endif
