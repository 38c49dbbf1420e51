// SPDX-License-Identifier: MIT
/* target_index.c - see target_index.h. */
#include "server/cluster/map/target_index.h"

#include "base/hash.h"

/* The slot that has @id, or the free one where it belongs. */
static uint32_t slot_of(const struct cfs_target_index *index, uint32_t id)
{
	uint32_t at = (uint32_t)cfs_hash_u64(id) % CFS_TARGET_INDEX_SLOTS;

	while (index->slots[at] && index->map->targets[index->slots[at] - 1].id != id)
		at = (at + 1) % CFS_TARGET_INDEX_SLOTS;
	return at;
}

void cfs_target_index_init(struct cfs_target_index *index, const struct cfs_map *map)
{
	*index = (struct cfs_target_index){ .map = map };
	for (uint32_t i = 0; i < map->n_targets; i++)
		index->slots[slot_of(index, map->targets[i].id)] = (uint16_t)(i + 1);
}

const struct cfs_target *cfs_target_index_find(const struct cfs_target_index *index, uint32_t id)
{
	const uint16_t entry = index->slots[slot_of(index, id)];

	return entry ? &index->map->targets[entry - 1] : NULL;
}
