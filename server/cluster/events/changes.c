// SPDX-License-Identifier: MIT
/* changes.c - events for what changes in the map and in the health report; see events.h. */
#include "server/cluster/events/events.h"
#include "server/cluster/events/finding.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

#define LEADERLESS_LOOKS 5u /* longer than an election */

struct tally {
	uint16_t targets, failed, returned, up;
};

/* Whether the node's own event explains those of its targets. */
static bool record_node(struct cfs_cluster_node *n, uint32_t index, const struct tally *tally)
{
	const struct cfs_roster_entry *entry = cfs_membership_survey(n->membership)->nodes[index];
	const char *name = cfs_node_name(n, n->host->map->nodes[index].addr);

	if (tally->failed && !tally->up &&
	    cfs_roster_node_live(&n->membership->roster, entry) != CFS_LIVE_UP)
		cfs_event(cfs_events_source(n), CFS_EVENT_FAILURE, "server %s %s", name,
			  entry && cfs_report_has(&entry->report, CFS_REPORT_STOPPING) ?
				  "has stopped" :
				  "is down");
	else if (tally->returned && tally->returned == tally->targets)
		cfs_event(cfs_events_source(n), CFS_EVENT_FAILURE, "server %s is up again", name);
	else
		return false;
	return true;
}

static void record_failures(struct cfs_cluster_node *n, const struct cfs_map *old)
{
	const struct cfs_map *map = n->host->map;
	struct tally tallies[CFS_MAP_NODES_MAX] = { { 0 } };
	bool explained[CFS_MAP_NODES_MAX] = { false };

	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++) {
		const struct cfs_target *was = cfs_map_target(old, t->id);

		tallies[t->node].targets++;
		tallies[t->node].up += t->up;
		tallies[t->node].failed += was && was->up && !t->up;
		tallies[t->node].returned += was && !was->up && t->up;
	}
	for (uint32_t i = 0; i < map->n_nodes; i++)
		explained[i] = (tallies[i].failed || tallies[i].returned) &&
			       record_node(n, i, &tallies[i]);
	for (const struct cfs_target *t = map->targets; t < map->targets + map->n_targets; t++) {
		const struct cfs_target *was = cfs_map_target(old, t->id);
		const char *what = NULL;

		if (was && t->state == CFS_TARGET_OUT && was->state != CFS_TARGET_OUT)
			what = "is out: its data is rebuilt elsewhere";
		else if (was && was->up != t->up && !explained[t->node])
			what = t->up ? "is up" : "is down";
		if (what)
			cfs_event(cfs_events_source(n), CFS_EVENT_FAILURE,
				  "target %" PRIu32 " of %s %s", t->id,
				  cfs_node_name(n, map->nodes[t->node].addr), what);
	}
}

void cfs_changes_of_map(struct cfs_event_baseline *c, struct cfs_cluster_node *n)
{
	if (c->map == n->host->map)
		return;
	if (c->map && n->host->map && n->root->raft_leads)
		record_failures(n, c->map);
	cfs_map_put(c->map);
	c->map = cfs_map_get(n->host->map);
}

static void collect(json_t *found, const json_t *lines, const char *label)
{
	static const char down[] = " is down"; /* those are failures */

	for (size_t i = 0; i < json_array_size(lines); i++) {
		const char *line = json_string_value(json_array_get(lines, i));
		const char *end = line ? strstr(line, down) : NULL;
		char key[CFS_FINDING_KEY_BYTES];

		if (!line || (end && !end[strlen(down)] && strncmp(line, "shard", 5) != 0))
			continue;
		cfs_finding_key(line, key);
		json_object_set_new_nocheck(found, key, json_sprintf("%s: %s", label, line));
	}
}

/* A finding begins or ends when two successive reports agree on that. */
static void follow_lines(struct cfs_event_baseline *c, struct cfs_event_source source,
			 json_t *found)
{
	const char *key;
	json_t *line;
	void *next;

	json_object_foreach_safe(c->lines, next, key, line)
	{
		if (json_object_get(found, key) || json_object_get(c->seen, key))
			continue;
		cfs_event(source, CFS_EVENT_HEALTH, "cleared %s", json_string_value(line));
		json_object_del(c->lines, key);
	}
	json_object_foreach(found, key, line)
	{
		if (json_object_get(c->lines, key) || !json_object_get(c->seen, key))
			continue;
		cfs_event(source, CFS_EVENT_HEALTH, "%s", json_string_value(line));
		json_object_set_nocheck(c->lines, key, line);
	}
	json_decref(c->seen);
	c->seen = found;
}

void cfs_changes_of_health(struct cfs_event_baseline *c, struct cfs_cluster_node *n)
{
	json_auto_t *report = cfs_health_json(n->health);
	const char *state = json_string_value(json_object_get(report, "state"));
	const json_t *problems = json_object_get(report, "problems");
	const char *first = json_string_value(json_array_get(problems, 0));
	struct cfs_event_source source = cfs_events_source(n);
	json_t *found;

	c->leaderless = cfs_health_has_quorum(n->health) ? 0 : c->leaderless + 1;
	if (!state || !strcmp(state, "unknown") ||
	    (c->leaderless && c->leaderless != LEADERLESS_LOOKS))
		return;
	if (!c->leaderless && !cfs_replica_leads(n->root))
		source.log = NULL;
	if (strcmp(state, c->state) != 0 || c->leaderless)
		cfs_event(source, CFS_EVENT_HEALTH, "the cluster is %s%s%s", state,
			  first ? ": " : "", first ? first : "");
	snprintf(c->state, sizeof(c->state), "%s", state);
	if (c->leaderless)
		return;
	if (!c->lines)
		c->lines = json_object();
	found = json_object();
	collect(found, problems, "problem");
	collect(found, json_object_get(report, "warnings"), "warning");
	follow_lines(c, source, found);
}

void cfs_changes_clear(struct cfs_event_baseline *c)
{
	cfs_map_put(c->map);
	json_decref(c->lines);
	json_decref(c->seen);
}
