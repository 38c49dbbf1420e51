// SPDX-License-Identifier: MIT
/* rest.c - without faults, all work ends, health tells the truth, and all data can be read. */
#include "search.h"

#include "server/meta/objects.h"

#define STALL_NS (30 * SECOND) /* without a new map or a pull */
#define FULL_STALL_NS (10 * SECOND) /* then the operator of a full cluster deletes files */
#define PURGE_NS (60 * SECOND) /* targets that differ too much wait for the deletions they missed */
#define REST_LIMIT_NS (1200 * SECOND) /* small limits allow only 8 moves a second */
#define VERDICT_NS (10 * SECOND)
#define POINT_NS (60 * SECOND)

static uint64_t awaited_index[SHARDS]; /* that a recovery point has to cover */
static char obstacle[320];
#define NOT_YET(...) (snprintf(obstacle, sizeof(obstacle), __VA_ARGS__), false)

json_t *health_report(void)
{
	return leader() ? cfs_health_json(leader()->node->cluster.health) : NULL;
}

bool health_is(const char *state)
{
	json_t *report = health_report();
	const char *said = json_string_value(json_object_get(report, "state"));
	const bool same = said && !strcmp(said, state);

	json_decref(report);
	return same;
}

static bool is_lost(const struct object *o)
{
	return o->doomed && !damage_is_readable(o, NO_DRIVES);
}

/* The first read may have met an old connection or map. */
static void read_again(const struct object *o)
{
	struct client *c = &world->clients[cfs_shard_of(cfs_le64_to_cpu(o->oid.owner))];
	const uint64_t end_ns = now() + NOTICE_NS;

	while (c->map && c->map->epoch < world->map->epoch && now() < end_ns && !world->failed) {
		run_for(100 * MS); /* its shard's leader may not have the map yet */
		script_fetch_map(c);
	}
	io_read(o);
}

/* Reads let the cluster learn which damage has passed, and which has not. */
static void read_objects(bool only_misread)
{
	for_each_object(o)
	{
		if (o->state != OBJECT_LIVE || (only_misread && !o->misread && !o->destroyed))
			continue;
		if (o->evicted && !o->misread && pick(8)) /* bucket_watch() checks its blob */
			continue;
		if (o->doomed && !io_read(o))
			read_again(o);
		else if (!o->doomed && !io_read_within(o, READ_NS))
			fail("object " OID_FORMAT " is lost%s", OID_ARGS(o->oid),
			     o->misread ? " after a misread" : "");
	}
}

static bool has_lost(bool only_live)
{
	for_each_object(o)
	{
		if ((!only_live || o->state == OBJECT_LIVE) && is_lost(o))
			return true;
	}
	return false;
}

static bool verdict_is_right(void)
{
	return health_is("data_lost") ? has_lost(false) : !has_lost(true);
}

static bool all_are_up(void)
{
	for_each_target(t)
	{
		if (!t->up)
			return NOT_YET("target %u is down", t->id);
	}
	return (leader() && is_calm()) || NOT_YET("there is no leader");
}

/* The previous holder keeps a copy that it cannot read, because it may read again. */
static bool keeps_lost_object(const struct cfs_move *move)
{
	for_each_object(o)
	{
		if (cfs_oid_pg(&o->oid) == move->pg && is_lost(o))
			return cfs_recovery_keeps_damage(leader()->node->cluster.recovery, move);
	}
	return false;
}

static bool placement_is_final(void)
{
	const struct cfs_map *map = world->map;

	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			if (map->targets[pool->rows[i]].state != CFS_TARGET_IN)
				return NOT_YET("target %u is still being drained",
					       map->targets[pool->rows[i]].id);
	for (const struct cfs_move *move = map->moves; move < map->moves + map->n_moves; move++)
		if (!keeps_lost_object(move))
			return NOT_YET("group %x is still moving", move->pg);
	if (leader()->node->cluster.membership->planned_epoch != map->epoch)
		return NOT_YET("the planner does not finish");
	for_each_object(o)
	{
		if (o->state == OBJECT_LIVE && !o->blob && !o->doomed &&
		    truth_good(o, &(struct harm){ 0 }) < map->pools[pool_of(o)].width)
			return NOT_YET("object " OID_FORMAT " lacks a replica", OID_ARGS(o->oid));
	}
	return true;
}

/* A shard does not grow from one member to two, which would stop when either fails. */
static bool lacks_nodes(uint32_t shard)
{
	unsigned members = 0, candidates = 0;

	for_each_server(s)
	{
		bool suits = false;

		for_each_target(t) suits |= server_of(t->id) == s && space_suits_shard(t, shard);
		members += member_of(s, shard) != NULL;
		candidates += suits && !member_of(s, shard);
	}
	return !candidates || (members == 1 && candidates == 1);
}

/* Whether a problem is real, and only the administrator can end it. */
static bool is_lasting(const char *problem)
{
	if (strstr(problem, "too few nodes are eligible"))
		return lacks_nodes((uint32_t)strtoul(problem + strlen("shard "), NULL, 10));
	if (strstr(problem, "lost") || strstr(problem, "unreadable") ||
	    strstr(problem, "cannot be read") || strstr(problem, "too many corrupt replicas"))
		return has_lost(false);
	return strstr(problem, "the cluster is full");
}

