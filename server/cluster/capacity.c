// SPDX-License-Identifier: MIT
/* capacity.c - see capacity.h. Runs on the node's thread. */
#include "server/cluster/capacity.h"

#include "server/cluster/node_i.h"

#include <stdlib.h>
#include <string.h>

static int largest_first(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

	return x > y ? -1 : x < y;
}

uint64_t cfs_capacity(uint64_t *free_bytes, uint32_t n, uint32_t replicas)
{
	uint64_t rest = 0, fits = UINT64_MAX;

	qsort(free_bytes, n, sizeof(*free_bytes), largest_first);
	for (uint32_t i = 0; i < n; i++)
		rest += free_bytes[i];
	/* The k largest servers hold at most k replicas; the others must hold the rest. */
	for (uint32_t k = 0; k < replicas; k++) {
		fits = cfs_min(fits, rest / (replicas - k));
		rest -= free_bytes[k];
	}
	return fits;
}

uint64_t cfs_node_capacity(const struct cfs_node *n)
{
	uint64_t free_bytes[CFS_MEMBERS_LISTED_MAX] = { 0 };
	const char *addr[CFS_MEMBERS_LISTED_MAX];
	uint32_t servers = 0;

	if (!n->map || n->map->replicas < 2)
		return UINT64_MAX;
	for (uint32_t i = 0; i < n->map->n_targets; i++) {
		const struct cfs_map_target *t = &n->map->targets[i];
		struct cfs_target_info info;
		uint32_t k = 0;

		if (!cfs_map_is_up(t) || cfs_map_is_leaving(t))
			continue;
		while (k < servers && strncmp(addr[k], t->addr, sizeof(t->addr)) != 0)
			k++;
		if (k == CFS_MEMBERS_LISTED_MAX ||
		    !cfs_node_target_info(n, cfs_le32_to_cpu(t->id), &info))
			return UINT64_MAX;
		if (k == servers)
			addr[servers++] = t->addr;
		free_bytes[k] += cfs_le64_to_cpu(info.free_bytes);
	}
	/* With too few servers writes wait or fail for that reason, which is not ENOSPC. */
	return servers < n->map->replicas ? UINT64_MAX :
					    cfs_capacity(free_bytes, servers, n->map->replicas);
}
