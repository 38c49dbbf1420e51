// SPDX-License-Identifier: MIT
/* capacity.c - see capacity.h. Runs on the node's thread. */
#include "server/cluster/nodes/capacity.h"

#include "server/cluster/cluster.h"
#include "server/cluster/nodes/roster.h"

#define SERVERS_MAX CFS_MEMBERS_LISTED_MAX

uint64_t cfs_capacity(uint64_t *free_bytes, const uint16_t *groups, uint32_t n_groups)
{
	uint64_t fits = 0;
	unsigned full = 0;

	for (;;) { /* each round fills at least one server */
		uint32_t load[SERVERS_MAX] = { 0 }, open = 0;
		uint64_t per_group = UINT64_MAX;

		for (uint32_t g = 0; g < n_groups; g++) {
			if (groups[g] & full)
				continue;
			open++;
			for (unsigned rest = groups[g]; rest; rest &= rest - 1)
				load[__builtin_ctz(rest)]++;
		}
		if (!open)
			return fits;
		for (unsigned s = 0; s < SERVERS_MAX; s++)
			if (load[s])
				per_group = cfs_min(per_group, free_bytes[s] / load[s]);
		fits += per_group * open;
		for (unsigned s = 0; s < SERVERS_MAX; s++) {
			if (!load[s])
				continue;
			free_bytes[s] -= per_group * load[s];
			full |= free_bytes[s] < load[s] ? 1u << s : 0;
		}
	}
}

uint64_t cfs_cluster_capacity(const struct cfs_map *map, const struct cfs_survey *survey)
{
	const struct cfs_map_pool *pool = &map->pools[CFS_POOL_REPLICATED];
	uint64_t free_bytes[SERVERS_MAX] = { 0 };
	uint16_t groups[CFS_MAP_PGS_MAX];
	uint32_t n_groups = 0;

	if (pool->width < 2 || map->n_nodes > SERVERS_MAX || pool->split)
		return UINT64_MAX;
	for (uint32_t i = 0; i < map->n_targets; i++) {
		if (!map->targets[i].up)
			continue;
		if (!survey->targets[i])
			return UINT64_MAX;
		free_bytes[map->targets[i].node] += cfs_le64_to_cpu(survey->targets[i]->free_bytes);
	}
	for (uint32_t pg = 0; pg < pool->n_pgs; pg++) {
		uint16_t servers = 0;

		if (cfs_map_access(map, pg) == CFS_GROUP_UNWRITABLE)
			continue;
		for (uint32_t slot = 0; slot < pool->width; slot++) {
			const struct cfs_target *t =
				&map->targets[pool->rows[pg * pool->width + slot]];

			servers |= (uint16_t)(t->up << t->node);
		}
		groups[n_groups++] = servers;
	}
	/* Without a writable group writes wait or fail for that reason, which is not ENOSPC. */
	return n_groups ? cfs_capacity(free_bytes, groups, n_groups) : UINT64_MAX;
}

/* several sparse targets on one file system: each counts on the room below, but it is there once. Bytes counted twice */
static uint64_t counted_twice(const struct cfs_store_stat *st, unsigned n)
{
	uint64_t twice = 0;

	for (unsigned i = 0; i < n; i++) {
		uint64_t sum = 0;
		bool first = true;

		if (!st[i].below_missing)
			continue;
		for (unsigned k = 0; k < n; k++) {
			if (!st[k].below_missing || st[k].below != st[i].below)
				continue;
			first = first && k >= i;
			sum += cfs_min(st[k].free_bytes, st[k].below_free);
		}
		if (first && sum > st[i].below_free)
			twice += sum - st[i].below_free;
	}
	return twice;
}

void cfs_cluster_space(struct cfs_cluster_node *n, uint64_t *ret_total, uint64_t *ret_free)
{
	struct cfs_store_stat st[CFS_NODE_TARGETS_MAX];
	uint64_t total = 0, free_bytes = 0;
	const struct cfs_survey *survey;
	const struct cfs_map *map = n->host->map;
	unsigned used = 0;

	for (unsigned i = 0; i < cfs_service_n_targets(n->host->service); i++) {
		struct cfs_target_status own;
		const struct cfs_target *t;

		cfs_service_status(n->host->service, i, &own);
		t = map ? cfs_map_target(map, own.id) : NULL;
		if (t && t->state == CFS_TARGET_IN)
			st[used++] = own.store;
	}
	survey = cfs_membership_survey(n->membership);
	for (uint32_t i = 0; map && i < map->n_targets; i++) {
		if (!survey->targets[i] || map->targets[i].state != CFS_TARGET_IN)
			continue;
		total += cfs_le64_to_cpu(survey->targets[i]->total_bytes);
		/* The free space of a target that is down is neither free nor used. */
		if (map->targets[i].up)
			free_bytes += cfs_le64_to_cpu(survey->targets[i]->free_bytes);
		else
			total -= cfs_min(total, cfs_le64_to_cpu(survey->targets[i]->free_bytes));
	}
	free_bytes -= cfs_min(free_bytes, counted_twice(st, used));
	*ret_total = map ? total / cfs_map_replicas(map) : 0;
	*ret_free = map ? cfs_min(free_bytes / cfs_map_replicas(map),
				  cfs_cluster_capacity(map, survey)) :
			  0;
}
