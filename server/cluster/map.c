/* SPDX-License-Identifier: MIT */
/* map.c - see map.h. */
#include "server/cluster/map.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/base.h"

/*
 * The targets of one group: `first`, and for the other copies such on other servers, as long as there are any; none that is leaving. `turn` makes
 * the groups of one target differ, so that all others share what it has. False: there are too few
 */
static bool place(const struct cfs_map *map, uint32_t first, uint32_t turn, uint32_t *row)
{
	uint32_t n = map->n_targets, have = 1;
	uint32_t at[CFS_MAP_REPLICAS_MAX] = { first };

	for (int anywhere = 0; have < map->replicas && anywhere < 2; anywhere++)
		for (uint32_t i = 0; i + 1 < n && have < map->replicas; i++) {
			uint32_t t = (first + 1 + (turn + i) % (n - 1)) % n;
			bool taken = cfs_map_is_leaving(&map->targets[t]);

			for (uint32_t k = 0; k < have; k++)
				taken |= at[k] == t || (!anywhere && !strcmp(map->targets[at[k]].addr, map->targets[t].addr));
			if (!taken)
				at[have++] = t;
		}
	for (uint32_t k = 0; k < have; k++)
		row[k] = cfs_le32_to_cpu(map->targets[at[k]].id);
	return have == map->replicas;
}

int cfs_map_create(const struct cfs_map_target *targets, uint32_t n_targets, const uint32_t *pgs,
		   uint32_t replicas, struct cfs_map **ret_map)
{
	uint32_t n_pgs = 0;
	struct cfs_map *map;
	uint32_t *row;

	if (n_targets == 0 || n_targets > CFS_MAP_TARGETS_MAX)
		return -EINVAL;
	for (uint32_t i = 0; i < n_targets && n_pgs <= CFS_MAP_PGS_MAX; i++)
		n_pgs += cfs_min(pgs[i], CFS_MAP_PGS_MAX + 1);
	if (n_pgs == 0 || n_pgs > CFS_MAP_PGS_MAX || replicas == 0 || replicas > CFS_MAP_REPLICAS_MAX ||
	    replicas > n_targets)
		return -EINVAL;
	map = cfs_map_alloc(n_targets, n_pgs, replicas);
	if (!map)
		return -ENOMEM;
	map->epoch = 1;
	map->shards = 1;
	memcpy(map->targets, targets, n_targets * sizeof(*targets));
	row = map->pgs;
	for (uint32_t i = 0; i < n_targets; i++)
		for (uint32_t k = 0; k < pgs[i]; k++, row += replicas)
			CFS_ASSERT(place(map, i, k, row));
	*ret_map = map;
	return 0;
}

int cfs_map_add(struct cfs_map *map, const struct cfs_map_target *target, uint32_t n_pgs)
{
	uint32_t n = map->n_targets, left = CFS_MAP_PGS_MAX - map->n_pgs;
	struct cfs_map_target *targets;
	uint32_t *pgs;

	if (cfs_map_target(map, cfs_le32_to_cpu(target->id)))
		return -EEXIST;
	if (n == CFS_MAP_TARGETS_MAX || !left)
		return -ENOSPC;
	n_pgs = cfs_min(cfs_max(n_pgs, 1u), (left + 1) / 2);
	targets = realloc(map->targets, (n + 1) * sizeof(*targets));
	if (!targets)
		return -ENOMEM;
	map->targets = targets;
	pgs = realloc(map->pgs, (size_t)(map->n_pgs + n_pgs) * map->replicas * sizeof(*pgs));
	if (!pgs)
		return -ENOMEM;
	map->pgs = pgs;
	targets[n] = *target;
	map->n_targets++;
	for (uint32_t k = 0; k < n_pgs; k++)
		if (!place(map, n, k, pgs + (size_t)(map->n_pgs + k) * map->replicas)) {
			map->n_targets--;
			return -ENOSPC;
		}
	map->n_pgs += n_pgs;
	return 0;
}

/* ---- other targets for groups that there are -------------------------------------------------------- */

/* how many copies of groups each target has, and how many groups are its own: those tell its size */
struct load {
	uint32_t has, own;
};

