// SPDX-License-Identifier: MIT
/* shard_admin.c - `claudefs shard`. A change is answered with EAGAIN until a repetition finds it made. */
#include "server/cluster/shards/coordinator_i.h"

#include "server/cluster/outlook.h"
#include "server/cluster/nodes/members_i.h"
#include "server/meta/generation.h"
#include "server/meta/history.h"
#include "server/member/load.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

#define REFUSE(status, ...) (snprintf(why, CFS_MEMBER_WHY_MAX, __VA_ARGS__), (uint32_t)(status))
#define ELIGIBLE                                                                               \
	"each needs a target that is up, not zoned, and has 64 MiB free, 18 MiB in its state " \
	"directory, and [s3] if the cluster uses it"
#define ADD_FREE_PART 4u /* of the capacity, up to 1 GiB, must be free for a new shard */
#define REPORT_DELAY_NS CFS_NSEC_PER_SEC /* until a report shows what a client has just done */

static uint32_t propose(struct cfs_coordinator *c)
{
	if (c->previewing)
		return 0;
	cfs_coordinator_propose(c);
	return EAGAIN;
}

/* ---- adding ---- */

static uint32_t choose_members(struct cfs_coordinator *c, uint32_t shard,
			       const struct cfs_member_req *req, char *why)
{
	const struct cfs_shard_entry *e = &c->draft.shards[shard];
	const struct cfs_map *map = c->node->host->map;

	for (uint64_t i = 0; cfs_get_le32(req->addr) && i < e->voters; i++) {
		const uint32_t id = cfs_get_le32(req->addr + i * sizeof(cfs_le32)) - 1;

		if (!cfs_map_node(map, id))
			return REFUSE(ENOENT, "there is no node %" PRIu32 "; see claudefs node ls",
				      id);
		if (!cfs_shard_plan_member(c, shard, cfs_map_node(map, id)))
			return REFUSE(EPERM, "node %" PRIu32 " is not eligible: " ELIGIBLE, id);
	}
	cfs_shard_plan_fill(c, shard);
	if (cfs_get_le32(req->addr))
		cfs_shard_plan_pin(c, shard);
	if (e->n_members == e->voters ||
	    (e->n_members && e->voters == CFS_SHARD_VOTERS_DEFAULT && map->n_nodes < e->voters))
		return 0;
	return REFUSE(EPERM, "too few nodes are eligible for %" PRIu64 " members: " ELIGIBLE,
		      e->voters);
}

/* Nodes start to report once the map says that there are shards. */
uint32_t cfs_shard_announce(const struct cfs_coordinator *c)
{
	struct cfs_map *map = cfs_map_copy(c->node->host->map);

	if (!map)
		return ENOMEM;
	map->shards = (uint32_t)c->draft.n_shards;
	(void)cfs_membership_propose(c->node->membership, map);
	cfs_map_put(map);
	return EAGAIN;
}

/* As for a recovery: beyond all that an earlier shard of this id can have counted to. */
static uint64_t first_generation(const struct cfs_coordinator *c,
				 const struct cfs_shard_entry *earlier)
{
	const uint64_t founded_ns = cfs_meta_founded_ns(c->node->root->meta);
	const uint64_t now_ns = cfs_max(cfs_clock_real_ns(c->node->host->p.clock), founded_ns);

	return cfs_max((now_ns - founded_ns) / CFS_NSEC_PER_SEC, earlier->generation) + 1;
}

/* A target that is down may have the only journal of a shard that a recovery has left out. */
static uint32_t check_all_have_reported(const struct cfs_coordinator *c, char *why)
{
	const struct cfs_map *map = c->node->host->map;

	if (!cfs_generation_of(map->epoch))
		return 0;
	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++)
		if (!t->up && t->incarnation && t->state != CFS_TARGET_LOST)
			return REFUSE(
				EHOSTDOWN,
				"target %" PRIu32
				" is down, and may have a shard that a recovery has left out: start or remove it",
				t->id);
	return c->n_unknown || coordinator_now(c) < c->since_ns + SHARD_PATIENCE_NS ? EAGAIN : 0;
}

