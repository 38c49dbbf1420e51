// SPDX-License-Identifier: MIT
/* forecast.c - what a change leads to, once its data and shards have moved; see outlook.h. */
#include "server/cluster/outlook/outlook_i.h"

#include "server/cluster/nodes/members_i.h"
#include "server/cluster/shards/coordinator.h"

#include <errno.h>
#include <jansson.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#define NEARLY_FULL_PERCENT 90u
#define NOISE 1.0001 /* a smaller ratio between two forecasts is no change */
#define SAMPLED_TARGETS 64u /* with more, the model is planned from samples, as a large map is */
#define REHEARSED_TARGETS 16u
#define REHEARSED_STEPS 32u
#define REMEDY_BYTES 160u

struct forecast {
	struct cfs_fill fill;
	struct cfs_racks racks;
	struct cfs_survival survival;
	json_t *advice;
};

/* ---- space ---- */

/* The first node that @next adds or puts back in use, or NULL. */
static const struct cfs_map_node *find_gained_node(const struct cfs_map *map,
						   const struct cfs_map *next)
{
	if (cfs_plan_nodes(next) <= cfs_plan_nodes(map))
		return NULL;
	for (uint32_t i = 0; i < next->n_targets; i++)
		if (next->targets[i].state == CFS_TARGET_IN &&
		    (i >= map->n_targets || map->targets[i].state != CFS_TARGET_IN))
			return &next->nodes[next->targets[i].node];
	return NULL;
}

static bool changes_weight(const struct cfs_map *map, const struct cfs_map *next)
{
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (map->targets[i].weight != next->targets[i].weight)
			return true;
	return false;
}

/* The node of the first target that @next takes out of use, or NULL. */
static const struct cfs_map_node *find_losing_node(const struct cfs_map *map,
						   const struct cfs_map *next)
{
	for (uint32_t i = 0; i < map->n_targets; i++)
		if (map->targets[i].state == CFS_TARGET_IN &&
		    next->targets[i].state != CFS_TARGET_IN)
			return &map->nodes[map->targets[i].node];
	return NULL;
}

static void find_remedy(const struct cfs_map *map, const struct cfs_map *next,
			char text[REMEDY_BYTES])
{
	const struct cfs_map_node *node = find_gained_node(map, next);
	const struct cfs_map_node *losing = find_losing_node(map, next);

	if (node && node->rack[0])
		snprintf(
			text, REMEDY_BYTES,
			"rack %s would get a replica of all data; give the node more disks, or another "
			"rack until that one has enough nodes",
			node->rack);
	else if (node)
		snprintf(
			text, REMEDY_BYTES,
			"a node without a rack is a rack of its own, and would get a replica of all "
			"data; set rack in its configuration, and restart it");
	else if (changes_weight(map, next))
		snprintf(text, REMEDY_BYTES, "choose a weight that is closer to the target's size");
	else if (losing && losing->rack[0])
		snprintf(text, REMEDY_BYTES,
			 "add another disk or node to rack %s first, or delete data", losing->rack);
	else
		snprintf(text, REMEDY_BYTES, "add another disk or node first, or delete data");
}

/* The groups of a target that is given up are rebuilt at once, however full the others are. */
static bool forces_rebuild(const struct cfs_map *map, const struct cfs_map *next)
{
	for (uint32_t i = 0; i < map->n_targets && cfs_map_replicas(map) > 1; i++)
		if (map->targets[i].state != CFS_TARGET_LOST &&
		    next->targets[i].state == CFS_TARGET_LOST && cfs_map_uses(next, i))
			return true;
	return false;
}

/* If the data does not fit as it is, a change that adds nothing to that may be the way out. */
static bool overfills(const struct cfs_map *map, const struct cfs_map *next, double before,
		      double after)
{
	const bool drains = find_losing_node(map, next) && next->n_targets == map->n_targets;

	if (after <= CFS_FITS_PERCENT)
		return false;
	if (cfs_map_replicas(next) > cfs_map_replicas(map) || forces_rebuild(map, next))
		return true;
	return drains ? after * NOISE > before : after > before * NOISE;
}

