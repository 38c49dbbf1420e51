/* SPDX-License-Identifier: MIT */
/* map_test.h - gives a test's state a cluster map. */
#ifndef CFS_SELFTESTS_META_MAP_TEST_H
#define CFS_SELFTESTS_META_MAP_TEST_H

#include "placement/map_delta.h"
#include "selftests/unit/server/meta/state_test.h"

/* Logs @map as a change of @base, or whole if that is nullptr. */
static inline uint32_t state_apply_map(struct state *s, const struct cfs_map *base,
				       const struct cfs_map *map)
{
	struct cfs_map_bytes *bytes = cfs_map_pack(base, map);
	const uint32_t status =
		state_apply(s, CFS_LOG_MAP, 0, CFS_SLOT_NONE, 0, bytes->data, bytes->len);

	cfs_map_bytes_put(bytes);
	return status;
}

#endif
