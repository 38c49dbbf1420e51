/* SPDX-License-Identifier: MIT */
/*
 * tally.h - how many objects of a shard belong on flash, for each placement group.
 *
 * The counts are a cache, and only tell `health` how many objects a down target degrades. A named
 * group is counted from the object table when it is first asked for, and follows each change from
 * then on. It has a count for each part that it can be split into, so all take at most 17 MiB.
 */
#ifndef CFS_SERVER_META_TIER_TALLY_H
#define CFS_SERVER_META_TIER_TALLY_H

#include "server/meta/tier/tier.h"

/*
 * The objects of @pg that cfs_meta_objects_after() lists, without the staged ones.
 * Return: 0; -EAGAIN after a step of 16,384 entries, if more are needed; or -errno.
 */
int cfs_meta_tally(struct cfs_meta *m, uint32_t pg, uint32_t *ret_objects);

/* With each change of an entry of the object table. One that is absent or dead has no `len`. */
void cfs_ms_tally_change(struct cfs_meta *m, const struct cfs_tier_object *was,
			 const struct cfs_tier_object *is);
/* When changes are rolled back, and at the end. */
void cfs_ms_tally_forget(struct cfs_meta *m);

#endif
