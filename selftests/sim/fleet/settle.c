// SPDX-License-Identifier: MIT
/* settle.c - without further faults, the stores end up holding exactly what map and files need. */
#include "bucket.h"

#include "server/cluster/map/planner.h"

#define SETTLE_LIMIT_NS (400 * SECOND)
#define REPLACE_NS (100 * SECOND)
#define PAGE 256u

static uint64_t began_ns;
static char obstacle[160];
#define NOT_YET(...) (snprintf(obstacle, sizeof(obstacle), __VA_ARGS__), false)

/* The fewest slots of a group that the fullest rack must take. */
static uint32_t rack_limit(const struct cfs_map *map, uint32_t width)
{
	bool counted[SERVERS_MAX] = { false };
	uint32_t nodes[SERVERS_MAX] = { 0 }, limit = 0;

	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++) {
		const struct server *s = server_of(t->id);

		if (t->state == CFS_TARGET_IN && !counted[s->index]) {
			counted[s->index] = true;
			nodes[s->rack[0] ? (unsigned)(s->rack[1] - '0') : s->index]++;
		}
	}
	for (uint32_t placed = 0; placed < width && limit < width; limit++)
		for (unsigned rack = 0; rack < SERVERS_MAX; rack++)
			placed += nodes[rack] > limit;
	return limit;
}

/* Lost nodes come back with empty disks if a pool needs them, or an empty group had no others. */
static void replace_lost_nodes(void)
{
	for_each_server(s)
	{
		if (!s->lost || s->leaving)
			continue;
		for (unsigned disk = 0; disk < s->n_disks; disk++)
			server_format(s, disk);
		s->lost = false;
		server_start(s);
	}
}

static bool group_is_placed(uint32_t pg, uint32_t per_rack)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(world->map, pg, &group));
	if (cfs_map_group_up(world->map, pg) < group.data && now() > began_ns + REPLACE_NS)
		replace_lost_nodes();
	if (group.dirty || group.n_holders != group.width)
		return NOT_YET("group %x is dirty", pg);
	for (const struct cfs_holder *a = group.holders; a < group.holders + group.width; a++) {
		const struct server *s = server_of(a->target);
		uint32_t in_rack = 1;

		if (!a->up || world->map->targets[a->index].state != CFS_TARGET_IN)
			return NOT_YET("group %x is on target %u", pg, a->target);
		for (const struct cfs_holder *b = group.holders; b < a; b++) {
			if (server_of(b->target) == s)
				return NOT_YET("group %x is twice on node %u", pg, s->index);
			in_rack += s->rack[0] && !strcmp(s->rack, server_of(b->target)->rack);
		}
		if (in_rack > per_rack)
			return NOT_YET("group %x crowds rack %s", pg, s->rack);
	}
	return true;
}

static bool groups_are_placed(void)
{
	const struct cfs_map *map = world->map;

	for (enum cfs_pool_id pool = 0; pool < CFS_POOLS; pool++)
		if (cfs_plan_nodes(map) < map->pools[pool].width)
			replace_lost_nodes();
	for (enum cfs_pool_id pool = 0; pool < CFS_POOLS; pool++) {
		const uint32_t per_rack = rack_limit(map, map->pools[pool].width);

		for (uint32_t i = 0; i < map->pools[pool].n_pgs; i++)
			if (!group_is_placed(cfs_map_pg(map, pool, i), per_rack))
				return false;
	}
	for (uint32_t i = 0; i < map->n_nodes; i++)
		if (map->nodes[i].leaving)
			return NOT_YET("node %u is still leaving", map->nodes[i].id);
	return true;
}

static int note_extent(void *arg, uint64_t ino, const struct cfs_extent *extent)
{
	struct object *o = truth_find(&extent->oid);

	(void)arg;
	if (!o || o->state == OBJECT_DEAD)
		fail("inode %" PRIu64 " has the dead object " OID_FORMAT, ino,
		     OID_ARGS(extent->oid));
	else
		o->in_file = true;
	return 0;
}

/* Once the sessions have ended, the extents decide what was left open. */
static void resolve_objects(struct cfs_meta *meta)
{
	for_each_object(o) o->in_file = false;
	cfs_meta_walk_extents(meta, note_extent, NULL);
	for_each_object(o)
	{
		if (o->state == OBJECT_LIVE && !o->in_file)
			fail("the committed object " OID_FORMAT " is in no file", OID_ARGS(o->oid));
		o->state = o->in_file ? OBJECT_LIVE : OBJECT_DEAD;
	}
}

