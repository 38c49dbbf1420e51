/* SPDX-License-Identifier: MIT */
/*
 * standing.h - the replicated state of silent sessions (docs/internals/silence.md). Format level 4.
 *
 * key                     value
 * STANDING session        cfs_standing_rec; absent for a plain session
 * REVOKED  session, ino   nothing: the silent session has lost its locks on that file
 */
#ifndef CFS_SERVER_META_STANDING_H
#define CFS_SERVER_META_STANDING_H

#include "server/meta/db/db.h"
#include "server/meta/meta.h"

#include <claudefs/wire_silence.h>

#define CFS_LOG_STANDING 0x102au /* body: cfs_standing_change */
#define CFS_LOG_REVOKE 0x102bu /* body: cfs_lock_revocation */

enum cfs_standing : uint32_t {
	CFS_STANDING_PLAIN, /* it is evicted when its lease has run out and somebody waits */
	CFS_STANDING_RESUMABLE, /* it becomes silent instead */
	CFS_STANDING_SILENT,
	CFS_STANDING_KEEPER, /* from its start (proxy_locks.h) */
};

/* Any standing but SILENT also deletes the session's REVOKED keys. */
struct cfs_standing_change {
	cfs_le64 session;
	cfs_le32 standing;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_standing_change) == 16, "cfs_standing_change");

/* Ends a silent session's locks and lock lease on one file. */
struct cfs_lock_revocation {
	cfs_le64 session;
	cfs_le64 ino;
};
_Static_assert(sizeof(struct cfs_lock_revocation) == 16, "cfs_lock_revocation");

struct cfs_standing_rec {
	cfs_le64 since_ns; /* elapsed time */
	cfs_le32 standing;
	cfs_le32 pad;
};
_Static_assert(sizeof(struct cfs_standing_rec) == 16, "cfs_standing_rec");

/* Return: 0 or -errno. */
int cfs_meta_standing(struct cfs_meta *m, uint64_t session, struct cfs_standing_rec *ret_rec);
/* One list of RESUME, into CFS_RESUME_LIST_MAX places. Return: its length, or -errno. */
int cfs_meta_resume_list(struct cfs_meta *m, uint64_t session, enum cfs_resume_step step,
			 uint64_t from, cfs_le64 *ret_inos);

/* ---- for the state machine ---- */
struct cfs_tx;

int cfs_ms_op_standing(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_op_revoke(struct cfs_tx *t, const uint8_t *body, uint32_t len);
int cfs_ms_standing_put(struct cfs_tx *t, uint64_t session, enum cfs_standing standing);
/* Deletes both kinds of keys. */
int cfs_ms_standing_drop(struct cfs_tx *t, uint64_t session);
/* op_lock.c: deletes the session's locks and lock lease on one file. */
int cfs_ms_lock_drop_file(struct cfs_tx *t, uint64_t session, uint64_t ino);

static inline int cfs_ms_standing_get(struct cfs_tx *t, uint64_t session,
				      struct cfs_standing_rec *ret_rec)
{
	struct cfs_key k;
	int rc;

	*ret_rec = (struct cfs_standing_rec){ .standing = cfs_cpu_to_le32(CFS_STANDING_PLAIN) };
	cfs_key_u64(&k, CFS_KEY_STANDING, session);
	rc = cfs_ms_db_get_fixed(t, &k, ret_rec, sizeof(*ret_rec));
	return rc == ENOENT ? 0 : rc;
}

#endif
