/* SPDX-License-Identifier: MIT */
/* wire_s3.h - messages of the S3 tier. Clients need none of them to read evicted data. */
#ifndef CLAUDEFS_WIRE_S3_H
#define CLAUDEFS_WIRE_S3_H

#include <claudefs/wire.h>

/* Flags of an OBJ_READ that one server passes on to another. The target is ignored. */
#define CFS_OBJ_READ_BLOB 16u /* read it from its blob */
#define CFS_OBJ_READ_LEADER 32u /* with BLOB: the receiver should lead, and does not pass it on */
#define CFS_OBJ_READ_HOT 64u /* with BLOB: it is being read again, and worth promoting */

/*
 * OBJ_HEAT, between servers. The body is up to CFS_OBJ_HEAT_MAX ids as extents have them. The reply
 * has one le64 for each: milliseconds since a client last read it from this node.
 */
#define CFS_OBJ_HEAT_MAX 512u
#define CFS_HEAT_NEVER UINT64_MAX

/*
 * S3, to the leader. The reply is JSON, or one line of text if the status is not 0. Requests only
 * start work and report on it, so a command repeats them until nothing is pending.
 */
enum cfs_s3_action {
	CFS_S3_STATUS = 1,
	CFS_S3_FLUSH,
	CFS_S3_WHERE, /* from here on: of the inodes that follow */
	CFS_S3_EVICT,
	CFS_S3_PIN,
	CFS_S3_UNPIN,
	CFS_S3_TAKE_OVER, /* without inodes: this state is the current one for the prefix */
};

#define CFS_S3_INODES_MAX 512u
struct cfs_s3_req { /* followed by le64 inode numbers */
	cfs_le32 action;
	cfs_le32 shard; /* of all inodes. A reply has `next_shard` if a higher one exists */
	cfs_le64 off; /* in the first inode: where the previous reply stopped */
	cfs_le64 ticket, index; /* FLUSH, TAKE_OVER: 0, and then those of the first reply */
};
_Static_assert(sizeof(struct cfs_s3_req) == 32, "cfs_s3_req");

/* Follows the number `archived_blobs` in messages. */
#define CFS_S3_TEXT_ARCHIVED                                                                  \
	"blobs in S3 are archived and cannot be read: restore them, copy them to a standard " \
	"storage class, and exempt the prefix from the lifecycle rule"

#endif