static bool health_is_final(void)
{
	json_t *report = health_report();
	const json_t *problems = json_object_get(report, "problems");
	bool final = true;

	for (size_t i = 0; i < json_array_size(problems) && final; i++) {
		const char *text = json_string_value(json_array_get(problems, i));

		if (strstr(text, "cannot form"))
			commands_remove_shard((uint32_t)strtoul(text + strlen("shard "), NULL, 10));
		final = is_lasting(text) || NOT_YET("health says: %s", text);
	}
	json_decref(report);
	return final;
}

static bool is_at_rest(void)
{
	follow_map();
	if (!commands_finish() || now() < search.commanded_ns + NOTICE_NS)
		return NOT_YET("a command is running");
	if (!staging_is_drained())
		return NOT_YET("an object is still staged");
	return all_are_up() && placement_is_final() && health_is_final();
}

/* The way out of a full cluster. False if nothing is left to delete. */
static bool delete_files(void)
{
	unsigned named = 0;

	for_each_file(f)
	{
		named += f->named;
		if (f->named && (named % 2 || f->state != FILE_COMMITTED))
			files_remove(f);
	}
	for_each_volume(v) retention_release(v);
	if (!named)
		return false;
	note("half of the files are deleted, because %s", obstacle);
	search.unblocked_ns = now();
	return true;
}

/* It changes whenever recovery gets on. */
static uint64_t progress(void)
{
	uint64_t sum = world->map->epoch << 32;

	for_each_target(t)
	{
		struct cfs_store_stat stat = { 0 };

		if (store_of(t->id))
			cfs_store_stat(store_of(t->id), &stat);
		sum += stat.objects;
	}
	return sum;
}

/* Dead objects stay for a minute while statfs shows enough space, although a target may be full. */
static bool awaits_deletions(void)
{
	for_each_file(f)
	{
		if (f->named)
			return false;
	}
	for (uint32_t shard = 0; shard < SHARDS; shard++)
		if (leader_of(shard) &&
		    cfs_meta_dying(member_of(leader_of(shard), shard)->replica.meta))
			return true;
	return false;
}

/* The count of a group waits until a target that has returned has deleted its dead objects. */
static uint64_t stall_ns(void)
{
	struct cfs_census census = { 0 };

	if (leader())
		cfs_recovery_census(leader()->node->cluster.recovery, &census);
	return census.counting ? STALL_NS + PURGE_NS : STALL_NS;
}

static void await_rest(void)
{
	const uint64_t end_ns = now() + REST_LIMIT_NS;
	uint64_t last = 0, last_ns = now();

	for (; !world->failed && !is_at_rest(); run_for(500 * MS)) {
		if (progress() != last || awaits_deletions() ||
		    (now() > last_ns + FULL_STALL_NS && space_is_tight() && delete_files()))
			last_ns = now();
		last = progress();
		if (now() > last_ns + stall_ns() || now() > end_ns)
			fail("the cluster does not come to rest%s: %s",
			     has_lost(false) ? " around lost data" : "", obstacle);
	}
}

bool rest(void)
{
	const bool said_lost = health_is("data_lost");

	note("all passing faults end");
	search.resting = true;
	outages_end();
	damage_end();
	if (!run_until(all_are_up, 2 * STALL_NS))
		fail("the cluster does not return: %s", obstacle);
	for_each_file(f)
	{
		if (f->state == FILE_WRITTEN)
			files_commit(f);
	}
	read_objects(true);
	if (!run_until(verdict_is_right, VERDICT_NS))
		fail(has_lost(true) ? "reads have failed, but health does not say data_lost" :
				      "all data has been read, but health still says data_lost");
	reach_if(said_lost && !has_lost(false), RARE_LOSS_WITHDRAWN);
	await_rest();
	search.resting = false;
	reach_if(!world->failed && has_lost(true), RARE_REST_WITH_LOST_DATA);
	return !world->failed;
}

static void check_references(void)
{
	for_each_object(o)
	{
		const uint32_t shard = cfs_shard_of(cfs_le64_to_cpu(o->oid.owner));
		const struct server *s = leader_of(shard);
		struct cfs_object_info info;

		if (o->state != OBJECT_LIVE || !s ||
		    (!cfs_meta_object(member_of(s, shard)->replica.meta, &o->oid, &info) &&
		     info.referenced))
			continue;
		run_for(SECOND); /* its trash may just have expired */
		if (o->state == OBJECT_LIVE)
			fail("no file or snapshot has " OID_FORMAT " any more", OID_ARGS(o->oid));
	}
}

static bool points_are_current(void)
{
	for_each_volume(v)
	{
		const struct server *s = leader_of(v->shard);
		const struct cfs_s3_state *state =
			s ? cfs_meta_tier(member_of(s, v->shard)->replica.meta) : NULL;

		if (state && !awaited_index[v->shard])
			awaited_index[v->shard] = state->changed_index;
		if (!state || state->points[0].index < awaited_index[v->shard])
			return false;
	}
	return true;
}

void rest_and_verify(void)
{
	if (!rest())
		return;
	check_references();
	watch_stores();
	promises_check_spread();
	memset(awaited_index, 0, sizeof(awaited_index));
	if (world->bucket && world->bucket->policy.mode == CFS_S3_CACHE &&
	    !run_until(points_are_current, POINT_NS))
		fail("no recovery point is made%s", has_lost(false) ? " around lost data" : "");
	read_objects(false);
	compaction_verify();
}
