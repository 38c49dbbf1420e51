// SPDX-License-Identifier: MIT
/* survival.c - the failures that the cluster survives now; see outlook.h. */
#include "server/cluster/outlook/outlook_i.h"

#include "server/cluster/nodes/members_i.h"
#include "server/cluster/shards/coordinator.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>

const struct cfs_racks *cfs_outlook_racks(struct cfs_cluster_node *n)
{
	struct cfs_outlook *o = n->outlook;

	if (o->racks_epoch != n->host->map->epoch)
		cfs_racks_find(n->host->map, &o->racks);
	o->racks_epoch = n->host->map->epoch;
	return &o->racks;
}

static void find_root_voters(const struct cfs_cluster_node *n, struct cfs_voters *now,
			     struct cfs_voters *placed)
{
	const struct node_members *ms = n->members;

	for (const struct member *m = ms->m; m < ms->m + ms->count; m++) {
		if (m->role != CFS_RAFT_VOTER)
			continue;
		cfs_voters_add(now, n->host->map, m->id - 1, cfs_member_is_current(ms, m, 0));
		cfs_voters_add(placed, n->host->map, m->id - 1, true);
	}
}

static void find_shard_voters(const struct cfs_cluster_node *n, uint32_t shard,
			      struct cfs_voters *now, struct cfs_voters *placed)
{
	const struct cfs_shard_entry *e = &cfs_coordinator_table(n->coordinator)->shards[shard];
	const struct cfs_raft_group group = cfs_coordinator_group(n->coordinator, shard);

	for (unsigned i = 0; i < group.count; i++)
		cfs_voters_add(now, n->host->map, group.targets[i], true);
	now->total = group.voters;
	for (uint64_t i = 0; i < e->n_members; i++)
		if (e->members[i].state == CFS_MEMBER_STAYS)
			cfs_voters_add(placed, n->host->map, e->members[i].target, true);
}

static void assess_shards(struct cfs_cluster_node *n, struct cfs_survival *now,
			  struct cfs_survival *placed)
{
	const struct cfs_shard_table *table = cfs_coordinator_table(n->coordinator);
	const struct cfs_racks *racks = cfs_outlook_racks(n);

	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		struct cfs_voters working = { 0 }, all = { 0 };

		if (!shard)
			find_root_voters(n, &working, &all);
		else if (cfs_shard_may_have_files(&table->shards[shard]))
			find_shard_voters(n, shard, &working, &all);
		else
			continue;
		now->shards[shard] = cfs_tolerance_of_voters(n->host->map, racks, &working);
		placed->shards[shard] = cfs_tolerance_of_voters(n->host->map, racks, &all);
	}
}

/* The map still has it as up while the log takes no entries. */
static bool is_known_down(const struct cfs_cluster_node *n, const struct cfs_survey *survey,
			  uint32_t index)
{
	const struct cfs_target *t = &n->host->map->targets[index];

	return t->up && cfs_roster_target_live(&n->membership->roster, survey->nodes[t->node],
					       survey->targets[index]) == CFS_LIVE_DOWN;
}

/* True if other targets are failing than before. */
static bool find_failing(struct cfs_cluster_node *n)
{
	const struct cfs_survey *survey = cfs_membership_survey(n->membership);
	bool changed = false;

	for (uint32_t i = 0; i < n->host->map->n_targets; i++) {
		const struct cfs_target_report *report = survey->targets[i];
		const bool fails =
			(report && cfs_le32_to_cpu(report->flags) & CFS_TARGET_REPORT_FAILING) ||
			is_known_down(n, survey, i);

		changed |= fails != n->outlook->failing[i];
		n->outlook->failing[i] = fails;
	}
	return changed;
}

