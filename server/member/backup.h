/* SPDX-License-Identifier: MIT */
/*
 * backup.h - serves a replica's state to `claudefs meta`. One backup runs at a time. Its image keeps
 * LMDB from reusing pages, so it ends after 15 s without a request. The image is verified after its
 * last piece has been read. A backup is committed by its log index, so that needs no open image.
 */
#ifndef CFS_SERVER_REPLICA_BACKUP_H
#define CFS_SERVER_REPLICA_BACKUP_H

#include "crypt/image.h"
#include "crypt/key_reading.h"
#include "server/member/replica.h"

#include <claudefs/wire_recover.h>

struct cfs_backup {
	struct cfs_meta_image *image; /* NULL: none is running */
	struct cfs_clock *clock;
	uint32_t token;
	bool sent; /* its last byte has been read */
	int verdict; /* -EAGAIN until the verification has ended; then 0 or -errno */
	struct cfs_backup_check *check; /* the verification that is under way, or NULL */
	const struct cfs_replica *replica;
	struct cfs_timer idle;
	struct cfs_key_poll key; /* before the image is opened */
	struct cfs_image_cipher cipher;
	struct cfs_backup_piece *piece; /* that a helper thread is encrypting, or NULL */
};

/* Answers BACKUP_READ or, on a confirmed leader, BACKUP_OPEN and _COMMIT. addr[0] is the shard. */
void cfs_backup_serve(struct cfs_backup *b, const struct cfs_replica *replica,
		      struct cfs_caller *caller, const struct cfs_msg *msg);
/* Before the state is closed. */
void cfs_backup_end(struct cfs_backup *b);

#endif
