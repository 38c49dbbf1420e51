/* SPDX-License-Identifier: MIT */
/* lane: gate,long */
/*
 * Fuzz target: the decoders of the cluster map and of a node's report. A rejected map has a reason.
 * An accepted one encodes to a fixed point, and every group can be looked up.
 */
#include <errno.h>
#include <string.h>

#include "placement/map_feed.h"
#include "server/cluster/nodes/roster.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_groups(const struct cfs_map *map, enum cfs_pool_id pool)
{
	for (uint32_t i = 0; i < map->pools[pool].n_pgs; i++) {
		struct cfs_placement group;

		CFS_ASSERT(cfs_map_locate(map, cfs_map_pg(map, pool, i), &group));
		for (uint32_t k = 0; k < group.n_holders; k++)
			CFS_ASSERT(strlen(cfs_map_addr(map, group.holders[k].index)) <
				   CFS_ADDR_BYTES);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	static uint8_t first[CFS_BODY_MAX], second[CFS_BODY_MAX];
	struct cfs_map *map = NULL, *again = NULL;
	struct cfs_report report;
	const char *why = NULL;
	const int rc = cfs_map_decode(data, size, &map, &why);
	struct cfs_map_fetch fetch;
	const char *part_why;
	uint32_t len;

	if (!cfs_report_decode(data, (uint32_t)size, &report))
		CFS_ASSERT(report.facts.bytes ? cfs_report_bytes(&report) < size :
						cfs_report_bytes(&report) == size);
	cfs_map_fetch_begin(&fetch, NULL);
	for (int i = 0; i < 2 && cfs_map_fetch_take(&fetch, data, size, &part_why) > 0;)
		i++;
	cfs_map_fetch_end(&fetch);
	if (rc) {
		CFS_ASSERT(rc == -EPROTO && why && !map);
		return 0;
	}
	for (enum cfs_pool_id pool = 0; pool < CFS_POOLS; pool++)
		check_groups(map, pool);
	if (map->large) {
		cfs_map_put(map);
		return 0;
	}
	len = cfs_map_encode(map, first);
	CFS_ASSERT(!cfs_map_decode(first, len, &again, &why));
	CFS_ASSERT(cfs_map_encode(again, second) == len && !memcmp(first, second, len));
	cfs_map_put(again);
	cfs_map_put(map);
	return 0;
}
