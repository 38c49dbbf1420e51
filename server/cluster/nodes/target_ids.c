// SPDX-License-Identifier: MIT
/* target_ids.c - see target_ids.h. */
#include "server/cluster/nodes/target_ids.h"

#include "server/cluster/nodes/members_i.h"

#include <errno.h>

#define BLOCK CFS_TARGET_ID_BLOCK /* ids that `claudefs cluster init` and `join` give to a node */

struct census {
	uint32_t block; /* the first id of the node's */
	uint32_t taken; /* one bit for each id in it */
	uint32_t highest;
};
_Static_assert(BLOCK < 32, "a block fits the mask");

static void note(struct census *c, uint32_t id)
{
	c->highest = cfs_max(c->highest, id);
	if (id - c->block < BLOCK)
		c->taken |= 1u << (id - c->block);
}

static void note_all(struct census *c, const struct cfs_cluster_node *n, const struct cfs_map *map)
{
	const struct cfs_roster *roster = &n->membership->roster;
	const struct node_members *members = n->members;

	for (uint32_t i = 0; i < map->n_targets; i++)
		note(c, map->targets[i].id);
	for (uint32_t i = 0; i < map->n_nodes; i++)
		note(c, map->nodes[i].id);
	for (unsigned i = 0; i < roster->count; i++)
		for (uint32_t k = 0; k < cfs_report_targets(&roster->entries[i]->report); k++)
			note(c, cfs_le32_to_cpu(roster->entries[i]->report.targets[k].id));
	for (const struct member *m = members->m; m < members->m + members->count; m++) {
		if (m->id)
			note(c, (uint32_t)(m->id - 1));
		for (uint32_t k = 0; k < m->n_targets; k++)
			note(c, m->targets[k]);
	}
}

/*
 * The node's own block comes first, because a node that is being set up takes the block after the
 * highest id. Ids count upwards there, so that a removed one is not used again soon.
 */
static uint64_t choose(const struct census *c)
{
	const uint32_t next = 32u - (uint32_t)__builtin_clz(c->taken);
	const uint32_t lowest = (uint32_t)__builtin_ctz(~c->taken);

	if (next < BLOCK)
		return c->block + next;
	return lowest < BLOCK ? c->block + lowest : (uint64_t)c->highest + 1;
}

const struct cfs_target *cfs_target_reservation(const struct cfs_map *map, uint32_t node)
{
	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++)
		if (t->node == node && cfs_target_is_reserved(t))
			return t;
	return NULL;
}

int cfs_target_reserve(const struct cfs_cluster_node *n, struct cfs_map *map, uint32_t node)
{
	struct census c = { .block = map->nodes[node].id / BLOCK * BLOCK };
	struct cfs_target target = { .node = node, .state = CFS_TARGET_OUT };
	uint64_t id;
	int rc;

	note_all(&c, n, map);
	id = choose(&c);
	if (id > UINT32_MAX)
		return -ENOSPC;
	target.id = (uint32_t)id;
	rc = cfs_map_add_target(map, &target);
	return rc < 0 ? rc : 0;
}
