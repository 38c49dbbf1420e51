// SPDX-License-Identifier: MIT
/*
 * digest.c - keeps a store's group digests in step with the map, and reads them.
 *
 * The digests are not stored. They are built from the index after each start and each split.
 */
#include "server/target/service_i.h"

#include "server/store/label.h"

#include <errno.h>

#define STEP_PAUSE_NS (CFS_NSEC_PER_MSEC / 2) /* about as long as a step takes */

static bool has_redundancy(const struct cfs_map *map)
{
	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		if (pool->n_pgs && pool->width > 1)
			return true;
	return false;
}

static void resume(struct cfs_timer *timer)
{
	struct cfs_local_target *t = cfs_container_of(timer, struct cfs_local_target, digests);

	cfs_digests_follow(t, t->home->map);
}

void cfs_digests_follow(struct cfs_local_target *t, const struct cfs_map *map)
{
	struct cfs_clock *clock = t->home->clock;

	if (!map || !has_redundancy(map) || cfs_store_build_digests(t->store, map) != -EAGAIN)
		return;
	t->digests.fn = resume;
	cfs_timer_set(clock, &t->digests, cfs_clock_boot_ns(clock) + STEP_PAUSE_NS);
}

/* A digest includes corrupt replicas, so it says nothing about their group. */
static bool has_corrupt(const struct cfs_damage *damage, uint32_t pg)
{
	if (damage->corrupt.count > CFS_CORRUPT_FEW)
		return true;
	for (uint32_t i = 0; i < damage->corrupt.count; i++)
		if (cfs_group_has(pg, &damage->corrupt.oids[i]))
			return true;
	return false;
}

uint32_t cfs_digest_execute(struct cfs_request *r, const struct cfs_map *map)
{
	struct cfs_store *store = r->target->store;
	int rc;

	if (!map || !cfs_map_has_group(map, r->digest.pg) ||
	    has_corrupt(&r->target->damage, r->digest.pg))
		return ENODATA;
	rc = cfs_store_build_digests(store, map);
	if (rc)
		return rc == -EAGAIN ? EAGAIN : ENODATA;
	return (uint32_t)-cfs_store_group_digest(store, r->digest.pg, r->digest.slot,
						 r->digest.result);
}
