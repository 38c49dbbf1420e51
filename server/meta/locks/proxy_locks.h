/* SPDX-License-Identifier: MIT */
/*
 * proxy_locks.h - how a gateway's locks reach its successor (docs/internals/silence.md).
 * Format level 5.
 *
 * A session that ends leaves its proxy locks to a keeper: a new session with the same name and
 * nonce, and without a client. SESSION_CLOSE does so, and a CFS_LOG_FENCE with a cfs_fence_terms.
 * Their reply is the keeper's le64 ID, or empty.
 *
 * key               value
 * LOCK_LOSS class   nothing: a proxy lock with a tag of that class was taken away
 */
#ifndef CFS_SERVER_META_LOCKS_PROXY_LOCKS_H
#define CFS_SERVER_META_LOCKS_PROXY_LOCKS_H

#include "server/meta/meta.h"

#include <claudefs/wire_proxy.h>

#define CFS_PROXY_LOSS_CLASSES 65536u /* bounds the LOCK_LOSS keys, which are never deleted */

struct cfs_fence_terms {
	cfs_le32 keeps_locks; /* 1 */
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_fence_terms) == 8, "cfs_fence_terms");

/* ---- for the state machine ---- */
struct cfs_tx;

/* op_session.c: closes the record's session, and makes a keeper if it has proxy locks. */
int cfs_ms_op_session_leave(struct cfs_tx *t, bool keep_replies);
/* Gives all proxy locks of the record's session to @keeper. ENOENT: it has none. */
int cfs_ms_proxy_move(struct cfs_tx *t, uint64_t keeper);
/* Before the session's locks on the file are taken away. Does nothing below format level 5. */
int cfs_ms_proxy_note_losses(struct cfs_tx *t, uint64_t session, uint64_t ino);
/* As CFS_LF_RECLAIM specifies, or ENOENT if the request is to be treated as a new lock. */
int cfs_ms_proxy_reclaim(struct cfs_tx *t, const struct cfs_lock_req *req);

#endif