int cfs_forecast_check(struct cfs_cluster_node *n, const struct cfs_map *next,
		       char why[CFS_MEMBER_WHY_MAX])
{
	const double before = cfs_outlook_fill(n, n->host->map).least_percent;
	const double after = cfs_outlook_fill(n, next).least_percent;
	char remedy[REMEDY_BYTES];

	if (!overfills(n->host->map, next, before, after))
		return 0;
	find_remedy(n->host->map, next, remedy);
	snprintf(why, CFS_MEMBER_WHY_MAX,
		 "the data would not fit, with targets over %u %% full (%u %%): %s",
		 CFS_FITS_PERCENT, (unsigned)fmin(ceil(after), UINT16_MAX), remedy);
	return ENOSPC;
}

/* ---- tolerance ---- */

/* With too few nodes to plan it, a pool keeps its groups. */
static int replan_pool(struct cfs_map *model, enum cfs_pool_id id)
{
	const struct cfs_map_pool old = model->pools[id];
	int rc;

	model->pools[id] = (struct cfs_map_pool){ .width = old.width };
	rc = cfs_plan_pool(model, id);
	if (rc) {
		model->pools[id] = old;
		return rc == -ENOSPC ? 0 : rc;
	}
	free(old.rows);
	free(old.dirty);
	return 0;
}

static bool may_rehearse(const struct cfs_map *map)
{
	return !map->large && map->n_targets <= REHEARSED_TARGETS;
}

/* Takes the planner's steps, and ends their moves. Return: 0, 1 if more are to come, or -ENOMEM. */
static int rehearse(struct cfs_map *model, bool balance, struct cfs_plan_space *space)
{
	int rc = 1;

	for (uint32_t step = 0; step < REHEARSED_STEPS && rc > 0; step++) {
		for (struct cfs_map_pool *pool = model->pools; pool < model->pools + CFS_POOLS;
		     pool++)
			for (uint32_t i = 0; i < pool->n_pgs; i++)
				pool->dirty[i] = false;
		rc = cfs_plan_with(model, balance, 0, space);
		model->n_moves = 0;
	}
	return rc;
}

/*
 * On few targets, single groups decide what writes survive, so the real groups are moved. Otherwise
 * the planner fills the model with new pools, which have at most 4,096 groups each.
 */
static int forecast_layouts(const struct cfs_map *map, bool balance, struct forecast *f)
{
	struct cfs_map *model = cfs_map_copy(map);
	struct cfs_survival unused;
	bool rehearsed;
	int rc = 0;

	if (!model)
		return -ENOMEM;
	model->n_moves = 0;
	model->large = model->n_targets > SAMPLED_TARGETS;
	for (uint32_t i = 0; i < model->n_targets; i++)
		model->targets[i].up = true;
	rehearsed = may_rehearse(map) && !rehearse(model, balance, NULL);
	for (enum cfs_pool_id id = 0; id < CFS_POOLS && !rehearsed && !rc; id++)
		if (model->pools[id].n_pgs)
			rc = replan_pool(model, id);
	if (!rc)
		cfs_tolerance_of_layouts(model, &f->racks, &unused, &f->survival);
	cfs_map_put(model);
	return rc;
}

static bool has_quorum_without(const struct cfs_map *map, uint32_t node)
{
	const struct cfs_map_pool *pool = &map->pools[CFS_POOL_REPLICATED];

	for (uint32_t group = 0; group < pool->n_pgs; group++) {
		uint32_t others = 0;

		for (uint32_t slot = 0; slot < pool->width; slot++) {
			const struct cfs_target *t =
				&map->targets[pool->rows[group * pool->width + slot]];

			others += t->up && t->node != node;
		}
		if (others >= cfs_map_write_quorum(map, CFS_POOL_REPLICATED))
			return true;
	}
	return false;
}

/* With more targets, a few steps of the planner cannot move all groups that avoid a node. */
int cfs_forecast_writes_without(struct cfs_cluster_node *n, const struct cfs_map_node *node)
{
	const struct cfs_map *map = n->host->map;
	struct cfs_plan_space *space = &n->outlook->plan;
	const bool was_blocked = space->blocked;
	const uint32_t blocked_target = space->blocked_target;
	struct cfs_map *model;
	int rc;

	if (!may_rehearse(map))
		return 1;
	model = cfs_map_copy(map);
	if (!model)
		return -ENOMEM;
	rc = rehearse(model, !n->host->p.no_balance, cfs_outlook_plan_space(n, model));
	space->blocked = was_blocked;
	space->blocked_target = blocked_target;
	if (rc >= 0)
		rc = has_quorum_without(model, (uint32_t)(node - map->nodes));
	cfs_map_put(model);
	return rc;
}

