/* SPDX-License-Identifier: MIT */
/*
 * spent_ids.h - the target ids that have been given to a joining node, or have left the cluster map.
 * The cluster chooses none of them again. Shard 0, from format level 5 on.
 *
 * type      key   value
 * SPENT_ID  id    nothing
 */
#ifndef CFS_SERVER_META_SPENT_IDS_H
#define CFS_SERVER_META_SPENT_IDS_H

#include "server/meta/meta.h"

#define CFS_LOG_SPEND_IDS 0x1034u /* body: 1 to CFS_SPEND_IDS_MAX ids, each a le32 */
#define CFS_SPEND_IDS_MAX 64u

/* Sets @ret_end above every spent id below @limit, or to 0 if there is none. Return: 0 or -errno. */
int cfs_meta_spent_ids_end(struct cfs_meta *m, uint64_t limit, uint64_t *ret_end);

struct cfs_tx;
int cfs_ms_op_spend_ids(struct cfs_tx *t, const uint8_t *body, uint32_t len);

#endif
