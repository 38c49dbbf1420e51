/* SPDX-License-Identifier: MIT */
/* lane: gate,long */
/*
 * Fuzz target: the cluster map decoder (placement/map.h). The input is one encoded map. A rejected
 * map has a reason. An accepted one encodes to the same bytes, and every group can be looked up.
 */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"
#include "placement/map.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_groups(const struct cfs_map *map)
{
	for (uint64_t pg = 0; pg <= map->n_pgs; pg++) {
		const struct cfs_oid oid = { .seq = cfs_cpu_to_le64(pg << CFS_OID_PG_SHIFT) };
		const uint32_t *group = cfs_map_pg(map, &oid);

		CFS_ASSERT(!group == (pg == map->n_pgs));
		for (uint32_t i = 0; group && i < map->replicas; i++) {
			const struct cfs_map_target *t = cfs_map_target(map, group[i]);

			CFS_ASSERT(t && strnlen(t->addr, sizeof(t->addr)) < sizeof(t->addr));
		}
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct cfs_map *map = NULL;
	const char *why = NULL;
	int rc = cfs_map_decode(data, size, &map, &why);
	uint8_t *again;

	if (rc) {
		CFS_ASSERT(rc == -EPROTO && why && !map);
		return 0;
	}
	check_groups(map);
	again = malloc(size);
	CFS_ASSERT(again && cfs_map_size(map) == size);
	cfs_map_encode(map, again);
	CFS_ASSERT(!memcmp(again, data, size));
	free(again);
	cfs_map_free(map);
	return 0;
}