/* Fills a group up to @wanted, from the racks with the fewest of its voters. */
static void add_voters(const struct cfs_map *map, const struct cfs_racks *racks,
		       const bool *eligible, uint32_t wanted, struct cfs_voters *voters)
{
	while (voters->total < wanted) {
		uint8_t in_rack[CFS_MAP_NODES_MAX] = { 0 };
		bool taken[CFS_MAP_NODES_MAX] = { false };
		const struct cfs_target *best = NULL;

		for (uint32_t i = 0; i < voters->count; i++) {
			const uint32_t node = map->targets[voters->targets[i]].node;

			taken[node] = true;
			in_rack[racks->of_node[node]]++;
		}
		for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets;
		     t++) {
			if (taken[t->node] || !eligible[t - map->targets])
				continue;
			if (!best ||
			    in_rack[racks->of_node[t->node]] < in_rack[racks->of_node[best->node]])
				best = t;
		}
		if (!best)
			return;
		cfs_voters_add(voters, map, best->id, true);
	}
}

static bool has_root_journal(const struct cfs_map *map, const struct cfs_target *t)
{
	const struct cfs_map_node *node = &map->nodes[t->node];

	return node->metadata && node->id == t->id && !node->leaving;
}

static bool takes_members(const struct cfs_map *map, const struct cfs_target *t)
{
	return t->state == CFS_TARGET_IN && !map->nodes[t->node].leaving;
}

static struct cfs_voters staying_voters(const struct node_members *ms, const struct cfs_map *map)
{
	struct cfs_voters voters = { 0 };

	for (const struct member *m = ms->m; m < ms->m + ms->count; m++) {
		const struct cfs_target *t = cfs_map_target(map, (uint32_t)(m->id - 1));

		if (m->role == CFS_RAFT_VOTER && t && has_root_journal(map, t))
			cfs_voters_add(&voters, map, t->id, true);
	}
	return voters;
}

static uint32_t racks_survived(const struct cfs_map *map, const struct cfs_racks *racks,
			       const struct cfs_voters *voters)
{
	return cfs_tolerance_of_voters(map, racks, voters).writes.of[CFS_DOMAIN_RACK];
}

/* An even number of voters stays after a removal, unless one fewer would survive more racks. */
static struct cfs_voters forecast_root(const struct node_members *ms, const struct cfs_map *map,
				       const struct cfs_racks *racks)
{
	const struct cfs_voters staying = staying_voters(ms, map);
	struct cfs_voters voters = { 0 };
	bool eligible[CFS_MAP_TARGETS_MAX] = { false };
	uint32_t servers = 0;

	for (uint32_t i = 0; i < map->n_targets; i++) {
		eligible[i] = has_root_journal(map, &map->targets[i]);
		servers += eligible[i];
	}
	if (servers && servers % 2 == 0)
		servers--;
	add_voters(map, racks, eligible, servers, &voters);
	if (staying.total > voters.total &&
	    racks_survived(map, racks, &staying) >= racks_survived(map, racks, &voters))
		return staying;
	return voters;
}

static bool has_node(const struct cfs_map *map, const struct cfs_voters *voters, uint32_t node)
{
	for (uint32_t i = 0; i < voters->count; i++)
		if (map->targets[voters->targets[i]].node == node)
			return true;
	return false;
}

static void add_drained_voters(const struct cfs_map *map, const struct cfs_racks *racks,
			       const bool *too_full, uint32_t wanted, struct cfs_voters *voters)
{
	bool eligible[CFS_MAP_TARGETS_MAX] = { false };

	for (uint32_t i = 0; i < map->n_targets; i++)
		eligible[i] = map->targets[i].state == CFS_TARGET_DRAINED && !too_full[i] &&
			      map->targets[i].up && !map->nodes[map->targets[i].node].leaving;
	add_voters(map, racks, eligible, wanted, voters);
}

