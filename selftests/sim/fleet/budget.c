// SPDX-License-Identifier: MIT
/* budget.c - the drives' budgets, and what goes first. Time is virtual, so rates are exact counts. */
#include "lasting.h"

#include <sys/stat.h>

#define NODES 7u
#define METADATA 3u
#define OBJECTS 768u
/* An object a second, as at the lowest rate that can be configured. No client is active. */
#define SLOW_RATE (OBJECT_BYTES_MAX / CFS_TASKS_IDLE_FACTOR)
#define WINDOW_S 100u

static void set_drive_rate(uint64_t rate)
{
	for_each_server(s)
	{
		if (s->node)
			cfs_tasks_set_rates(&s->node->tasks, 0, rate);
	}
}

static bool is_on_last_node(uint32_t pg)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(world->map, pg, &group));
	return server_of(group.holders[0].target)->index == NODES - 1 ||
	       server_of(group.holders[1].target)->index == NODES - 1;
}

/* With @one_group, all objects of the last node are in one, so its rebuild leaves scans free. */
static void begin(uint64_t seed, bool one_group)
{
	const struct shape shape = { .nodes = NODES, .metadata = METADATA, .copies = 2 };
	static struct file files[OBJECTS];
	uint32_t chosen = UINT32_MAX;

	world_begin(seed, &shape);
	script_begin();
	for (uint32_t i = 0; i < OBJECTS && !world->failed; i++) {
		uint32_t pg = i % world->map->pools[CFS_POOL_REPLICATED].n_pgs;

		if (one_group && is_on_last_node(pg))
			pg = chosen = cfs_min(chosen, pg);
		files[i] = (struct file){ .name = i, .len = OBJECT_BYTES_MAX };
		if (script_create(&world->clients[1], &files[i], S_IFREG | 0644, NULL) ||
		    script_write(&world->clients[1], &files[i], pg, shape.copies) ||
		    script_commit(&world->clients[1], &files[i]))
			fail("an object cannot be written");
	}
	dismiss_clients();
	run_for(2 * SECOND);
}

static uint64_t count(const struct server *s, enum cfs_service_counter counter)
{
	return cfs_service_count(s->node->host.service, counter);
}

static bool is_late(void)
{
	return warns_of("scrub");
}

static bool is_on_time(void)
{
	return !is_late();
}

void scenario_drive_budget(uint64_t seed)
{
	uint64_t before[NODES];

	begin(seed, false);
	if (is_late())
		fail("a scrub that keeps its schedule is called late");
	set_drive_rate(SLOW_RATE);
	for_each_server(s) before[s->index] = count(s, CFS_COUNT_SCRUBBED_BYTES);
	run_for(WINDOW_S * SECOND);
	for_each_server(s)
	{
		const uint64_t bytes = count(s, CFS_COUNT_SCRUBBED_BYTES) - before[s->index];
		const uint64_t budget = (uint64_t)OBJECT_BYTES_MAX * WINDOW_S * s->n_disks;

		if (bytes < budget * 3 / 4 || bytes > budget * 9 / 8)
			fail("%u drives scrub %" PRIu64 " bytes on a budget of %" PRIu64,
			     s->n_disks, bytes, budget);
	}
	if (!is_late())
		fail("health does not report the late scrub");
	set_drive_rate(0);
	if (!run_until(is_on_time, 60 * SECOND))
		fail("the scrub does not catch up");
}

static unsigned rebuild_pulls, move_pulls;

static void note_pull(uint32_t pg)
{
	struct cfs_placement group;

	follow_map();
	CFS_ASSERT(cfs_map_locate(world->map, pg, &group));
	if (cfs_group_only_moves(&group))
		move_pulls++;
	else
		rebuild_pulls++;
}

static struct cfs_census census(void)
{
	struct cfs_census ret = { .uncounted = true };

	if (leader())
		cfs_recovery_census(leader()->node->cluster.recovery, &ret);
	return ret;
}

static bool rebuilds(void)
{
	return census().rebuilt > 0;
}

