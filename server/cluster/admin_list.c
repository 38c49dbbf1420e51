// SPDX-License-Identifier: MIT
/* admin_list.c - the lists of `claudefs node ls` and `claudefs target ls`. */
#include "base/escape.h"
#include "base/limit.h"
#include "base/version.h"
#include "server/cluster/map/maintenance.h"
#include "server/cluster/nodes/members_i.h"
#include "server/cluster/nodes/target_ids.h"
#include "server/cluster/vitals/judge.h"
#include "server/cluster/vitals/vitals.h"

#include <jansson.h>
#include <stdlib.h>

/* Of a target, or summed over a node. */
CFS_LIMIT(PAGE_ROWS, 100u, 1); /* each of about 1 KiB at most, with an escaped device name */

struct usage {
	uint32_t groups, moving;
	uint32_t damaged; /* of `moving`: only unreadable copies are left */
	uint64_t total_bytes, free_bytes;
	enum cfs_target_state state; /* the least */
};

/* By target index; NULL if out of memory. */
static struct usage *target_usage(struct cfs_membership *ms)
{
	const struct cfs_survey *survey = cfs_membership_survey(ms);
	const struct cfs_map *map = ms->node->host->map;
	struct usage *usage = calloc(map->n_targets, sizeof(*usage));

	if (!usage)
		return NULL;
	for (const struct cfs_map_pool *pool = map->pools; pool < map->pools + CFS_POOLS; pool++)
		for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
			usage[pool->rows[i]].groups++;
	for (uint32_t i = 0; i < map->n_moves; i++) {
		const struct cfs_move *move = &map->moves[i];

		usage[move->target].moving++;
		usage[move->target].damaged += cfs_recovery_keeps_damage(ms->node->recovery, move);
	}
	for (uint32_t i = 0; i < map->n_targets; i++) {
		usage[i].state = map->targets[i].state;
		usage[i].total_bytes =
			survey->targets[i] ? cfs_le64_to_cpu(survey->targets[i]->total_bytes) : 0;
		usage[i].free_bytes =
			survey->targets[i] ? cfs_le64_to_cpu(survey->targets[i]->free_bytes) : 0;
	}
	return usage;
}

static bool is_empty(const struct usage *usage)
{
	return !usage->groups && !usage->moving;
}

static const char *placement_name(const struct usage *usage)
{
	switch (usage->state) {
	case CFS_TARGET_IN:
		return "in";
	case CFS_TARGET_OUT:
		return "out";
	case CFS_TARGET_DRAINED:
		return !usage->groups && usage->moving == usage->damaged ? "drained" : "draining";
	default:
		return is_empty(usage) ? "removed" : "removing";
	}
}

static json_t *with_usage(json_t *row, const struct usage *usage)
{
	json_object_set_new(row, "placement", json_string(placement_name(usage)));
	json_object_set_new(row, "groups", json_integer(usage->groups));
	json_object_set_new(row, "damaged_groups", json_integer(usage->damaged));
	json_object_set_new(row, "total_bytes", json_integer((json_int_t)usage->total_bytes));
	json_object_set_new(row, "free_bytes", json_integer((json_int_t)usage->free_bytes));
	return row;
}

/* Of the targets that are down and still in. @rows follows the map from @first on. */
static void add_rebuild_times(const struct cfs_membership *ms, json_t *rows, uint32_t first)
{
	const struct cfs_map *map = ms->node->host->map;
	const uint64_t now = cfs_clock_boot_ns(ms->node->host->p.clock);

	for (const struct cfs_down_target *d = ms->down; d < ms->down + ms->n_down; d++) {
		const struct cfs_target *t = cfs_map_target(map, d->id);

		if (t && t >= map->targets + first && t->state == CFS_TARGET_IN && d->out_ns)
			json_object_set_new(
				json_array_get(rows, (size_t)(t - map->targets) - first),
				"rebuild_in_ms",
				json_integer((json_int_t)((d->out_ns - cfs_min(d->out_ns, now)) /
							  CFS_NSEC_PER_MSEC)));
	}
}

