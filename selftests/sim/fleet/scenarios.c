// SPDX-License-Identifier: MIT
/* scenarios.c - the course of a seed, and the directed tests. The caller ends each one's world. */
#include "fleet.h"

#include "base/rng.h"
#include "server/recovery/recovery_i.h"

struct shape storm_shape(uint64_t seed, unsigned nodes)
{
	static const unsigned sizes[] = { 3, 5, 5, 6, 7, 8, 9, 12, 13, 16, 24 };
	static const unsigned copies[] = { 1, 2, 2, 2, 3, 3, 3 };
	struct shape shape;
	struct cfs_rng rng;

	cfs_rng_seed(&rng, seed);
	shape = (struct shape){ .nodes = sizes[cfs_rng_below(&rng, CFS_ARRAY_SIZE(sizes))] };
	shape.nodes = nodes ? nodes : shape.nodes;
	shape.copies = copies[cfs_rng_below(&rng, CFS_ARRAY_SIZE(copies))];
	shape.metadata = cfs_rng_below(&rng, 4) || shape.nodes < 5 ? 3 : 5;
	shape.racks = cfs_rng_below(&rng, 2) ? 2 + (unsigned)cfs_rng_below(&rng, 5) : 0;
	return shape;
}

static bool clients_rest(void)
{
	for (const struct client *c = world->clients; c < world->clients + CLIENTS; c++)
		if (c->file || c->object)
			return false;
	return true;
}

void dismiss_clients(void)
{
	world->workload = WORK_NONE;
	if (!run_until(clients_rest, 120 * SECOND))
		fail("a client does not finish");
	for (unsigned i = 0; i < CLIENTS; i++)
		client_reset(&world->clients[i]);
}

static bool scans_are_freed(void)
{
	for_each_server(s)
	{
		const struct cfs_recovery *r = s->node ? s->node->cluster.recovery : NULL;

		for (unsigned slot = 0; r && slot < SCANS_MAX; slot++)
			if (r->scans[slot])
				return false;
	}
	return true;
}

void scenario_storm(uint64_t seed, unsigned nodes)
{
	const struct shape shape = storm_shape(seed, nodes);

	world_begin(seed, &shape);
	if (world->failed)
		return;
	world->workload = WORK_MIXED;
	run_for(3 * SECOND);
	faults_start(true);
	admin_start();
	run_for((20 + pick(40)) * SECOND);
	faults_end();
	run_for(3 * SECOND);
	dismiss_clients();
	settle(true);
	verify_stored_bytes();
	if (!run_until(scans_are_freed, 30 * SECOND))
		fail("a server keeps the memory of finished scans");
}

static bool is_filled(void)
{
	return world->counts.reads == world->map->pools[CFS_POOL_REPLICATED].n_pgs;
}

void fill_groups(void)
{
	world->workload = WORK_FILL;
	if (!run_until(is_filled, 120 * SECOND))
		fail("the clients do not fill the groups");
	dismiss_clients();
}

static struct {
	bool critical[CFS_MAP_PGS_MAX], begun[CFS_MAP_PGS_MAX];
	unsigned waiting, overtaken, others;
} order;

static void note_pull(uint32_t pg)
{
	if (order.begun[pg])
		return;
	order.begun[pg] = true;
	order.waiting -= order.critical[pg];
	order.others += !order.critical[pg];
	order.overtaken += !order.critical[pg] && order.waiting;
}

/* How many of its slots the storage nodes other than @spared have. */
static unsigned replaced_slots(uint32_t pg, unsigned spared)
{
	struct cfs_placement group;
	unsigned replaced = 0;

	CFS_ASSERT(cfs_map_locate(world->map, pg, &group));
	for (uint32_t slot = 0; slot < group.width; slot++)
		replaced += group.holders[slot].target >= world->shape.metadata &&
			    group.holders[slot].target != spared;
	return replaced;
}

/* The storage node that is not among the two that share the most groups. */
static unsigned choose_spared(void)
{
	unsigned best = 0, most = 0;

	for (unsigned spared = world->shape.metadata; spared < world->n_servers; spared++) {
		unsigned shared = 0;

		for (uint32_t pg = 0; pg < world->map->pools[CFS_POOL_REPLICATED].n_pgs; pg++)
			shared += replaced_slots(pg, spared) == 2;
		best = shared >= most ? spared : best;
		most = cfs_max(most, shared);
	}
	return best;
}

/* Two disks are replaced at once, which leaves some groups with one replica and others with two. */
void scenario_repair_order(uint64_t seed)
{
	const struct shape shape = { .nodes = 6, .metadata = 3, .copies = 3, .uniform = true };
	unsigned spared;

	world_begin(seed, &shape);
	fill_groups();
	if (world->failed)
		return;
	for_each_server(s) server_crash(s, CFS_SIM_KILL);
	world->outage = true;
	spared = choose_spared();
	for (unsigned i = shape.metadata; i < shape.nodes; i++)
		if (i != spared)
			server_format(&world->servers[i], 0);
	memset(&order, 0, sizeof(order));
	for (uint32_t pg = 0; pg < world->map->pools[CFS_POOL_REPLICATED].n_pgs; pg++) {
		order.critical[pg] = replaced_slots(pg, spared) == 2;
		order.waiting += order.critical[pg];
	}
	CFS_ASSERT(order.waiting > 2 * shape.nodes);
	world->on_pull = note_pull;
	for_each_server(s) server_start(s);
	settle(false);
	/* One scan runs for each target, and those that run together may pass each other. */
	if (order.waiting || order.overtaken > 2 * shape.nodes || order.others < 4 * shape.nodes)
		fail("%u of %u groups were repaired before less redundant ones", order.overtaken,
		     order.others);
}

void scenario_quiet_restart(uint64_t seed)
{
	const struct shape shape = { .nodes = 5, .metadata = 3, .copies = 2, .uniform = true };
	struct server *first;
	uint64_t probes;

	world_begin(seed, &shape);
	fill_groups();
	run_for(30 * SECOND); /* Groups that have moved are checked once more for late writes. */
	first = leader();
	if (world->failed || !first) {
		fail("nobody leads");
		return;
	}
	probes = world->counts.requests[CFS_OP_OBJ_PROBE];
	server_crash(first, CFS_SIM_KILL);
	server_start(first);
	run_for(15 * SECOND);
	world->outage = true;
	for_each_server(s) server_crash(s, CFS_SIM_KILL);
	for_each_server(s) server_start(s);
	run_for(30 * SECOND);
	settle(false);
	if (world->counts.requests[CFS_OP_OBJ_PROBE] != probes)
		fail("an election and a restart cause %" PRIu64 " probes",
		     world->counts.requests[CFS_OP_OBJ_PROBE] - probes);
}