/* Members move to the best racks unless they are fixed, and stay where nothing can replace them. */
static struct cfs_voters place_voters(const struct cfs_map *map, const struct cfs_racks *racks,
				      const struct cfs_shard_entry *e, const bool *too_full)
{
	struct cfs_voters voters = { 0 };
	bool eligible[CFS_MAP_TARGETS_MAX] = { false };

	for (uint32_t i = 0; i < map->n_targets; i++)
		eligible[i] = takes_members(map, &map->targets[i]) && !too_full[i];
	for (const struct cfs_shard_member *m = e->members; m < e->members + e->n_members; m++) {
		const struct cfs_target *t = cfs_map_target(map, (uint32_t)m->target);

		if (t)
			eligible[t - map->targets] = takes_members(map, t);
		if (t && m->state == CFS_MEMBER_STAYS && m->flags && !cfs_member_must_leave(m, t))
			cfs_voters_add(&voters, map, t->id, true);
	}
	add_voters(map, racks, eligible, (uint32_t)e->voters, &voters);
	for (uint64_t i = 0; i < e->n_members && voters.total < e->voters; i++) {
		const struct cfs_target *t = cfs_map_target(map, (uint32_t)e->members[i].target);

		if (t && t->state < CFS_TARGET_REMOVED && !has_node(map, &voters, t->node))
			cfs_voters_add(&voters, map, t->id, true);
	}
	if (cfs_shard_is_dedicated(e))
		add_drained_voters(map, racks, too_full, (uint32_t)e->voters, &voters);
	return voters;
}

/* A target that is too full for a member now takes one once it has space, so both outcomes count. */
static struct cfs_tolerance forecast_shard(const struct cfs_coordinator *c,
					   const struct cfs_map *map, const struct cfs_racks *racks,
					   const struct cfs_shard_table *table, uint32_t shard)
{
	bool too_full[CFS_MAP_TARGETS_MAX] = { false };
	struct cfs_voters voters = place_voters(map, racks, &table->shards[shard], too_full);
	const struct cfs_tolerance later = cfs_tolerance_of_voters(map, racks, &voters);
	struct cfs_tolerance least;

	for (uint32_t i = 0; i < map->n_targets; i++)
		too_full[i] = cfs_coordinator_lacks_space(c, shard, map->targets[i].id);
	voters = place_voters(map, racks, &table->shards[shard], too_full);
	least = cfs_tolerance_of_voters(map, racks, &voters);
	cfs_failures_lower(&least.writes, later.writes);
	cfs_failures_lower(&least.data, later.data);
	return least;
}

static int forecast(struct cfs_cluster_node *n, const struct cfs_map *map,
		    const struct cfs_shard_table *table, struct forecast *f)
{
	struct cfs_voters root;

	f->fill = cfs_outlook_fill(n, map);
	cfs_racks_find(map, &f->racks);
	if (forecast_layouts(map, !n->host->p.no_balance, f))
		return -ENOMEM;
	root = forecast_root(n->members, map, &f->racks);
	f->survival.shards[0] = cfs_tolerance_of_voters(map, &f->racks, &root);
	for (uint32_t shard = 1; shard < CFS_SHARDS_MAX; shard++)
		if (cfs_shard_exists(&table->shards[shard]))
			f->survival.shards[shard] =
				forecast_shard(n->coordinator, map, &f->racks, table, shard);
	f->advice = json_array();
	cfs_survival_advise(map, &f->racks, &f->survival, f->advice);
	return 0;
}

/* ---- the comparison ---- */

static const char *const any_nodes[CFS_DOMAINS] = { "a disk", "a node", "nodes in other racks" };
/* A server that would make the number of voters even stays a learner. */
static const char *const root_voters[CFS_DOMAINS] = {
	"metadata servers, up to an odd number,",
	"metadata servers, up to an odd number,",
	"metadata servers in other racks",
};

static void warn_if_lower(json_t *lines, const char *subject, struct cfs_failures before,
			  struct cfs_failures after, bool has_racks, const char *const *remedies)
{
	for (enum cfs_domain domain = 0; domain < CFS_DOMAINS; domain++) {
		const bool follows_nodes = domain == CFS_DOMAIN_DRIVE &&
					   after.of[CFS_DOMAIN_NODE] < before.of[CFS_DOMAIN_NODE];

		if (after.of[domain] >= before.of[domain] || follows_nodes ||
		    (domain == CFS_DOMAIN_RACK && !has_racks))
			continue;
		json_array_append_new(
			lines,
			json_sprintf("%s will survive %u failed %s%s instead of %u: add %s to "
				     "restore that tolerance",
				     subject, after.of[domain], cfs_domain_name(domain),
				     plural(after.of[domain]), before.of[domain],
				     remedies[domain]));
	}
}

