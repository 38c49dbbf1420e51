// SPDX-License-Identifier: MIT
/* watch.c - at all times, acknowledged data exists and the health report does not overstate. */
#include "bucket.h"
#include "selftests/lib/c/store_recount.h"
#include "server/meta/objects.h"
#include "server/recovery/owners.h"

#include <jansson.h>

#define WATCH_NS (250 * MS)
/* A node is down after 1.5 s of silence, and a follower passes a report on for 4 s. */
#define HEALTH_STALE_NS (6 * SECOND)

bool says_healthy(const struct server *s)
{
	json_t *report =
		s->serving && is_metadata(s) ? cfs_health_json(s->node->cluster.health) : NULL;
	const char *state = json_string_value(json_object_get(report, "state"));
	const bool healthy = state && !strcmp(state, "healthy");

	json_decref(report);
	return healthy;
}

bool warns_of(const char *text)
{
	json_t *report = leader() ? cfs_health_json(leader()->node->cluster.health) : NULL;
	const json_t *warnings = json_object_get(report, "warnings");
	bool found = false;

	for (size_t i = 0; i < json_array_size(warnings); i++)
		found |= strstr(json_string_value(json_array_get(warnings, i)), text) != NULL;
	json_decref(report);
	return found;
}

/* True if the object has lacked a replica for longer than a report may be stale. */
static bool check_object(struct object *o)
{
	const enum cfs_pool_id pool = cfs_pg_pool(cfs_oid_pg(&o->oid));
	/* A lone server cannot know that it is cut off, and has all its replicas. */
	const bool alone = world->map->n_nodes == 1;
	const uint32_t stored =
		truth_good(o, &(struct harm){ .ignore_rot = true, .ignore_isolation = alone });
	const uint32_t good = world->n_rots ? truth_good(o, &(struct harm){ 0 }) : stored;

	if (good < cfs_pool_code(pool).data && !world->outage &&
	    !(o->written_in_isolation &&
	      truth_good(o, &(struct harm){ .ignore_isolation = true }) >=
		      cfs_pool_code(pool).data))
		fail("object " OID_FORMAT " has only %u good replicas", OID_ARGS(o->oid), good);
	if (stored >= world->map->pools[pool].width)
		o->lacking_ns = 0;
	else if (!o->lacking_ns)
		o->lacking_ns = now();
	return o->lacking_ns && now() > o->lacking_ns + HEALTH_STALE_NS;
}

/* Servers that were rolled back can make a newer map that lacks the pools of later objects. */
static bool is_beyond_map(const struct object *o)
{
	struct cfs_placement group;

	return world->outage &&
	       !cfs_map_locate(world->map, cfs_map_group(world->map, &o->oid), &group);
}

/*
 * The search follows the trash and the uploads of added shards at its own pace, and decides itself
 * whether an expiry was right.
 */
static bool was_just_released(const struct object *o)
{
	const uint32_t shard = cfs_oid_shard(&o->oid);
	const struct server *s = world->shape.search ? leader_of(shard) : NULL;
	struct cfs_object_info info;

	return s && (cfs_meta_object(member_of(s, shard)->replica.meta, &o->oid, &info) ||
		     !info.referenced || info.entry.blob);
}

void watch_now(void)
{
	const struct object *overdue = NULL;

	follow_map();
	bucket_watch();
	for_each_object(o)
	{
		if (o->state == OBJECT_LIVE && !o->blob && !o->staged && !is_beyond_map(o) &&
		    check_object(o) && !was_just_released(o))
			overdue = o;
	}
	for_each_server(s)
	{
		if (overdue && says_healthy(s))
			fail("node %u reports healthy, but " OID_FORMAT " lacks a replica",
			     s->index, OID_ARGS(overdue->oid));
	}
}

void watch_stores(void)
{
	for (uint32_t i = 0; world->map && i < world->map->n_targets; i++) {
		const uint32_t target = world->map->targets[i].id;
		const char *wrong = store_of(target) ? cfs_store_recount(store_of(target)) : NULL;

		if (wrong)
			fail("target %u has a wrong count of %s", target, wrong);
	}
}

static void watch(void *arg)
{
	cfs_sim_at(world->sim,
		   now() + (world->shape.uniform || world->shape.search ? 8 : 1) * WATCH_NS, watch,
		   arg);
	watch_now();
}

void watch_start(void)
{
	watch(NULL);
}