static bool is_needed(uint32_t target, const struct cfs_oid *stored)
{
	const struct cfs_oid oid = cfs_oid_object(stored);
	const struct object *o = truth_find(&oid);
	struct cfs_placement group;

	if (!o || o->state != OBJECT_LIVE || o->evicted ||
	    !cfs_map_locate(world->map, cfs_map_group(world->map, &oid), &group))
		return stored->owner == CFS_OID_OWNER_META;
	for (uint32_t slot = 0; slot < group.width; slot++)
		if (group.holders[slot].target == target)
			return cfs_holder_keeps(&group.holders[slot], stored);
	return false;
}

static bool has_no_leak(uint32_t target)
{
	struct cfs_store *store = store_of(target);
	struct cfs_oid oids[PAGE];
	uint32_t lens[PAGE];
	uint64_t cursor = 0;
	int got;

	while (store && (got = cfs_store_list(store, &cursor, oids, lens, PAGE)) > 0)
		for (int i = 0; i < got; i++)
			if (!is_needed(target, &oids[i]))
				return NOT_YET("target %u keeps " OID_FORMAT, target,
					       OID_ARGS(oids[i]));
	return true;
}

static bool is_redundant(void)
{
	const struct server *s = leader();

	follow_map();
	if (!s)
		return NOT_YET("nobody leads");
	if (!groups_are_placed())
		return false;
	if (s->node->cluster.membership->planned_epoch != world->map->epoch)
		return NOT_YET("the planner does not come to rest");
	for_each_object(o)
	{
		if (o->state == OBJECT_LIVE && !o->evicted &&
		    truth_good(o, &(struct harm){ 0 }) <
			    world->map->pools[cfs_pg_pool(cfs_oid_pg(&o->oid))].width)
			return NOT_YET("object " OID_FORMAT " lacks a replica", OID_ARGS(o->oid));
	}
	replace_lost_nodes(); /* or health goes on asking for them */
	return says_healthy(s) || NOT_YET("the leader does not report healthy");
}

static bool has_no_sessions(void)
{
	struct cfs_meta_stat stat;

	if (!leader() || cfs_meta_stat(leader()->node->root->meta, &stat) || stat.sessions)
		return NOT_YET("sessions are left");
	resolve_objects(leader()->node->root->meta);
	return true;
}

static bool is_exact(void)
{
	bucket_watch();
	for (uint32_t i = 0; i < world->map->n_targets; i++)
		if (!has_no_leak(world->map->targets[i].id))
			return false;
	return is_redundant();
}

void settle(bool no_leaks)
{
	began_ns = now();
	if ((no_leaks && !run_until(has_no_sessions, SETTLE_LIMIT_NS)) ||
	    !run_until(is_redundant, SETTLE_LIMIT_NS) ||
	    (no_leaks && !run_until(is_exact, SETTLE_LIMIT_NS)))
		fail("the cluster does not settle: %s", obstacle);
	watch_stores();
}

struct stored_read {
	struct cfs_store_read read;
	bool done;
	int err;
};

static void read_done(struct cfs_store_read *read, int err)
{
	struct stored_read *r = cfs_container_of(read, struct stored_read, read);

	r->done = true;
	r->err = err;
}

static void verify_replica(const struct object *o, const struct cfs_holder *holder)
{
	static uint8_t want[OBJECT_BYTES_MAX];
	const uint32_t len = truth_bytes(o, holder->slot, want);
	struct stored_read r = { .read = { .oid = cfs_oid_stored(&o->oid, holder->slot),
					   .len = len,
					   .done = read_done } };

	cfs_store_read(store_of(holder->target), &r.read);
	while (!r.done)
		cfs_sim_step(world->sim);
	if (r.err || r.read.obj_len != len || memcmp(r.read.data, want, len) != 0)
		fail("target %u has wrong bytes for " OID_FORMAT " (%d)", holder->target,
		     OID_ARGS(r.read.oid), r.err);
	if (!r.err)
		cfs_store_read_release(store_of(holder->target), &r.read);
}

void verify_stored_bytes(void)
{
	for_each_object(o)
	{
		struct cfs_placement group;

		if (world->failed || o->state != OBJECT_LIVE || o->evicted)
			continue;
		CFS_ASSERT(cfs_map_locate(world->map, cfs_map_group(world->map, &o->oid), &group));
		for (uint32_t slot = 0; slot < group.width; slot++)
			verify_replica(o, &group.holders[slot]);
	}
}
