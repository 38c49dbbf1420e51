// SPDX-License-Identifier: MIT
/* readers.c - see readers.h. */
#include "server/s3/read/readers.h"

#include "base/base.h"
#include "base/clock.h"

#include <string.h>

#define REFUSAL_NS (60 * CFS_NSEC_PER_SEC)

static void follow_map(struct cfs_readers *r, const struct cfs_map *map)
{
	r->epoch = map->epoch;
	memset(r->up, 0, sizeof(r->up));
	for (uint32_t i = 0; i < map->n_targets; i++)
		r->up[map->targets[i].node] |= map->targets[i].up;
}

const struct cfs_map_node *cfs_readers_choose(struct cfs_readers *r, const struct cfs_map *map,
					      enum cfs_reader_role role, uint64_t key,
					      uint64_t now_ns)
{
	const struct cfs_map_node *chosen = NULL;
	const uint64_t hash = cfs_hash_u64(key);
	uint64_t best = 0;

	if (map && map->epoch != r->epoch)
		follow_map(r, map);
	for (uint32_t i = 0; map && i < map->n_nodes; i++) {
		const struct cfs_map_node *node = &map->nodes[i];
		const bool willing =
			r->refusals[i].id != node->id || now_ns >= r->refusals[i].until_ns;
		const bool eligible = (node->metadata && role != CFS_READER_OF_BLOB) ||
				      (willing && role != CFS_READER_METADATA);
		const uint64_t score = cfs_hash_u64(hash + node->id);

		if (r->up[i] && eligible && score >= best) {
			best = score;
			chosen = node;
		}
	}
	return chosen;
}

void cfs_readers_refused(struct cfs_readers *r, const struct cfs_map *map, uint32_t node_id,
			 uint64_t now_ns)
{
	const struct cfs_map_node *node = map ? cfs_map_node(map, node_id) : NULL;

	if (!node)
		return;
	r->refusals[node - map->nodes].id = node_id;
	r->refusals[node - map->nodes].until_ns = now_ns + REFUSAL_NS;
}
