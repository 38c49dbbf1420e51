// SPDX-License-Identifier: MIT
/* split.c - groups are split under verifying writers and faults. */
#include "fleet.h"

#define SPLITS 2u

static void want_splits(void)
{
	const struct cfs_map_pool *pool = &world->map->pools[CFS_POOL_REPLICATED];

	world->split_slots = (pool->n_pgs * pool->width << SPLITS) / world->map->n_targets;
	for_each_server(s) s->node->host.p.split_slots = world->split_slots;
}

void scenario_split(uint64_t seed, unsigned nodes)
{
	const struct shape shape = storm_shape(seed, nodes);

	world_begin(seed, &shape);
	if (world->failed)
		return;
	world->workload = WORK_MIXED;
	run_for(2 * SECOND);
	want_splits();
	faults_start(true);
	admin_start();
	run_for((20 + pick(20)) * SECOND);
	faults_end();
	run_for(3 * SECOND);
	dismiss_clients();
	settle(true);
	if (!world->map->pools[CFS_POOL_REPLICATED].split)
		fail("no group has been split");
	verify_stored_bytes();
}
