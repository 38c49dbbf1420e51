/* SPDX-License-Identifier: MIT */
/* wire_s3.h - messages of the S3 tier. Clients need none of them to read evicted data. */
#ifndef CLAUDEFS_WIRE_S3_H
#define CLAUDEFS_WIRE_S3_H

#include <claudefs/wire.h>
#include <stdbool.h>
#include <stddef.h>

/* Flags of an OBJ_READ that one server passes on to another. The target is ignored. */
#define CFS_OBJ_READ_BLOB 16u /* read it from its blob */
#define CFS_OBJ_READ_LEADER 32u /* with BLOB: the receiver should lead, and does not pass it on */
#define CFS_OBJ_READ_HOT 64u /* with BLOB: it is being read again, and worth promoting */
/* A receiver without a bucket refuses these two with EOPNOTSUPP. */
#define CFS_OBJ_READ_SPREAD 256u /* with BLOB, to a storage node */
#define CFS_OBJ_READ_PLACED 512u /* with BLOB: a struct cfs_blob_place comes last; not passed on */

struct cfs_blob_place {
	cfs_le64 life, blob; /* life: of the object's shard */
	cfs_le32 len, offset; /* of the object */
	cfs_le32 flags, pad;
};
_Static_assert(sizeof(struct cfs_blob_place) == 32, "cfs_blob_place");
#define CFS_BLOB_PLACE_BACKGROUND 1u /* no application waits for it */

/*
 * The body of a CFS_E_GRACE reply to OBJ_READ, if the read waits for the bucket. Another target would
 * do no better, and the server ends the wait with EIO if the bucket fails. Released clients ignore it.
 */
struct cfs_obj_read_waiting {
	cfs_le32 pad;
};

static inline bool cfs_obj_read_is_waiting(uint32_t status, size_t body_len)
{
	return status == CFS_E_GRACE && body_len == sizeof(struct cfs_obj_read_waiting);
}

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
	cfs_le64 ticket, index; /* FLUSH, TAKE_OVER, EVICT: 0, and then those of a reply */
};
_Static_assert(sizeof(struct cfs_s3_req) == 32, "cfs_s3_req");
/* As `off` of TAKE_OVER: the prefix may have, or get, another data key than the cluster's blobs. */
#define CFS_S3_ABANDON_KEY 1u
/*
 * In a command's first request, `index` is for the event history: a random number, by which repeats
 * are known, with the number of paths in these bits. The first inode is that of a path.
 */
#define CFS_S3_PATHS_MASK 0xffffffull

/* Follows the number `archived_blobs` in messages. */
#define CFS_S3_TEXT_ARCHIVED                                                                  \
	"blobs in S3 are archived and cannot be read: restore them, copy them to a standard " \
	"storage class, and exempt the prefix from the lifecycle rule"

#endif