/* null: its node has not reported it, or is of an older release */
static json_t *device_json(const struct cfs_membership *ms, uint32_t index)
{
	const struct cfs_roster_entry *entry =
		ms->survey.nodes[ms->node->host->map->targets[index].node];
	const struct cfs_target_report *t = ms->survey.targets[index];
	const char *name =
		t ? cfs_report_device(&entry->report, (size_t)(t - entry->report.targets)) : "";
	char text[4 * CFS_DEVICE_NAME_BYTES];

	return *name ? json_string(cfs_escape(name, text, sizeof(text))) : json_null();
}

static json_t *targets_json(struct cfs_membership *ms, uint32_t first, uint32_t end)
{
	const struct cfs_map *map = ms->node->host->map;
	struct usage *usage = target_usage(ms);
	json_t *rows = usage ? json_array() : NULL;

	for (uint32_t i = first; usage && i < end; i++) {
		const struct cfs_target *t = &map->targets[i];
		json_t *row = json_pack("{s:I, s:I, s:b, s:I, s:I, s:o?}", "id", (json_int_t)t->id,
					"node", (json_int_t)map->nodes[t->node].id, "up", t->up,
					"weight_bytes", (json_int_t)(t->weight * CFS_MIB), "moving",
					(json_int_t)usage[i].moving, "device", device_json(ms, i));

		json_object_set_new(row, "node_name",
				    cfs_node_name_json(ms->node, map->nodes[t->node].addr));
		with_usage(row, &usage[i]);
		if (ms->survey.targets[i] && cfs_report_unused_bytes(ms->survey.targets[i]))
			json_object_set_new(row, "unused_bytes",
					    json_integer((json_int_t)cfs_report_unused_bytes(
						    ms->survey.targets[i])));
		if (t->up && ms->survey.targets[i] &&
		    cfs_le32_to_cpu(ms->survey.targets[i]->flags) & CFS_TARGET_REPORT_FAILING)
			json_object_set_new(row, "failing", json_true());
		if (cfs_target_is_reserved(t))
			json_object_set_new(row, "placement", json_string("reserved"));
		else if (t->state == CFS_TARGET_DRAINED && is_empty(&usage[i]) &&
			 cfs_target_is_dedicated(map, &ms->survey, t))
			json_object_set_new(row, "placement", json_string("journal"));
		json_array_append_new(rows, row);
	}
	add_rebuild_times(ms, rows, first);
	free(usage);
	return rows;
}

json_t *cfs_membership_targets_json(struct cfs_membership *ms)
{
	return targets_json(ms, 0, ms->node->host->map->n_targets);
}

json_t *cfs_membership_targets_page(struct cfs_membership *ms, uint64_t from)
{
	const uint32_t count = ms->node->host->map->n_targets;
	const uint32_t first = (uint32_t)cfs_min(from, (uint64_t)count);
	const uint32_t end = cfs_min(first + PAGE_ROWS, count);

	return json_pack("{s:o, s:b}", "rows", targets_json(ms, first, end), "more", end < count);
}

static json_t *node_json(uint32_t id, const char *addr, const char *role, const char *rack, bool up)
{
	return json_pack("{s:I, s:s, s:s, s:s, s:b}", "id", (json_int_t)id, "address", addr, "role",
			 role, "rack", rack, "up", up);
}

static json_t *with_version(json_t *row, const struct cfs_roster_entry *entry)
{
	char text[CFS_VERSION_TEXT_BYTES];

	json_object_set_new(row, "version",
			    entry ? json_string(cfs_version_text(
					    cfs_le16_to_cpu(entry->report.facts.version), text)) :
				    json_null());
	return row;
}