/* A node is lost while another is being drained. */
void scenario_rebuild_first(uint64_t seed)
{
	struct server *lost;
	uint64_t left;

	begin(seed, true);
	if (world->failed)
		return;
	lost = &world->servers[NODES - 1];
	set_drive_rate(SLOW_RATE);
	admin_run((struct command){ .action = CFS_MEMBER_DRAIN, .id = NODES - 2 });
	run_for(5 * SECOND);
	server_crash(lost, CFS_SIM_KILL);
	if (!run_until(rebuilds, 60 * SECOND))
		fail("no rebuild begins");
	run_for(12 * SECOND); /* for the batches that were under way */
	left = census().to_rebuild;
	rebuild_pulls = move_pulls = 0;
	world->on_pull = note_pull;
	run_for(5 * SECOND);
	world->on_pull = NULL;
	if (!census().to_rebuild || census().to_rebuild >= left ||
	    census().counts.repairable == census().to_rebuild || move_pulls)
		fail("%u pulls move data beside %u of a rebuild, which goes from %" PRIu64
		     " to %" PRIu64 " of %" PRIu64,
		     move_pulls, rebuild_pulls, left, census().to_rebuild,
		     census().counts.repairable);
	set_drive_rate(0);
	server_start(lost);
	settle(true);
	verify_stored_bytes();
}

/* Of the objects in one of a scan's three batches, how many the last node has. */
static unsigned count_pulled(unsigned batch)
{
	const struct cfs_store *store = store_of(NODES - 1);
	unsigned pulled = 0;

	for (unsigned i = batch * OBJECTS / 3; store && i < (batch + 1) * OBJECTS / 3; i++)
		pulled += cfs_store_has(store, &world->objects[i].oid);
	return pulled;
}

static unsigned awaited_batch;

static bool batch_has_begun(void)
{
	return count_pulled(awaited_batch);
}

static void await_batch(unsigned batch)
{
	awaited_batch = batch;
	if (!run_until(batch_has_begun, 600 * SECOND))
		fail("the repair does not reach batch %u", batch);
}

/* Puts all objects in a group of the last node and another storage node, and returns that node. */
static struct server *fill_one_group(void)
{
	static struct file files[OBJECTS];
	struct cfs_placement group;
	uint32_t pg = 0;

	for (;; pg++) {
		CFS_ASSERT(cfs_map_locate(world->map, pg, &group));
		if (group.holders[0].target == NODES - 1 && group.holders[1].target >= METADATA)
			break;
	}
	for (uint32_t i = 0; i < OBJECTS && !world->failed; i++) {
		files[i] = (struct file){ .name = i, .len = OBJECT_BYTES_MAX };
		if (script_create(&world->clients[1], &files[i], S_IFREG | 0644, NULL) ||
		    script_write(&world->clients[1], &files[i], pg, group.width) ||
		    script_commit(&world->clients[1], &files[i]))
			fail("an object cannot be written");
	}
	return server_of(group.holders[1].target);
}

/* A new disk cannot reach its source for a part of the first batch. A batch takes 85 seconds. */
void scenario_repeated_pull(uint64_t seed)
{
	const struct shape shape = {
		.nodes = NODES, .metadata = METADATA, .copies = 2, .uniform = true
	};
	struct server *source, *replaced;

	world_begin(seed, &shape);
	settle(false);
	script_begin();
	if (world->failed)
		return;
	source = fill_one_group();
	replaced = &world->servers[NODES - 1];
	dismiss_clients();
	server_crash(replaced, CFS_SIM_KILL);
	server_format(replaced, 0);
	server_start(replaced);
	set_drive_rate(3ull * SLOW_RATE);
	await_batch(0);
	cfs_sim_net_refuse(source->machine, true);
	cfs_sim_net_cut(source->machine, replaced->machine);
	run_for(2 * SECOND);
	cfs_sim_net_refuse(source->machine, false);
	await_batch(1);
	if (count_pulled(0) == OBJECTS / 3)
		fail("no pull has failed");
	await_batch(2);
	if (count_pulled(0) != OBJECTS / 3)
		fail("failed pulls wait for the end of the scan");
	set_drive_rate(0);
	settle(true);
	verify_stored_bytes();
}
