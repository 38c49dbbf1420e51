/* SPDX-License-Identifier: MIT */
/* balance.c - see balance.h. */
#include "server/cluster/balance.h"

#include "base/base.h"

#include <string.h>

#define AWAY UINT16_MAX
#define BEGIN 100u /* thousandths between the fullest and the emptiest target */
#define ENOUGH 50u /* between an object's group and the emptiest one: less is left alone */
#define NEAR 10u /* as good as the emptiest */

static uint16_t in_use(const struct cfs_target_info *t)
{
	uint64_t total = cfs_le64_to_cpu(t->total_bytes),
		 free_bytes = cfs_min(cfs_le64_to_cpu(t->free_bytes), total);

	return (uint16_t)((double)(total - free_bytes) / (double)total * 1000);
}

void cfs_balance_look(const struct cfs_map *map, const struct cfs_target_info *info,
		      struct cfs_balance *b)
{
	uint16_t load[CFS_MAP_TARGETS_MAX], fullest = 0, emptiest = 1000;
	double total = 0, used = 0;

	CFS_ASSERT(map->replicas > 0);
	memset(b, 0, sizeof(*b));
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_map_target *t = &map->targets[i];

		load[i] = AWAY;
		if (!cfs_map_is_up(t) || cfs_map_is_leaving(t) || !info[i].total_bytes)
			continue;
		load[i] = in_use(&info[i]);
		fullest = cfs_max(fullest, load[i]);
		emptiest = cfs_min(emptiest, load[i]);
		total += (double)cfs_le64_to_cpu(info[i].total_bytes);
		used += (double)cfs_le64_to_cpu(info[i].total_bytes) * load[i] / 1000;
	}
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (load[i] != AWAY && load[i] > used / total * 1000)
			b->excess_bytes += (uint64_t)((load[i] / 1000. - used / total) *
						      (double)cfs_le64_to_cpu(info[i].total_bytes));
	b->uneven = fullest > emptiest ? fullest - emptiest : 0;
	b->lowest = AWAY;
	b->n_pgs = map->n_pgs;
	for (uint32_t pg = 0; pg < map->n_pgs; pg++) {
		uint32_t sum = 0;

		for (uint32_t k = 0; k < map->replicas; k++) {
			uint32_t i =
				(uint32_t)(cfs_map_target(map, map->pgs[pg * map->replicas + k]) -
					   map->targets);

			sum = load[i] == AWAY || sum == AWAY ? AWAY : sum + load[i];
		}
		b->load[pg] = sum == AWAY ? AWAY : (uint16_t)(sum / map->replicas);
		b->lowest = cfs_min(b->lowest, b->load[pg]);
	}
}

bool cfs_balance_is_due(const struct cfs_balance *b)
{
	return b->n_pgs && b->lowest != AWAY && b->uneven >= BEGIN;
}

bool cfs_balance_moves(const struct cfs_balance *b, const struct cfs_oid *oid)
{
	uint64_t pg = cfs_le64_to_cpu(oid->seq) >> CFS_OID_PG_SHIFT;

	return pg < b->n_pgs && b->load[pg] != AWAY && b->load[pg] > b->lowest + ENOUGH;
}

uint32_t cfs_balance_group(const struct cfs_balance *b, uint64_t from)
{
	uint32_t pg = (uint32_t)(from % b->n_pgs);

	CFS_ASSERT(b->lowest != AWAY);
	while (b->load[pg] > b->lowest + NEAR) /* AWAY is above all */
		pg = (pg + 1) % b->n_pgs;
	return pg;
}
