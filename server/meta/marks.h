/* SPDX-License-Identifier: MIT */
/*
 * marks.h - the inodes that each session may have dirty (docs/internals/silence.md).
 * Format level 5.
 *
 * key                 value
 * MARK session, ino   one byte, an enum cfs_mark_kind. The inode may be gone.
 * MARK session, 0     CFS_MARK_COMPLETE: the session has nothing dirty without a mark
 */
#ifndef CFS_SERVER_META_MARKS_H
#define CFS_SERVER_META_MARKS_H

#include "server/meta/meta.h"

#define CFS_LOG_MARKS 0x102fu /* body: up to CFS_MARK_CHANGES_MAX of cfs_mark_change */
#define CFS_MARK_CHANGES_MAX 4096u

enum cfs_mark_kind : uint32_t {
	CFS_MARK_NONE, /* In a change, it deletes the mark. */
	CFS_MARK_LEASE, /* an exclusive file lease, or a directory's delegation */
	CFS_MARK_RANGES,
	CFS_MARK_COMPLETE,
};

/* A change for a session that has ended is ignored. */
struct cfs_mark_change {
	cfs_le64 session;
	cfs_le64 ino;
	cfs_le32 kind;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_mark_change) == 24, "cfs_mark_change");

static inline bool cfs_mark_is_valid(uint64_t ino, uint32_t kind)
{
	return ino ? kind == CFS_MARK_LEASE || kind == CFS_MARK_RANGES : kind == CFS_MARK_COMPLETE;
}

/* Finds the session's first mark from *@ino on. Return: 0, -ENOENT at the end, or -errno. */
int cfs_meta_next_mark(struct cfs_meta *m, uint64_t session, uint64_t *ino,
		       enum cfs_mark_kind *ret_kind);
bool cfs_meta_marks_are_complete(struct cfs_meta *m, uint64_t session);

/* ---- for the state machine ---- */
struct cfs_tx;

/* Does nothing below format level 5. */
int cfs_ms_mark(struct cfs_tx *t, uint64_t session, uint64_t ino, enum cfs_mark_kind kind);
int cfs_ms_op_marks(struct cfs_tx *t, const uint8_t *body, uint32_t len);

#endif