static struct load *loads(const struct cfs_map *map)
{
	struct load *l = calloc(map->n_targets, sizeof(*l));

	for (uint32_t i = 0; l && i < map->n_targets; i++)
		l[i].own = cfs_max(1u, cfs_map_pgs_of(map, cfs_le32_to_cpu(map->targets[i].id)));
	for (uint32_t i = 0; l && i < map->n_pgs * map->replicas; i++)
		l[cfs_map_target(map, map->pgs[i]) - map->targets].has++;
	return l;
}

/* the place in the row, one of `n`, gets the target that has least for its size, on a server that the others are not on */
static int fill_place(const struct cfs_map *map, struct load *l, uint32_t *row, uint32_t n, uint32_t place)
{
	const struct cfs_map_target *best = NULL;

	for (const struct cfs_map_target *t = map->targets; t < map->targets + map->n_targets; t++) {
		const struct load *a = &l[t - map->targets], *b = best ? &l[best - map->targets] : NULL;
		bool taken = cfs_map_is_leaving(t) || !cfs_map_is_up(t);

		for (uint32_t k = 0; k < n && !taken; k++)
			taken = k != place && !strcmp(cfs_map_target(map, row[k])->addr, t->addr);
		if (!taken && (!b || (uint64_t)a->has * b->own < (uint64_t)b->has * a->own))
			best = t;
	}
	if (!best)
		return -ENOSPC;
	l[best - map->targets].has++;
	row[place] = cfs_le32_to_cpu(best->id);
	return 0;
}

int cfs_map_leave(struct cfs_map *map, const char *addr)
{
	struct load *l = loads(map);
	int rc = l ? 0 : -ENOMEM;

	for (uint32_t i = 0; i < map->n_targets; i++)
		if (!strcmp(map->targets[i].addr, addr))
			map->targets[i].state = cfs_cpu_to_le32(cfs_le32_to_cpu(map->targets[i].state) | CFS_TARGET_LEAVING);
	for (uint32_t i = 0; i < map->n_pgs * map->replicas && !rc; i++)
		if (cfs_map_is_leaving(cfs_map_target(map, map->pgs[i])))
			rc = fill_place(map, l, &map->pgs[i - i % map->replicas], map->replicas, i % map->replicas);
	free(l);
	return rc;
}

void cfs_map_drop(struct cfs_map *map, const char *addr)
{
	uint32_t n = 0;

	for (uint32_t i = 0; i < map->n_targets; i++)
		if (!cfs_map_is_leaving(&map->targets[i]) || strcmp(map->targets[i].addr, addr))
			map->targets[n++] = map->targets[i];
	map->n_targets = n;
}

int cfs_map_widen(struct cfs_map *map, uint32_t copies)
{
	uint32_t was = map->replicas;
	struct load *l = loads(map);
	uint32_t *pgs = calloc((size_t)map->n_pgs * copies, sizeof(*pgs));
	int rc = l && pgs ? 0 : -ENOMEM;

	CFS_ASSERT(copies > was && copies <= CFS_MAP_REPLICAS_MAX);
	for (uint32_t pg = 0; pg < map->n_pgs && !rc; pg++) {
		uint32_t *row = &pgs[pg * copies];

		memcpy(row, &map->pgs[pg * was], was * sizeof(*row));
		for (uint32_t k = was; k < copies && !rc; k++)
			rc = fill_place(map, l, row, k, k);
	}
	free(l);
	if (rc) {
		free(pgs);
		return rc;
	}
	free(map->pgs);
	map->pgs = pgs;
	map->replicas = copies;
	return 0;
}

bool cfs_map_same_groups(const struct cfs_map *a, const struct cfs_map *b)
{
	return a->n_pgs == b->n_pgs && a->replicas == b->replicas &&
	       !memcmp(a->pgs, b->pgs, (size_t)a->n_pgs * a->replicas * sizeof(*a->pgs));
}

uint32_t cfs_map_pgs_of(const struct cfs_map *map, uint32_t id)
{
	uint32_t count = 0;

	for (uint32_t pg = 0; pg < map->n_pgs; pg++)
		count += map->pgs[pg * map->replicas] == id;
	return count;
}
