// SPDX-License-Identifier: MIT
/* faults.c - seeded failures, never more at once than the replicas that really exist allow. */
#include "fleet.h"

#define ROT_BYTES 64u

/* Half of the nodes return only after they have been marked out. */
static void schedule_return(struct server *s)
{
	s->back_ns = now() + (1 + pick(pick(2) ? 2500 : 15000)) * MS;
}

void fault_stop(struct server *s, enum cfs_sim_crash how)
{
	watch_now();
	server_crash(s, how);
	schedule_return(s);
	world->harmed_ns = now();
}

void fault_end(struct server *s)
{
	if (s->isolated) {
		trace("node %u is reachable again", s->index);
		cfs_sim_net_isolate(s->machine, false);
	}
	s->isolated = false;
	for_each_server(other)
	{
		if (other->isolated)
			cfs_sim_net_partition(s->machine, other->machine, true);
	}
	s->back_ns = 0;
	server_start(s);
}

/*
 * Clients that still reach a node can write to it by an outdated map. With two such nodes, a new
 * object could lack more than its redundancy.
 */
static void isolate(struct server *s)
{
	bool clients_too = pick(2);

	for_each_server(other) clients_too |= other->isolated;
	trace("node %u is cut off from the servers%s", s->index, clients_too ? " and clients" : "");
	watch_now();
	cfs_sim_net_isolate(s->machine, true);
	for (unsigned i = 0; i < CLIENTS && !clients_too; i++)
		cfs_sim_net_partition(s->machine, world->clients[i].machine, false);
	s->isolated = true;
	schedule_return(s);
	world->harmed_ns = now();
}

static void rot(void)
{
	static uint8_t bytes[OBJECT_BYTES_MAX];
	const struct object *o = world->clients[pick(CLIENTS)].files[pick(32)].object;
	const uint8_t *disk, *end;
	struct cfs_placement group;
	const struct server *s;
	struct rot rot;
	uint32_t slot, index;

	if (!o || world->n_rots == ROTS_MAX ||
	    !cfs_map_locate(world->map, cfs_map_group(world->map, &o->oid), &group))
		return;
	/* Other fragments may be padding, which cannot be found on the disk. */
	slot = group.pool ? 0 : pick(group.width);
	rot = (struct rot){ group.holders[slot].target, cfs_oid_stored(&o->oid, slot) };
	s = server_of(rot.target);
	if (!is_reachable(s) || !cfs_store_has(store_of(rot.target), &rot.stored) ||
	    truth_victim(&(struct harm){ .rot = &rot }, false))
		return;
	trace("rot in " OID_FORMAT " on target %u", OID_ARGS(rot.stored), rot.target);
	truth_bytes(o, slot, bytes);
	index = rot.target / DISK_ID_STEP;
	disk = cfs_sim_disk_bytes(s->disks[index]);
	end = disk + s->disk_bytes[index];
	/* The cleaner packs small objects at any offset. */
	for (const uint8_t *at = disk; (at = memmem(at, (size_t)(end - at), bytes, ROT_BYTES));)
		cfs_sim_disk_rot(s->disks[index], (uint64_t)(at - disk), ROT_BYTES, 1);
	world->rots[world->n_rots++] = rot;
}

/* A metadata server with an empty disk rejoins only while all the others are up. */
static bool blocks_rejoin(const struct server *s)
{
	for_each_server(other)
	{
		if (is_metadata(s) && is_metadata(other) &&
		    !(other->serving && other->node->host.map))
			return true;
	}
	return false;
}

static void harm_server(struct server *s)
{
	const bool redundant = !truth_victim(&(struct harm){ .server = s }, false);
	const bool may_destroy = redundant && world->shape.copies > 1 && !blocks_rejoin(s);
	const uint32_t dice = pick(10);

	if (!is_reachable(s) || !truth_keeps_quorum(s) || (!redundant && world->shape.copies > 1))
		return;
	world->outage |= world->shape.copies == 1;
	world->counts.faults++;
	if (dice < 3) {
		isolate(s);
		return;
	}
	fault_stop(s, dice < 5 ? CFS_SIM_KILL : CFS_SIM_POWER);
	if (dice == 3 && s->n_disks < DISKS_MAX) {
		trace("node %u gets another disk", s->index);
		server_add_disk(s);
	} else if (dice >= 8 && may_destroy && !is_metadata(s) && pick(2)) {
		trace("node %u is lost", s->index);
		s->lost = true;
	} else if (dice >= 8 && may_destroy) {
		trace("node %u gets a replacement disk", s->index);
		server_format(s, pick(s->n_disks));
	}
}

static void blackout(void)
{
	trace("every node loses power");
	world->outage = true;
	for_each_server(s)
	{
		if (!is_reachable(s))
			continue;
		fault_stop(s, CFS_SIM_POWER);
		s->back_ns = now() + (1 + pick(pick(8) ? 1000 : 10000)) * MS;
	}
}

static void inject(void *arg)
{
	const uint32_t dice = pick(60);
	struct server *s = &world->servers[pick(world->n_servers)];

	if (!world->stormy || world->failed)
		return;
	cfs_sim_at(world->sim, now() + (1 + pick(pick(3) ? 2000 : 100)) * MS, inject, arg);
	follow_map();
	if (dice < 8)
		cfs_sim_net_cut(s->machine, world->servers[pick(world->n_servers)].machine);
	else if (dice < 16 && !world->outage)
		rot();
	else if (dice == 16 && truth_keeps_quorum(NULL) && !pick(2))
		blackout();
	else if (!world->outage || world->shape.copies == 1)
		harm_server(dice < 24 && leader() ? leader() : s);
}

static void end_due_faults(void *arg)
{
	bool all_back = true;

	for_each_server(s)
	{
		if (s->back_ns && now() >= s->back_ns)
			fault_end(s);
		all_back &= is_reachable(s) || s->lost || s->removed;
	}
	world->outage &= !all_back;
	cfs_sim_at(world->sim, now() + 50 * MS, end_due_faults, arg);
}

void faults_start(bool random)
{
	world->stormy = true;
	end_due_faults(NULL);
	if (random)
		inject(NULL);
}

void faults_end(void)
{
	trace("the faults end");
	world->stormy = false;
	for_each_server(s) fault_end(s);
}
