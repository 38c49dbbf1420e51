// SPDX-License-Identifier: MIT
/* list_filter.c - lists only the objects that a sweep needs, which are about 1 % of a large drive's. */
#include "server/target/service_i.h"

#include "base/limit.h"

#include <errno.h>

CFS_LIMIT(ENTRIES_MAX, 8192u, 1); /* looked at for one request */

static bool passes(const struct cfs_request *r, const struct cfs_map *map,
		   const struct cfs_oid *stored)
{
	const uint32_t pg = cfs_map_group(map, stored);
	struct cfs_placement group;

	if (r->batch.only_readable && cfs_damage_has(&r->target->damage, stored))
		return false;
	if (r->batch.filter == CFS_LIST_ALL)
		return true;
	if (r->batch.filter == CFS_LIST_DIRTY)
		return cfs_map_has_group(map, pg) && cfs_map_is_dirty(map, pg);
	if (!cfs_map_locate(map, pg, &group))
		return false;
	for (const struct cfs_holder *h = group.holders; h < group.holders + group.n_holders; h++)
		if (h->target == r->target->id && cfs_holder_keeps(h, stored))
			return false;
	return true;
}

uint32_t cfs_list_filtered(struct cfs_request *r)
{
	const struct cfs_map *map = cfs_reactor_map(r->executor);
	const uint32_t max = r->batch.count;
	uint32_t kept = 0;

	if (!map)
		return EAGAIN;
	for (uint32_t seen = 0; seen < ENTRIES_MAX && kept <= max / 2;) {
		const uint32_t first = kept;
		const int got =
			cfs_store_list(r->target->store, &r->batch.cursor, r->batch.oids + first,
				       r->batch.lens + first, max - first);

		if (got < 0)
			return (uint32_t)-got;
		for (uint32_t i = first; i < first + (uint32_t)got; i++)
			if (passes(r, map, &r->batch.oids[i])) {
				r->batch.oids[kept] = r->batch.oids[i];
				r->batch.lens[kept++] = r->batch.lens[i];
			}
		if (!got)
			r->batch.cursor = 0;
		if (!r->batch.cursor)
			break;
		seen += (uint32_t)got;
	}
	r->batch.count = kept;
	return 0;
}
