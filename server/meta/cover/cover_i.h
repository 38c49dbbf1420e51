/* SPDX-License-Identifier: MIT */
/* cover_i.h - the records of cover.h, for the state machine. Results are as in meta_i.h. */
#ifndef CFS_SERVER_META_COVER_COVER_I_H
#define CFS_SERVER_META_COVER_COVER_I_H

#include "server/meta/junction/junction_i.h"
#include "server/meta/cover/cover.h"

void cfs_ms_covered_key(struct cfs_key *k, struct cfs_cover_id id, uint64_t root);
/* These give zeros with ENOENT. */
int cfs_ms_covered_get(struct cfs_tx *t, struct cfs_cover_id id, uint64_t root,
		       struct cfs_covered *ret);
int cfs_ms_cover_get(struct cfs_tx *t, struct cfs_cover_id id, struct cfs_cover_state *ret);
/* As cfs_meta_is_covering(), for the snapshot @epoch. */
bool cfs_ms_is_covering(struct cfs_tx *t, uint64_t epoch, uint64_t *ret_since_ns);

#endif