static json_t *member_json(struct cfs_membership *ms, uint32_t index, const struct usage *targets)
{
	const struct cfs_map *map = ms->node->host->map;
	const struct cfs_map_node *node = &map->nodes[index];
	const struct member *m = cfs_member_find(ms->node->members, (uint64_t)node->id + 1);
	const char *role = !node->metadata		  ? "storage" :
			   m && m->role == CFS_RAFT_VOTER ? "voter" :
							    "learner";
	struct usage sum = { .state = CFS_TARGET_LOST };

	for (uint32_t i = 0; i < map->n_targets; i++) {
		if (map->targets[i].node != index)
			continue;
		sum.groups += targets[i].groups;
		sum.moving += targets[i].moving;
		sum.damaged += targets[i].damaged;
		sum.total_bytes += targets[i].total_bytes;
		sum.free_bytes += targets[i].free_bytes;
		sum.state = cfs_min(sum.state, targets[i].state);
	}
	return with_usage(
		with_version(node_json(node->id, node->addr, role, node->rack,
				       cfs_roster_node_live(&ms->roster, ms->survey.nodes[index]) ==
					       CFS_LIVE_UP),
			     ms->survey.nodes[index]),
		&sum);
}

/* File data in both directions. A node without a recent measurement gets no key. */
static void add_traffic(const struct cfs_membership *ms, uint32_t id, json_t *row)
{
	const struct cfs_judge *judge = cfs_vitals_judge(ms->node->vitals);
	const struct cfs_judged_node *node = cfs_judge_node(judge, id);

	if (node && judge->now_ns < node->heard_ns + CFS_JUDGE_FRESH_NS)
		json_object_set_new(row, "bytes_per_second",
				    json_integer((json_int_t)node->traffic));
}

static void add_waiting(json_t *rows, json_t *row)
{
	json_object_set_new(row, "placement", json_string("waiting"));
	json_array_append_new(rows, row);
}

static bool is_surveyed(const struct cfs_membership *ms, const struct cfs_roster_entry *entry)
{
	for (uint32_t i = 0; i < ms->node->host->map->n_nodes; i++)
		if (ms->survey.nodes[i] == entry)
			return true;
	return false;
}

static void add_names(const struct cfs_cluster_node *n, const json_t *rows)
{
	for (size_t i = 0; i < json_array_size(rows); i++) {
		json_t *row = json_array_get(rows, i);
		const char *addr = json_string_value(json_object_get(row, "address"));

		json_object_set_new(row, "name", cfs_node_name_json(n, addr));
	}
}

json_t *cfs_membership_nodes_json(struct cfs_membership *ms)
{
	const struct node_members *members = ms->node->members;
	const struct cfs_map *map = ms->node->host->map;
	struct usage *usage = target_usage(ms);
	json_t *rows = usage ? json_array() : NULL;

	if (!usage)
		return NULL;
	for (uint32_t i = 0; i < map->n_nodes; i++) {
		json_t *row = member_json(ms, i, usage);

		cfs_maintenance_describe(&map->nodes[i], ms->node, row);
		add_traffic(ms, map->nodes[i].id, row);
		json_array_append_new(rows, row);
	}
	free(usage);
	for (const struct member *m = members->m; m < members->m + members->count; m++)
		if (m->id && !cfs_map_node(map, (uint32_t)(m->id - 1)) &&
		    (m->role || (m->flags & CFS_TARGETS_WAITS && cfs_member_is_here(members, m))))
			add_waiting(rows, node_json((uint32_t)(m->id - 1), m->addr, "learner", "",
						    cfs_member_is_here(members, m)));
	for (unsigned i = 0; i < ms->roster.count; i++) {
		const struct cfs_roster_entry *entry = ms->roster.entries[i];
		const struct cfs_report *report = &entry->report;

		if (cfs_report_has(report, CFS_REPORT_STORAGE) &&
		    cfs_roster_node_live(&ms->roster, entry) == CFS_LIVE_UP &&
		    !is_surveyed(ms, entry))
			add_waiting(rows,
				    with_version(node_json(cfs_le32_to_cpu(report->targets[0].id),
							   report->head.addr, "storage",
							   report->head.rack, true),
						 entry));
	}
	add_names(ms->node, rows);
	return rows;
}
