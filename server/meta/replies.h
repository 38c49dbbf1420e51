/* SPDX-License-Identifier: MIT */
/*
 * replies.h - the stored reply of each slot. From format level 3 on, the replies of an evicted
 * session stay, so that its client can learn which of its mutations were applied (wire_outcome.h).
 *
 * key                value
 * EVICTED  session   its cfs_session_rec, without the name. Its SLOT keys still exist
 * EVICTION number    cfs_eviction_rec; below level 4 only its first field. The numbers are
 *                    consecutive, in the order of the evictions
 */
#ifndef CFS_SERVER_META_REPLIES_H
#define CFS_SERVER_META_REPLIES_H

#include "server/meta/meta.h"

#include <claudefs/wire_outcome.h>

#define CFS_EVICTIONS_KEPT 16384u /* one partition may cut off all of 10,000 clients */
/* From format level 4 on, these bound them too. */
#define CFS_EVICTIONS_KEPT_BYTES (256 * CFS_MIB)
#define CFS_EVICTIONS_KEPT_NS (24 * 3600ULL * CFS_NSEC_PER_SEC)

struct cfs_eviction_rec {
	cfs_le64 session;
	cfs_le64 elapsed_ns;
	cfs_le64 total_bytes; /* of the replies of this eviction and of all before it */
};
_Static_assert(sizeof(struct cfs_eviction_rec) == 24, "cfs_eviction_rec");

struct cfs_session_rec;
struct cfs_tx;

/**
 * cfs_meta_outcome() - answers CFS_OP_OUTCOME.
 * @principal: to whom the session must have belonged, or NULL without TLS
 * @out: CFS_REPLY_MAX bytes
 * Return: the status of the reply.
 */
uint32_t cfs_meta_outcome(struct cfs_meta *m, const struct cfs_outcome_req *req,
			  const uint64_t *principal, void *out, uint32_t *ret_len);

/* ---- for the state machine ---- */

int cfs_ms_replies_drop(struct cfs_tx *t, uint64_t session);
int cfs_ms_replies_keep(struct cfs_tx *t, uint64_t session, const struct cfs_session_rec *rec);
/* Drops the replies of the oldest evictions that exceed a bound, of 64 at most. */
int cfs_ms_replies_trim(struct cfs_tx *t);
/* ENOENT unless the session was evicted and its replies are kept. */
int cfs_ms_evicted_get(struct cfs_tx *t, uint64_t session, struct cfs_session_rec *ret_rec);

#endif