static uint32_t add(struct cfs_coordinator *c, const struct cfs_member_req *req, char *why)
{
	const uint32_t voters = cfs_le32_to_cpu(req->value);
	uint32_t shard = 0, status;
	struct cfs_space space;

	for (uint32_t i = CFS_SHARDS_MAX - 1; i; i--) {
		const struct cfs_shard_entry *e = &c->table.shards[i];

		if (!cfs_shard_exists(e))
			shard = e->journals.n_unknown ? shard : i;
		else if (e->request == cfs_le64_to_cpu(req->member))
			return REFUSE(0, "{\"id\": %" PRIu32 "}", i);
	}
	if (voters != CFS_SHARD_VOTERS_DEFAULT && voters != CFS_SHARD_VOTERS_MAX)
		return REFUSE(EINVAL, "a shard has 3 or 5 members");
	if (cfs_meta_holds_deletion(c->node->root->meta))
		return REFUSE(EPERM,
			      "the metadata was recovered: run 'claudefs cluster accept' first");
	if (!shard)
		return REFUSE(ENOSPC, "a cluster has at most %u shards", CFS_SHARDS_MAX);
	c->draft.n_shards = cfs_max(c->draft.n_shards, (uint64_t)shard + 1);
	c->draft.shards[shard] =
		(struct cfs_shard_entry){ .state = CFS_SHARD_FOUNDING,
					  .life = cfs_coordinator_next_version(c),
					  .request = cfs_le64_to_cpu(req->member),
					  .generation =
						  first_generation(c, &c->table.shards[shard]),
					  .voters = voters,
					  .journals = c->table.shards[shard].journals };
	status = check_all_have_reported(c, why);
	if (!status)
		status = choose_members(c, shard, req, why);
	if (status)
		return status;
	space = cfs_outlook_space(c->node);
	if (space.free_bytes < cfs_min(space.total_bytes / ADD_FREE_PART, (uint64_t)CFS_GIB))
		return REFUSE(ENOSPC, "too little space is free for another shard's journals");
	if (c->node->host->map->shards < c->draft.n_shards && !c->previewing)
		return cfs_shard_announce(c);
	return propose(c);
}

/* ---- draining and removing ---- */

/* The last report may predate the creation or removal of a volume. */
static uint32_t retire_if_empty(struct cfs_coordinator *c, uint32_t shard, char *why)
{
	struct shard_seen *s = &c->seen[shard];

	if (!s->asked_ns || coordinator_now(c) > s->asked_ns + SHARD_PATIENCE_NS)
		s->asked_ns = coordinator_now(c);
	if (s->leader_ns < s->asked_ns + REPORT_DELAY_NS)
		return EAGAIN;
	s->asked_ns = 0;
	if (!s->leader.load.volumes) {
		c->draft.shards[shard].state = CFS_SHARD_RETIRING;
		return propose(c);
	}
	return REFUSE(ENOTEMPTY,
		      "shard %" PRIu32 " still has volumes (%" PRIu64 "); see claudefs volume ls",
		      shard, s->leader.load.volumes);
}

/* This covers all lives up to now, also those that the table has forgotten. */
static void mark_removed(const struct cfs_coordinator *c, struct cfs_shard_entry *e)
{
	*e = (struct cfs_shard_entry){ .state = CFS_SHARD_REMOVED,
				       .life = cfs_coordinator_next_version(c),
				       .generation = first_generation(c, e),
				       .journals = e->journals };
}

static uint32_t abandon(struct cfs_coordinator *c, struct cfs_shard_entry *e)
{
	if (!e->journals.n_unknown)
		return 0;
	cfs_shard_give_up_unknown(e, NULL);
	if (!cfs_shard_exists(e))
		mark_removed(c, e);
	return propose(c);
}

static uint32_t remove_shard(struct cfs_coordinator *c, uint32_t shard, bool force, char *why)
{
	struct cfs_shard_entry *e = &c->draft.shards[shard];

	if (!cfs_shard_may_have_files(e) || (force && cfs_coordinator_is_down(c, shard))) {
		mark_removed(c, e);
		return propose(c);
	}
	if (cfs_coordinator_is_down(c, shard))
		return REFUSE(
			EHOSTDOWN,
			"shard %" PRIu32
			" has no quorum: start its nodes, or destroy its volumes with --force",
			shard);
	if (!cfs_coordinator_is_up(c, shard))
		return EAGAIN;
	if (e->state == CFS_SHARD_RETIRING)
		return REFUSE(EAGAIN,
			      "shard %" PRIu32 " is removed when its last open file is closed",
			      shard);
	return retire_if_empty(c, shard, why);
}

uint32_t cfs_shard_admin(struct cfs_coordinator *c, const struct cfs_member_req *req,
			 char why[CFS_MEMBER_WHY_MAX])
{
	const enum cfs_shard_action action = (enum cfs_shard_action)cfs_le32_to_cpu(req->action);
	const enum cfs_shard_state wanted =
		action == CFS_MEMBER_SHARD_DRAIN ? CFS_SHARD_DRAINING : CFS_SHARD_ACTIVE;
	const uint64_t shard = cfs_le64_to_cpu(req->member) - 1;
	struct cfs_shard_entry *e = &c->draft.shards[shard < CFS_SHARDS_MAX ? shard : 0];

	if (c->proposing)
		return EAGAIN;
	c->draft = c->table;
	if (action == CFS_MEMBER_SHARD_ADD)
		return add(c, req, why);
	if (!shard)
		return REFUSE(EPERM, "shard 0 has the root directory, and always stays in use");
	if (action == CFS_MEMBER_SHARD_ABANDON)
		return abandon(c, e);
	if (e->journals.n_unknown)
		return REFUSE(EBUSY, "shard %" PRIu64 " has unknown journals; see claudefs health",
			      shard);
	if (action == CFS_MEMBER_SHARD_REMOVE && e->state == CFS_SHARD_REMOVED)
		return 0;
	if (!cfs_shard_exists(e))
		return REFUSE(ENOENT, "there is no shard %" PRIu64 "; see claudefs shard ls",
			      shard);
	if (action == CFS_MEMBER_SHARD_REMOVE)
		return remove_shard(c, (uint32_t)shard, req->value, why);
	if (!cfs_shard_may_have_files(e))
		return REFUSE(EBUSY, "shard %" PRIu64 " is still forming", shard);
	if (e->state == wanted)
		return 0;
	e->state = wanted;
	return propose(c);
}

