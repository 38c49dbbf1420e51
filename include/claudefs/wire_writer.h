/* SPDX-License-Identifier: MIT */
/*
 * wire_writer.h - a directory's single writer (docs/internals/silence.md). Format level 5.
 *
 * A mount becomes the writer with a random token, and presents that token in each later session.
 * If another mount has replaced it by then, that session can only read.
 */
#ifndef CLAUDEFS_WIRE_WRITER_H
#define CLAUDEFS_WIRE_WRITER_H

#include <claudefs/wire.h>

#define CFS_FEAT_WRITERS (1ull << 31) /* the shard is at format level 5 */

/* May follow the name in a SESSION_OPEN, on the directory's shard. */
struct cfs_writer_claim {
	cfs_le64 dir;
	cfs_le64 token;
};
_Static_assert(sizeof(struct cfs_writer_claim) == 16, "cfs_writer_claim");

#define CFS_SESSION_DEPOSED 1u /* in cfs_session_open_rep.flags: that claim is outdated */

/* CFS_OP_WRITER. The name of the mount's node follows. EOPNOTSUPP: below format level 5. */
struct cfs_writer_req {
	struct cfs_writer_claim claim;
	cfs_le32 resumes; /* 1: it must not replace another writer */
	cfs_le32 name_len; /* <= CFS_NAME_MAX */
};
_Static_assert(sizeof(struct cfs_writer_req) == 24, "cfs_writer_req");

enum cfs_writer_verdict {
	CFS_WRITER_GRANTED,
	/* The writer has a session. If that has lapsed, it ends before the next request. */
	CFS_WRITER_BUSY,
	CFS_WRITER_REPLACED, /* only with `resumes` */
};

/* The name of the writer's node follows. */
struct cfs_writer_rep {
	cfs_le32 verdict;
	cfs_le32 name_len;
};
_Static_assert(sizeof(struct cfs_writer_rep) == 8, "cfs_writer_rep");

#endif
