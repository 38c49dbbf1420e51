/* SPDX-License-Identifier: MIT */
/*
 * below.h - finds the volumes, junctions or snapshots of a tree by descending where the directories'
 * totals lead, so that a small tree's listing does not cost a scan of the shard's table.
 */
#ifndef CFS_SERVER_META_VOLUME_BELOW_H
#define CFS_SERVER_META_VOLUME_BELOW_H

#include "server/meta/volume/volume_i.h"

#define CFS_BELOW_MAX 2048u

enum cfs_below_kind { CFS_BELOW_VOLUMES, CFS_BELOW_JUNCTIONS, CFS_BELOW_SNAPSHOTS };

/* In ascending order: roots, the junctions' roots, or epochs. */
struct cfs_id_list {
	uint32_t n;
	uint64_t ids[CFS_BELOW_MAX];
};

/* Includes @top itself. E2BIG: a scan of the table is cheaper. */
int cfs_ms_find_below(struct cfs_tx *t, const struct cfs_inode *top, enum cfs_below_kind kind,
		      struct cfs_id_list *ret);
/* The first id at or after *id, or ENOENT. */
int cfs_id_list_next(const struct cfs_id_list *below, uint64_t *id);

#endif