/* A failing target stays up while it may have the last replica, but nothing can count on it. */
static void assess_layouts(struct cfs_cluster_node *n)
{
	const struct cfs_map *map = n->host->map;
	struct cfs_outlook *o = n->outlook;

	if (!find_failing(n) && o->layouts_epoch == map->epoch)
		return;
	if (o->sound)
		cfs_map_put(o->sound);
	o->sound = NULL;
	o->layouts_epoch = map->epoch;
	for (uint32_t i = 0; i < map->n_targets; i++) {
		if (!o->failing[i])
			continue;
		o->sound = o->sound ?: cfs_map_copy(map);
		if (o->sound)
			o->sound->targets[i].up = false;
		else
			o->layouts_epoch = 0; /* the next report tries again */
	}
	cfs_tolerance_of_layouts(o->sound ?: map, cfs_outlook_racks(n), &o->now, &o->placed);
}

/* The map does not show the replicas that are missing or corrupt on targets that are up. */
static void lower_by_findings(struct cfs_cluster_node *n, struct cfs_survival *now)
{
	const struct cfs_map *map = n->outlook->sound ?: n->host->map;
	uint32_t count;
	const uint32_t *groups = cfs_recovery_active(n->recovery, &count);

	for (const uint32_t *pg = groups; pg < groups + count; pg++) {
		struct cfs_failures *least = &now->layouts[cfs_pg_pool(*pg)].data;
		struct cfs_placement group;
		uint32_t margin = 0;

		if (!least->of[CFS_DOMAIN_DRIVE] || !cfs_map_locate(map, *pg, &group))
			continue;
		/* Until a group is counted, only a mere move is known to have cost no replica. */
		if (!cfs_recovery_margin(n->recovery, *pg, &margin) &&
		    !cfs_recovery_is_exposed(n->recovery, *pg))
			continue;
		if (margin < group.width - group.data)
			cfs_failures_lower(least, cfs_tolerance_of_group(map, cfs_outlook_racks(n),
									 &group, margin));
	}
}

static json_t *failures_json(struct cfs_failures failures, bool has_racks)
{
	return json_pack("{s:i, s:i, s:o}", "drives", (int)failures.of[CFS_DOMAIN_DRIVE], "nodes",
			 (int)failures.of[CFS_DOMAIN_NODE], "racks",
			 has_racks ? json_integer(failures.of[CFS_DOMAIN_RACK]) : json_null());
}

static json_t *tolerance_json(struct cfs_tolerance tolerance, bool has_racks)
{
	return json_pack("{s:o, s:o}", "writes", failures_json(tolerance.writes, has_racks), "data",
			 failures_json(tolerance.data, has_racks));
}

json_t *cfs_survival_json(const struct cfs_survival *survival, bool has_racks)
{
	json_t *all = tolerance_json(cfs_tolerance_of_all(survival), has_racks);
	json_t *layouts = json_object(), *shards = json_object();

	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		struct cfs_tolerance layout = survival->layouts[id];

		/* Writers learn of a failure from the map, which shard 0 maintains. */
		cfs_failures_lower(&layout.writes, survival->shards[0].writes);
		if (layout.exists)
			json_object_set_new(layouts, cfs_pool_name(id),
					    tolerance_json(layout, has_racks));
	}
	for (uint32_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		char id[12];

		if (!survival->shards[shard].exists)
			continue;
		snprintf(id, sizeof(id), "%" PRIu32, shard);
		json_object_set_new(shards, id, tolerance_json(survival->shards[shard], has_racks));
	}
	json_object_set_new(all, "replicas",
			    json_integer(survival->layouts[CFS_POOL_REPLICATED].width));
	json_object_set_new(all, "layouts", layouts);
	json_object_set_new(all, "shards", shards);
	return all;
}

void cfs_outlook_report(struct cfs_cluster_node *n, json_t *report)
{
	const struct cfs_racks *racks = cfs_outlook_racks(n);
	const struct cfs_map *map = n->host->map;
	struct cfs_outlook *o = n->outlook;
	struct cfs_survival now, placed;

	assess_layouts(n);
	now = o->now;
	placed = o->placed;
	assess_shards(n, &now, &placed);
	lower_by_findings(n, &now);
	json_object_set_new(report, "tolerance", cfs_survival_json(&now, racks->named));
	cfs_survival_advise(map, racks, &placed, json_object_get(report, "warnings"));
}
