// SPDX-License-Identifier: MIT
/* capacity.c - see capacity.h. Runs on the node's thread. */
#include "server/cluster/capacity.h"

#include "server/cluster/node_i.h"

#include <string.h>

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

/* Sum free space by server, and give each usable target its server's bit. False: not all known. */
static bool survey(const struct cfs_node *n, uint64_t *free_bytes, uint16_t *target_bits)
{
	const char *addr[SERVERS_MAX];
	unsigned servers = 0;

	for (uint32_t i = 0; i < n->map->n_targets; i++) {
		const struct cfs_map_target *t = &n->map->targets[i];
		struct cfs_target_info info;
		unsigned k = 0;

		if (!cfs_map_is_up(t) || cfs_map_is_leaving(t))
			continue;
		while (k < servers && strncmp(addr[k], t->addr, sizeof(t->addr)) != 0)
			k++;
		if (k == SERVERS_MAX || !cfs_node_target_info(n, cfs_le32_to_cpu(t->id), &info))
			return false;
		if (k == servers)
			addr[servers++] = t->addr;
		free_bytes[k] += cfs_le64_to_cpu(info.free_bytes);
		target_bits[i] = (uint16_t)(1u << k);
	}
	return true;
}

uint64_t cfs_node_capacity(const struct cfs_node *n)
{
	uint16_t target_bits[CFS_MAP_TARGETS_MAX] = { 0 }, groups[CFS_MAP_PGS_MAX];
	uint64_t free_bytes[SERVERS_MAX] = { 0 };
	const struct cfs_map *map = n->map;
	uint32_t n_groups = 0;

	if (!map || map->replicas < 2 || !survey(n, free_bytes, target_bits))
		return UINT64_MAX;
	for (size_t g = 0; g < map->n_pgs; g++) {
		uint16_t servers = 0;

		for (uint32_t r = 0; r < map->replicas; r++)
			servers |=
				target_bits[cfs_map_target(map, map->pgs[g * map->replicas + r]) -
					    map->targets];
		if ((uint32_t)__builtin_popcount(servers) == map->replicas)
			groups[n_groups++] = servers;
	}
	/* Without a complete group writes wait or fail for that reason, which is not ENOSPC. */
	return n_groups ? cfs_capacity(free_bytes, groups, n_groups) : UINT64_MAX;
}