uint32_t cfs_shard_preview(struct cfs_coordinator *c, const struct cfs_member_req *req,
			   char why[CFS_MEMBER_WHY_MAX], const struct cfs_shard_table **ret_table)
{
	uint32_t status;

	c->previewing = true;
	status = cfs_shard_admin(c, req, why);
	c->previewing = false;
	if (!status)
		*ret_table = &c->draft;
	return status;
}

/* ---- listing ---- */

static json_t *member_json(const struct cfs_coordinator *c, uint64_t target,
			   enum member_condition condition, bool leaving)
{
	static const char *const names[] = { "down",	"failed",   "starting", "learner",
					     "lagging", "follower", "leader" };
	const struct cfs_map *map = c->node->host->map;
	const struct cfs_target *t = cfs_map_target(map, (uint32_t)target);

	return json_pack("{s:o, s:s, s:I, s:s, s:b, s:o}", "node",
			 t ? json_integer(map->nodes[t->node].id) : json_null(), "address",
			 t ? map->nodes[t->node].addr : "", "target", (json_int_t)target, "state",
			 names[condition], "leaving", leaving, "name",
			 cfs_node_name_json(c->node, t ? map->nodes[t->node].addr : ""));
}

static void insert_by_node(json_t *rows, json_t *row)
{
	const json_int_t node = json_integer_value(json_object_get(row, "node"));
	size_t at = json_array_size(rows);

	while (at &&
	       json_integer_value(json_object_get(json_array_get(rows, at - 1), "node")) > node)
		at--;
	json_array_insert_new(rows, at, row);
}

static json_t *members_json(const struct cfs_coordinator *c, uint32_t shard)
{
	const struct cfs_shard_entry *e = &c->table.shards[shard];
	const struct node_members *ms = c->node->members;
	json_t *rows = json_array();

	for (const struct member *m = ms->m; !shard && m < ms->m + ms->count; m++) {
		const enum member_condition role =
			m->role == CFS_RAFT_VOTER ? MEMBER_FOLLOWER : MEMBER_LEARNER;

		if (m == ms->m)
			insert_by_node(rows, member_json(c, m->id - 1, MEMBER_LEADER, false));
		else if (m->role)
			insert_by_node(rows,
				       member_json(c, m->id - 1,
						   cfs_member_is_here(ms, m) ? role : MEMBER_DOWN,
						   false));
	}
	for (uint64_t i = 0; i < e->n_members; i++) {
		json_t *row =
			member_json(c, e->members[i].target, cfs_coordinator_condition(c, shard, i),
				    e->members[i].state != CFS_MEMBER_STAYS);

		json_object_set_new(row, "applied",
				    json_integer((json_int_t)c->seen[shard].members[i].applied));
		insert_by_node(rows, row);
	}
	return rows;
}

json_t *cfs_shards_json(const struct cfs_coordinator *c, bool with_members)
{
	static const char *const states[] = { "active", "forming",  "forming",
					      "active", "draining", "removing" };
	json_t *rows = json_array();

	for (uint32_t i = 0; i < CFS_SHARDS_MAX; i++) {
		const struct cfs_shard_load load =
			i ? c->seen[i].leader.load : cfs_replica_load(c->node->root);
		const char *leader = i ? cfs_directory_address(c->node->host->directory, i,
							       c->seen[i].leader.member) :
					 c->node->host->advertise;
		const bool up = cfs_coordinator_is_up(c, i);
		const bool listed = !i || cfs_shard_exists(&c->table.shards[i]);
		const uint64_t unknown = c->table.shards[i].journals.n_unknown;

		if (!listed && !unknown)
			continue;
		json_array_append_new(
			rows,
			json_pack("{s:I, s:b, s:s, s:s?, s:I, s:I, s:I, s:I, s:I, s:o*, s:o*, s:o*}",
				  "id", (json_int_t)i, "up", up, "placement",
				  listed ? states[c->table.shards[i].state] : "unknown", "leader",
				  up ? leader : NULL, "volumes", (json_int_t)load.volumes, "inodes",
				  (json_int_t)load.inodes, "sessions", (json_int_t)load.sessions,
				  "requests", (json_int_t)load.requests, "state_bytes",
				  (json_int_t)load.state_bytes, "members",
				  with_members ? members_json(c, i) : NULL, "life",
				  i && with_members ?
					  json_integer((json_int_t)c->table.shards[i].life) :
					  NULL,
				  "unknown_journals",
				  unknown ? json_integer((json_int_t)unknown) : NULL));
	}
	return rows;
}