static bool has_line(const json_t *lines, const json_t *line)
{
	for (size_t i = 0; i < json_array_size(lines); i++)
		if (json_equal(json_array_get(lines, i), line))
			return true;
	return false;
}

/* Three voters keep their quorum as long as four, but commit each change to one server fewer. */
static void compare_shard(uint32_t id, const struct cfs_tolerance *old,
			  const struct cfs_tolerance *new, bool has_racks, json_t *lines)
{
	const char *const *remedies = id ? any_nodes : root_voters;
	const size_t n_lines = json_array_size(lines);
	char subject[48];

	snprintf(subject, sizeof(subject), "shard %u", id);
	warn_if_lower(lines, subject, old->writes, new->writes, has_racks, remedies);
	if (json_array_size(lines) > n_lines)
		return;
	snprintf(subject, sizeof(subject), "the metadata of shard %u", id);
	warn_if_lower(lines, subject, old->data, new->data, has_racks, remedies);
}

static void compare_tolerance(const struct forecast *before, const struct forecast *after,
			      json_t *lines)
{
	const struct cfs_survival *old = &before->survival, *new = &after->survival;
	const bool has_racks = before->racks.named;
	bool adds_shard = false;
	char subject[32];

	warn_if_lower(lines, "writes", cfs_tolerance_of_all(old).writes,
		      cfs_tolerance_of_all(new).writes, has_racks, any_nodes);
	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		snprintf(subject, sizeof(subject), "%s files", cfs_pool_name(id));
		if (old->layouts[id].exists)
			warn_if_lower(lines, subject, old->layouts[id].data, new->layouts[id].data,
				      has_racks, any_nodes);
	}
	for (uint32_t id = 0; id < CFS_SHARDS_MAX; id++) {
		adds_shard |= new->shards[id].exists && !old->shards[id].exists;
		if (new->shards[id].exists)
			compare_shard(id, &old->shards[id], &new->shards[id], has_racks, lines);
	}
	/* A mere gain may leave other parts behind, which is for the health report to say. */
	if (!json_array_size(lines) && !adds_shard)
		return;
	for (size_t i = 0; i < json_array_size(after->advice); i++)
		if (!has_line(before->advice, json_array_get(after->advice, i)))
			json_array_append(lines, json_array_get(after->advice, i));
}

static void compare_space(const struct cfs_map *map, const struct cfs_map *next,
			  const struct cfs_fill *before, const struct cfs_fill *after,
			  json_t *lines)
{
	const double kept = (double)after->capacity_bytes / fmax((double)before->capacity_bytes, 1);
	char remedy[REMEDY_BYTES];

	find_remedy(map, next, remedy);
	if (after->most_percent > fmax(NEARLY_FULL_PERCENT, before->most_percent * NOISE))
		json_array_append_new(
			lines, json_sprintf("the data will fill targets to as much as %.0f %%: %s",
					    after->most_percent, remedy));
	else if (kept * NOISE < 1 && find_gained_node(map, next))
		json_array_append_new(lines, json_sprintf("the capacity will fall by %.0f %%: %s",
							  100 * (1 - kept), remedy));
}

static json_t *forecast_json(const struct forecast *f)
{
	return json_pack("{s:I, s:I, s:o}", "capacity_bytes", (json_int_t)f->fill.capacity_bytes,
			 "full_percent", (json_int_t)fmin(round(f->fill.most_percent), UINT16_MAX),
			 "tolerance", cfs_survival_json(&f->survival, f->racks.named));
}

json_t *cfs_forecast_json(struct cfs_cluster_node *n, const struct cfs_map *next,
			  const struct cfs_shard_table *next_shards)
{
	struct forecast before = { 0 }, after = { 0 };
	json_t *reply = NULL;

	if (!forecast(n, n->host->map, cfs_coordinator_table(n->coordinator), &before) &&
	    !forecast(n, next, next_shards, &after)) {
		json_t *lines = json_array();

		compare_space(n->host->map, next, &before.fill, &after.fill, lines);
		compare_tolerance(&before, &after, lines);
		reply = json_pack("{s:o, s:o, s:o}", "before", forecast_json(&before), "after",
				  forecast_json(&after), "warnings", lines);
	}
	json_decref(before.advice);
	json_decref(after.advice);
	return reply;
}
