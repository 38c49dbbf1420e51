/* SPDX-License-Identifier: MIT */
/* tally_i.h - what tally.c, which follows changes, shares with tally_read.c. */
#ifndef CFS_SERVER_META_TIER_TALLY_I_H
#define CFS_SERVER_META_TIER_TALLY_I_H

#include "placement/map.h"
#include "server/meta/tier/tally.h"
#include "server/meta/tier/tier_i.h"

#define NAMES (CFS_POOLS * CFS_MAP_PGS_MAX)
#define PARTS (1u << CFS_MAP_SPLIT_MAX)

struct cfs_tally {
	struct cfs_oid cursor; /* the objects up to this one are counted */
	bool complete;
	uint32_t objects[PARTS];
};

static inline uint32_t *count_of(struct cfs_tally *tally, const struct cfs_oid *oid)
{
	return &tally->objects[cfs_oid_split_hash(oid) % PARTS];
}

static inline bool is_on_flash(const struct cfs_tier_object *o)
{
	return o->len && !cfs_is_evicted(o->residence);
}

#endif
