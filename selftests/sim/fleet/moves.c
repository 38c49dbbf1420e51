// SPDX-License-Identifier: MIT
/* moves.c - directed tests of one object whose group moves, or loses a disk. */
#include "script.h"

#include "server/cluster/map/map.h"

#include <sys/stat.h>

#define METADATA 3U
#define OBJECT_BYTES 8192U
#define QUIET_NS (40 * SECOND) /* the sweeps that follow a start are over by then */
#define LATE_NS (LEASE_MS * MS * 30)

/* Only the storage nodes hold data, so that any holders can be stopped. */
static struct subject {
	struct client *client;
	struct file file;
	uint32_t pg;
	struct cfs_placement group;
} subject;

/* A client stores the object on @slots targets. False if the world has failed. */
static bool begin(uint64_t seed, unsigned copies, uint32_t slots)
{
	const struct shape shape = {
		.nodes = 8, .metadata = METADATA, .copies = copies, .uniform = true
	};
	struct subject *s = &subject;

	world_begin(seed, &shape);
	for (uint32_t id = 0; id < METADATA; id++)
		admin_run((struct command){ .action = CFS_MEMBER_TARGET_DRAIN, .id = id });
	settle(false);
	for_each_server(server) server->node->host.p.no_balance =
		true; /* it would undo the moves */
	script_begin();
	run_for(QUIET_NS);
	*s = (struct subject){ .client = &world->clients[0], .file.len = OBJECT_BYTES };
	if (world->failed || !cfs_map_locate(world->map, s->pg, &s->group) ||
	    script_create(s->client, &s->file, S_IFREG | 0644, NULL) ||
	    script_write(s->client, &s->file, s->pg, slots))
		fail("the object cannot be written");
	return !world->failed;
}

static void commit(void)
{
	if (script_commit(subject.client, &subject.file))
		fail("the object cannot be committed");
}

static void end(void)
{
	for_each_server(s) server_start(s);
	dismiss_clients();
	settle(true);
	verify_stored_bytes();
}

static struct server *first_holder(uint32_t slot)
{
	return server_of(subject.group.holders[slot].target);
}

static bool is_stored_on(uint32_t target)
{
	return store_of(target) && cfs_store_has(store_of(target), &subject.file.object->oid);
}

/* Gives @slot to a target that the group has not used, and returns its id. */
static uint32_t move_slot(struct cfs_map *map, uint32_t slot)
{
	struct cfs_placement group;
	uint64_t used = (1U << METADATA) - 1;
	uint32_t index;

	CFS_ASSERT(cfs_map_locate(map, subject.pg, &group));
	for (uint32_t i = 0; i < group.n_holders; i++)
		used |= 1ULL << group.holders[i].index;
	for (uint32_t i = 0; i < subject.group.width; i++)
		used |= 1ULL << subject.group.holders[i].index;
	index = (uint32_t)__builtin_ctzll(~used);
	CFS_ASSERT(!cfs_map_move(map, subject.pg, slot, index));
	return map->targets[index].id;
}

static void propose(struct cfs_map *map)
{
	if (cfs_membership_propose(leader()->node->cluster.membership, map))
		fail("the leader takes no new map");
	cfs_map_put(map);
}

/* Two slots move, and both previous holders stop before a copy is made. Returns a new holder. */
static uint32_t move_and_stop(void)
{
	struct cfs_map *map = cfs_map_copy(leader()->node->host.map);
	const uint32_t target = move_slot(map, 0);

	move_slot(map, 1);
	propose(map);
	world->outage = true;
	server_crash(first_holder(0), CFS_SIM_KILL);
	server_crash(first_holder(1), CFS_SIM_KILL);
	return target;
}

void scenario_previous_holders_down(uint64_t seed)
{
	uint32_t target, status;

	if (!begin(seed, 2, 2))
		return;
	commit();
	target = move_and_stop();
	run_for(3 * SECOND);
	script_fetch_map(subject.client);
	status = script_read(subject.client, &subject.file, target);
	if (status != ENODEV)
		fail("a read of an object on down targets ends with status %u", status);
	end();
}

static bool is_about_to_be_cleaned(void)
{
	const struct cfs_node *n = leader()->node;

	return cfs_recovery_verdict(n->cluster.recovery, n->host.map, subject.pg) ==
	       CFS_GROUP_IS_CLEAN;
}

static bool first_holder_is_swept(void)
{
	return !is_stored_on(subject.group.holders[0].target);
}

void scenario_clean_and_move(uint64_t seed)
{
	struct cfs_map *map;

	if (!begin(seed, 2, 2))
		return;
	commit();
	map = cfs_map_copy(leader()->node->host.map);
	move_slot(map, 0);
	propose(map);
	for (const uint64_t end_ns = now() + QUIET_NS; !is_about_to_be_cleaned() && now() < end_ns;)
		cfs_sim_step(world->sim);
	if (!is_about_to_be_cleaned())
		fail("the moved group is not verified");
	map = cfs_map_copy(leader()->node->host.map);
	cfs_map_clean(map, subject.pg);
	move_slot(map, 1);
	propose(map);
	if (!run_until(first_holder_is_swept, QUIET_NS))
		fail("the previous holder keeps its replica");
	end();
}

/* The object is in no table yet, so counting the group does not find its missing replica. */
void scenario_uncommitted_replica(uint64_t seed)
{
	const struct cfs_holder *holder = &subject.group.holders[0];
	uint64_t incarnation, end_ns;

	if (!begin(seed, 2, 2))
		return;
	incarnation = world->map->targets[holder->index].incarnation;
	server_crash(first_holder(0), CFS_SIM_POWER);
	server_format(first_holder(0), 0);
	server_start(first_holder(0));
	for (end_ns = now() + QUIET_NS; !is_stored_on(holder->target) && !world->failed;) {
		if (leader()->node->host.map->targets[holder->index].incarnation != incarnation &&
		    says_healthy(leader()))
			fail("healthy, but an object that may be committed lacks a replica");
		if (now() > end_ns)
			fail("the replaced disk does not get the uncommitted object");
		run_for(MS);
	}
	commit();
	end();
}

static void lose_first_disk(void)
{
	world->outage = true;
	server_crash(first_holder(0), CFS_SIM_POWER);
	server_format(first_holder(0), 0);
	server_start(first_holder(0));
	run_for(LATE_NS);
}

static void expect_refusal(void)
{
	const uint32_t status = script_commit(subject.client, &subject.file);

	if (status != ENOMEDIUM)
		fail("the commit of an object that may be gone ends with status %u", status);
}

static bool first_holder_is_down(void)
{
	return leader() && !cfs_map_group_up(leader()->node->host.map, subject.pg);
}

/* The leader changes too, and its successor has followed the maps only as a follower. */
void scenario_commit_after_loss(uint64_t seed)
{
	struct server *old_leader;

	if (!begin(seed, 1, 1))
		return;
	subject.file.object->map_epoch = subject.client->map->epoch;
	world->outage = true;
	server_crash(first_holder(0), CFS_SIM_POWER);
	if (!run_until(first_holder_is_down, QUIET_NS))
		fail("the target stays up");
	expect_refusal();
	lose_first_disk();
	expect_refusal();
	old_leader = leader();
	server_crash(old_leader, CFS_SIM_KILL);
	run_for(LATE_NS);
	server_start(old_leader);
	expect_refusal();
	end();
}

/* A restart of one holder costs no rewrite, unlike a move that forgets both. */
void scenario_commit_after_departure(uint64_t seed)
{
	if (!begin(seed, 2, 2))
		return;
	subject.file.object->map_epoch = subject.client->map->epoch;
	server_crash(first_holder(0), CFS_SIM_KILL);
	server_start(first_holder(0));
	run_for(LATE_NS);
	commit();
	script_fetch_map(subject.client);
	subject.file.object->state = OBJECT_UNSURE;
	if (script_remove(subject.client, &subject.file, false) ||
	    script_create(subject.client, &subject.file, S_IFREG | 0644, NULL) ||
	    script_write(subject.client, &subject.file, subject.pg, 2))
		fail("a second object cannot be written");
	if (world->failed)
		return;
	subject.file.object->map_epoch = subject.client->map->epoch;
	move_and_stop();
	run_for(LATE_NS);
	expect_refusal();
	end();
}

static bool counts_a_loss(void)
{
	struct cfs_census census;

	cfs_recovery_census(leader()->node->cluster.recovery, &census);
	return census.counts.lost && !says_healthy(leader());
}

/* A client of 0.5 states no epoch, so it commits into a group that is clean again. */
void scenario_read_of_missing_object(uint64_t seed)
{
	if (!begin(seed, 1, 1))
		return;
	lose_first_disk();
	commit();
	script_fetch_map(subject.client);
	if (counts_a_loss() || script_read(subject.client, &subject.file,
					   subject.group.holders[0].target) != CFS_E_NOOBJECT)
		fail("the object is not missing unnoticed");
	if (!run_until(counts_a_loss, 5 * SECOND))
		fail("a read has failed, but health knows of no loss");
	if (script_remove(subject.client, &subject.file, false))
		fail("the lost file cannot be removed");
	end();
}
