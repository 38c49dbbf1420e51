/* SPDX-License-Identifier: MIT */
/* health_report.c - turns the nodes' reports and recovery's census into the health report. */
#include "server/cluster/health/health_i.h"
#include "base/escape.h"
#include "server/cluster/health/health_slow.h"
#include "server/cluster/health/warning_list.h"
#include "server/cluster/nodes/encryption.h"
#include "server/cluster/nodes/members_i.h"
#include "server/cluster/nodes/outsiders.h"
#include "server/cluster/s3.h"
#include "server/cluster/nodes/target_ids.h"
#include "server/cluster/outlook.h"
#include "server/cluster/map/target_index.h"
#include "server/cluster/shards/coordinator.h"
#include "server/meta/generation.h"
#include "server/member/load.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>

#define LISTED_MAX 16u /* down storage nodes and targets that get a line each; all are counted */
#define NEARLY_FULL_PART 10u /* of the capacity is free */
#define FULL_PART 100u /* writes fail before the last byte is used */
#define FULL_BYTES_MAX (1024 * CFS_MIB)

/* In JSON, an escaped byte of a path takes five. */
_Static_assert(HEALTH_FILES_MAX * CFS_PATH_WALK_BYTES * 5 <= CFS_BODY_MAX / 2, "the report fits");

static void raise_to(struct verdict *verdict, enum severity severity)
{
	if (severity > verdict->severity)
		verdict->severity = severity;
}

static CFS_PRINTF(3, 4) void add_problem(struct verdict *verdict, enum severity severity,
					 const char *format, ...)
{
	va_list args;

	raise_to(verdict, severity);
	va_start(args, format);
	json_array_append_new(verdict->problems, json_vsprintf(format, args));
	va_end(args);
}

static const char *node_name(const struct cfs_health *h, uint32_t index)
{
	return cfs_node_name(h->node, h->node->host->map->nodes[index].addr);
}

enum server_state { SERVER_UP, SERVER_UNKNOWN, SERVER_DOWN, SERVER_LAGGING };

struct servers {
	json_t *rows;
	unsigned down, lagging;
	bool settled; /* the followers have had time to catch up with this leader */
};

static void add_server(const struct cfs_health *h, struct verdict *verdict, struct servers *servers,
		       uint32_t index)
{
	static const char *const states[] = { "up", "unknown", "down", "lagging" };
	const struct cfs_membership *ms = h->node->membership;
	const struct cfs_map_node *node = &h->node->host->map->nodes[index];
	const struct cfs_roster_entry *entry = ms->survey.nodes[index];
	const enum cfs_node_liveness live = cfs_roster_node_live(&ms->roster, entry);
	enum server_state state = live == CFS_LIVE_UP	? SERVER_UP :
				  live == CFS_LIVE_DOWN ? SERVER_DOWN :
							  SERVER_UNKNOWN;
	const char *name = cfs_node_name(h->node, node->addr);
	uint64_t behind = 0;

	if (state == SERVER_UP && entry->disconnected)
		state = SERVER_UNKNOWN;
	if (state == SERVER_UP && node->metadata) {
		const uint64_t applied = cfs_le64_to_cpu(entry->report.head.applied);
		const bool rejoining = cfs_report_has(&entry->report, CFS_REPORT_REJOINING);

		if (applied < h->commit_due || rejoining) {
			state = servers->settled || rejoining ? SERVER_LAGGING : SERVER_UNKNOWN;
			behind = h->commit_next - cfs_min(applied, h->commit_next);
		}
	}
	raise_to(verdict, state == SERVER_UNKNOWN ? UNKNOWN : HEALTHY);
	servers->down += state == SERVER_DOWN;
	servers->lagging += state == SERVER_LAGGING;
	if (!node->metadata && (state == SERVER_UP || json_array_size(servers->rows) >=
							      CFS_NODE_MEMBERS_MAX + LISTED_MAX))
		return;
	if (state == SERVER_UNKNOWN)
		add_problem(verdict, UNKNOWN, "server %s has not answered yet", name);
	else if (entry && entry->verdict > CFS_VERDICT_ACCEPTED)
		add_problem(verdict, DEGRADED, "server %s is refused: it %s", name,
			    cfs_verdict_text(entry->verdict));
	else if (state == SERVER_DOWN)
		add_problem(verdict, node->metadata ? DEGRADED : HEALTHY, "server %s is down",
			    name);
	else if (state == SERVER_LAGGING)
		add_problem(verdict, DEGRADED, "server %s is lagging by %" PRIu64 " log entries",
			    name, behind);
	json_array_append_new(
		servers->rows,
		json_pack("{s:I, s:s, s:o, s:s, s:o}", "target", (json_int_t)node->id, "address",
			  node->addr, "name", cfs_node_name_json(h->node, node->addr), "state",
			  states[state], "lag_entries",
			  live == CFS_LIVE_UP ? json_integer((json_int_t)behind) : json_null()));
}

static void add_servers(struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	struct servers servers = { json_array(), 0, 0, cfs_health_mark_commit(h) };
	const struct node_members *members = h->node->members;

	for (const struct member *m = members->m; m < members->m + members->count; m++)
		if (m->role && !cfs_map_node(h->node->host->map, (uint32_t)(m->id - 1)))
			add_problem(verdict, cfs_member_is_here(members, m) ? UNKNOWN : DEGRADED,
				    "server %s has not finished joining",
				    cfs_node_name(h->node, m->addr));
	for (uint32_t i = 0; i < h->node->host->map->n_nodes; i++)
		add_server(h, verdict, &servers, i);
	json_object_set_new(report, "servers", servers.rows);
	json_object_set_new(report, "servers_down", json_integer(servers.down));
	json_object_set_new(report, "servers_lagging", json_integer(servers.lagging));
}

static void add_notes(const struct cfs_health *h, struct verdict *verdict, json_t *warnings)
{
	const struct cfs_membership *ms = h->node->membership;
	struct cfs_warning_list hints = { .limit = LISTED_MAX };
	unsigned problems = 0;

	for (uint32_t i = 0; i < h->node->host->map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = ms->survey.nodes[i];

		if (cfs_roster_node_live(&ms->roster, entry) != CFS_LIVE_UP)
			continue;
		for (uint32_t k = 0; k < entry->report.notes.count; k++) {
			const struct cfs_node_note *note = &entry->report.notes.items[k];
			const char *name = node_name(h, i);

			if (note->severity == CFS_NOTE_WARNING) {
				if (cfs_warning_list_takes(&hints, note->text))
					json_array_append_new(warnings,
							      json_sprintf("server %s: %s", name,
									   note->text));
				continue;
			}
			raise_to(verdict, note->severity == CFS_NOTE_UNKNOWN ? UNKNOWN : DEGRADED);
			if (problems++ < LISTED_MAX)
				add_problem(verdict, HEALTHY, "server %s: %s", name, note->text);
		}
	}
	cfs_warning_list_end(&hints, "servers", warnings);
	if (cfs_meta_level(h->node->root->meta) < CFS_LEVEL_MAX &&
	    !cfs_membership_below(h->node->membership, h->node->host->map, CFS_LEVEL_MAX))
		json_array_append_new(
			warnings,
			json_string("all nodes are upgraded: run 'claudefs cluster finalize'"));
}

/* A node may have a target that the map gives to another, or to none. */
static void add_unused_targets(const struct cfs_health *h, struct verdict *verdict)
{
	const struct cfs_membership *ms = h->node->membership;
	const struct cfs_map *map = h->node->host->map;
	struct cfs_target_index index;
	unsigned lines = 0;

	cfs_target_index_init(&index, map);
	for (uint32_t i = 0; i < map->n_nodes; i++) {
		const struct cfs_roster_entry *entry = ms->survey.nodes[i];

		if (cfs_roster_node_live(&ms->roster, entry) != CFS_LIVE_UP ||
		    map->nodes[i].leaving)
			continue;
		for (uint32_t k = 0; k < cfs_report_targets(&entry->report); k++) {
			const uint32_t id = cfs_le32_to_cpu(entry->report.targets[k].id);
			const struct cfs_target *t = cfs_target_index_find(&index, id);

			if ((t && t->node == i) || lines++ >= LISTED_MAX)
				continue;
			if (t)
				add_problem(verdict, DEGRADED,
					    "target %" PRIu32
					    " of %s is not in use, because that id "
					    "belongs to %s: move the disk back, or format it with "
					    "an unused id",
					    id, node_name(h, i), node_name(h, t->node));
			else
				add_problem(verdict, UNKNOWN,
					    "target %" PRIu32 " of %s is not in use yet", id,
					    node_name(h, i));
		}
	}
}

static void add_targets(const struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	const struct cfs_membership *ms = h->node->membership;
	const struct cfs_map *map = h->node->host->map;
	bool used[CFS_MAP_TARGETS_MAX] = { false };
	unsigned down = 0, lines = 0;

	cfs_map_find_used(map, used);
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_target *t = &map->targets[i];
		const struct cfs_target_report *said = ms->survey.targets[i];
		const enum cfs_node_liveness live =
			cfs_roster_target_live(&ms->roster, ms->survey.nodes[t->node], said);
		const bool is_down = !t->up || live == CFS_LIVE_DOWN,
			   matters = used[i] || t->state == CFS_TARGET_IN ||
				     (t->state == CFS_TARGET_DRAINED &&
				      cfs_target_is_dedicated(map, &ms->survey, t)),
			   wanted = t->state < CFS_TARGET_REMOVED,
			   drained = t->state == CFS_TARGET_DRAINED,
			   given_up = t->state == CFS_TARGET_LOST;
		const bool untracked = !is_down && said &&
				       cfs_le32_to_cpu(said->flags) & CFS_TARGET_REPORT_UNTRACKED;

		if (cfs_target_is_reserved(t))
			continue;
		down += is_down;
		if (live == CFS_LIVE_UNKNOWN)
			raise_to(verdict, UNKNOWN);
		if ((is_down && (matters || wanted)) || untracked)
			raise_to(verdict, DEGRADED);
		if ((!is_down && !untracked) ||
		    cfs_roster_withholds(ms->survey.nodes[t->node], said) || lines++ >= LISTED_MAX)
			continue;
		add_problem(verdict, HEALTHY, "target %" PRIu32 " of %s %s", t->id,
			    node_name(h, t->node),
			    untracked ? "has too many corrupt replicas to count" :
			    matters   ? "is down" :
			    drained   ? "is down, and has been drained" :
			    given_up  ? "is down, and has been given up" :
			    wanted    ? "is down, and its data has been rebuilt: bring it back, "
					"replace it or remove it" :
					"is down, and its data has been rebuilt");
	}
	add_unused_targets(h, verdict);
	json_object_set_new(report, "targets_down", json_integer(down));
}

json_t *cfs_health_path_json(const char *path)
{
	const char *mark = strncmp(path, "...", strlen("...")) ? "" : "...";
	const char *rest = path + strlen(mark);
	char text[4 * CFS_PATH_WALK_BYTES + 1];

	if (!*path)
		return json_null();
	/* A long path has lost its start, perhaps inside a UTF-8 character. */
	for (int i = 0; i < 3 && (*rest & 0xc0) == 0x80; i++)
		rest++;
	return json_sprintf("%s%s", mark, cfs_escape(rest, text, sizeof(text)));
}

void cfs_health_add_files(const struct health_scans *scans, json_t *report)
{
	const struct health_files *found = &scans->search.last;
	json_t *files = json_array();

	for (unsigned i = 0; i < found->n_listed; i++) {
		const struct health_file *file = &found->listed[i];

		json_array_append_new(files,
				      json_pack("{s:I, s:s, s:o}", "inode", (json_int_t)file->ino,
						"state", file->lost ? "lost" : "unreachable",
						"path", cfs_health_path_json(file->path)));
	}
	json_object_set_new(report, "damaged_files", json_integer((json_int_t)found->count));
	json_object_set_new(report, "files", files);
}

static void call_unreachable(const json_t *files)
{
	for (size_t i = 0; i < json_array_size(files); i++)
		json_object_set_new(json_array_get(files, i), "state", json_string("unreachable"));
}

/* It extrapolates the mean rate so far. */
static json_t *estimate_ms(uint64_t done, uint64_t remaining, uint64_t elapsed_ns)
{
	if (!remaining)
		return json_integer(0);
	return done ? json_integer((json_int_t)((double)elapsed_ns / CFS_NSEC_PER_MSEC /
						(double)done * (double)remaining)) :
		      json_null();
}

static json_t *recovery_json(const struct cfs_census *census)
{
	const uint64_t remaining = census->counts.repairable,
		       done = remaining ? census->repaired : 0;

	return json_pack("{s:I, s:I, s:o, s:I, s:I, s:o}", "done", (json_int_t)done, "remaining",
			 (json_int_t)remaining, "eta_ms",
			 estimate_ms(done, remaining, census->elapsed_ns), "dirty_groups",
			 (json_int_t)census->dirty_groups, "rebuild_remaining",
			 (json_int_t)census->to_rebuild, "rebuild_eta_ms",
			 estimate_ms(census->rebuilt, census->to_rebuild, census->rebuild_ns));
}

static void add_census(const struct cfs_census *census, struct verdict *verdict, json_t *report)
{
	const struct cfs_replica_counts *counts = &census->counts;

	if (counts->lost)
		add_problem(verdict, DATA_LOST, "lost objects, with no good replica: %" PRIu64,
			    counts->lost);
	if (counts->unreachable)
		add_problem(verdict, UNAVAILABLE,
			    "unreachable objects, which need a target that is down: %" PRIu64,
			    counts->unreachable);
	if (counts->unreachable)
		add_problem(verdict, UNAVAILABLE,
			    "reads of those objects wait: bring the targets back, or give their "
			    "data up with claudefs target remove --force");
	if (counts->degraded)
		add_problem(verdict, DEGRADED, "degraded objects, with too few replicas: %" PRIu64,
			    counts->degraded);
	if (census->blocked)
		add_problem(verdict, DEGRADED,
			    "recovery is blocked: target %" PRIu32
			    " is full; add a disk, or delete data",
			    census->blocked_target);
	json_object_set_new(
		report, "objects",
		json_pack("{s:I, s:I, s:I, s:I}", "checked", (json_int_t)counts->checked,
			  "degraded", (json_int_t)counts->degraded, "unreachable",
			  (json_int_t)counts->unreachable, "lost", (json_int_t)counts->lost));
	json_object_set_new(report, "replicas",
			    json_pack("{s:I, s:I, s:I}", "down", (json_int_t)counts->down,
				      "missing", (json_int_t)counts->missing, "corrupt",
				      (json_int_t)counts->corrupt));
	json_object_set_new(report, "recovery", recovery_json(census));
}

enum severity cfs_health_s3_severity(const struct cfs_tier_problem *problem)
{
	static const enum severity severities[] = { [CFS_TIER_UNKNOWN] = UNKNOWN,
						    [CFS_TIER_DEGRADED] = DEGRADED,
						    [CFS_TIER_DATA_LOST] = DATA_LOST };

	return severities[problem->severity];
}

static void add_s3(const struct cfs_cluster_node *n, struct verdict *verdict, json_t *report)
{
	struct cfs_tier_problem problems[CFS_TIER_PROBLEMS_MAX];
	json_t *tier;

	if (!n->tier) {
		if (cfs_cluster_s3_has_data(n))
			add_problem(verdict, UNAVAILABLE,
				    "there is data in S3, but server %s has no [s3] section",
				    cfs_node_name(n, n->host->advertise));
		return;
	}
	for (unsigned i = 0, count = cfs_tier_problems(n->tier, problems); i < count; i++)
		if (problems[i].severity == CFS_TIER_WARNING)
			json_array_append_new(json_object_get(report, "warnings"),
					      json_string(problems[i].text));
		else
			add_problem(verdict, cfs_health_s3_severity(&problems[i]), "%s",
				    problems[i].text);
	tier = cfs_tier_json(n->tier, n->root->meta);
	json_object_set_new(report, "s3",
			    json_pack("{s:O, s:O, s:O}", "mode", json_object_get(tier, "mode"),
				      "backlog_bytes", json_object_get(tier, "backlog_bytes"),
				      "recovery_point", json_object_get(tier, "recovery_point")));
	json_decref(tier);
}

static bool has_silent_target(const struct cfs_cluster_node *n)
{
	for (uint32_t i = 0; i < n->host->map->n_targets; i++)
		if (n->host->map->targets[i].up && !n->membership->survey.targets[i])
			return true;
	return false;
}

static void add_waiting_writes(const struct cfs_cluster_node *n, struct verdict *verdict)
{
	if (cfs_map_writes_wait(n->host->map))
		add_problem(verdict, DEGRADED,
			    "writes wait, and so do other mounts that need their files: bring "
			    "targets back, or add nodes and use claudefs target remove --force");
}

static void add_space(struct cfs_cluster_node *n, struct verdict *verdict, json_t *report)
{
	uint64_t total, free_bytes;

	/* Missing reports, full metadata and a lack of writable groups have their own lines. */
	if (has_silent_target(n) || cfs_replica_load(n->root).full ||
	    cfs_outlook_space(n).withheld_bytes == CFS_ALL_WITHHELD)
		return;
	cfs_shard_space(n->root->shard, &total, &free_bytes);
	const bool full = free_bytes < cfs_min(total / FULL_PART, (uint64_t)FULL_BYTES_MAX);

	if (full && cfs_replica_tier_is_evicting(n->root))
		add_problem(verdict, DEGRADED,
			    "the cluster is full, and writers wait until data has moved to S3");
	else if (full)
		add_problem(verdict, DEGRADED,
			    "the cluster is full, with %" PRIu64
			    " MiB free: delete files or snapshots, or add a disk",
			    (uint64_t)(free_bytes / CFS_MIB));
	else if (free_bytes < total / NEARLY_FULL_PART && !cfs_cluster_s3_is_tiered(n))
		json_array_append_new(json_object_get(report, "warnings"),
				      json_sprintf("the cluster is nearly full: %.1f%% is free",
						   100.0 * (double)free_bytes / (double)total));
}

static void add_hold(const struct cfs_cluster_node *n, struct verdict *verdict, json_t *report)
{
	const bool held = cfs_meta_holds_deletion(n->root->meta) ||
			  cfs_coordinator_held_shard(n->coordinator) > 0;

	json_object_set_new(report, "deletion_held", json_boolean(held));
	if (held)
		add_problem(verdict, DEGRADED,
			    "the metadata was recovered, and no data is deleted until you run "
			    "'claudefs cluster accept'; 'claudefs meta lost' lists damaged files");
}

/* What seems lost may be on a node that is no member. True if it is reported as unreachable. */
static bool add_outsiders(const struct cfs_cluster_node *n, struct verdict *verdict,
			  struct cfs_replica_counts *counts)
{
	const struct cfs_outsiders found = cfs_outsiders_find(n);

	if (!found.count || (!counts->lost && !cfs_meta_holds_deletion(n->root->meta)))
		return false;
	for (unsigned i = 0; i < found.count; i++)
		add_problem(verdict, DEGRADED,
			    "server %s " CFS_OUTSIDER_TEXT ": run 'claudefs node add %s'",
			    cfs_node_name(n, found.addrs[i]), found.addrs[i]);
	counts->unreachable += counts->lost;
	counts->lost = 0;
	return true;
}

static void add_protection(const struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	json_t *problems = json_array();

	cfs_health_add_protection(&h->scans, report, problems);
	for (size_t i = 0; i < json_array_size(problems); i++) {
		const char *text;
		int severity;

		if (!json_unpack(json_array_get(problems, i), "[is]", &severity, &text))
			add_problem(verdict, (enum severity)severity, "%s", text);
	}
	json_decref(problems);
}

/* These come first, because they explain the lines that follow. */
static void add_faults(const struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	json_t *warnings = json_array();

	json_object_set_new(report, "impaired",
			    cfs_health_find_faults(h->node, verdict->problems, warnings));
	json_object_set_new(report, "latency", cfs_health_latency(h->node));
	json_object_set_new(report, "warnings", warnings);
	raise_to(verdict, json_array_size(verdict->problems) ? DEGRADED : HEALTHY);
}

json_t *cfs_health_leader_report(struct cfs_health *h)
{
	static const char *const states[] = { "healthy", "unknown", "degraded", "unavailable",
					      "data_lost" };
	struct verdict verdict = { HEALTHY, json_array() };
	struct cfs_census census;
	json_t *report;
	bool counting, outsiders;

	cfs_heartbeat_notes(h->node->heartbeat);
	cfs_recovery_census(h->node->recovery, &census);
	counting =
		cfs_health_search_update(&h->scans, &census) || cfs_health_shards_count(h, &census);
	counting |= cfs_membership_is_ahead(h->node->membership) || census.counting;
	report = json_pack("{s:n, s:n, s:b}", "state", "problems", "counting", counting);
	add_faults(h, &verdict, report);
	add_hold(h->node, &verdict, report);
	add_servers(h, &verdict, report);
	add_targets(h, &verdict, report);
	outsiders = add_outsiders(h->node, &verdict, &census.counts);
	census.blocked |= cfs_outlook_is_blocked(h->node, &census.blocked_target);
	add_census(&census, &verdict, report);
	add_waiting_writes(h->node, &verdict);
	cfs_health_add_files(&h->scans, report);
	if (counting)
		add_problem(&verdict, UNKNOWN, "the leader has not finished counting replicas");
	cfs_health_add_warnings(h, json_object_get(report, "warnings"));
	add_notes(h, &verdict, json_object_get(report, "warnings"));
	add_space(h->node, &verdict, report);
	add_s3(h->node, &verdict, report);
	cfs_encryption_report(h->node, report);
	cfs_health_add_volumes(&h->scans, report);
	cfs_health_add_trash(&h->scans, report);
	cfs_health_add_backup(h->scans.replica, report);
	add_protection(h, &verdict, report);
	cfs_health_add_mirrors(h->node->root, report);
	cfs_health_add_slow(h->node->root, report);
	cfs_health_add_shards(h, &verdict, report);
	cfs_health_warn_slow(report);
	cfs_health_assess_mirrors(&verdict, report);
	cfs_outlook_report(h->node, report);
	if (census.partial)
		add_problem(&verdict, UNKNOWN, "the replicas of some shard are not counted");
	if (outsiders)
		call_unreachable(json_object_get(report, "files"));
	json_object_set_new(report, "state", json_string(states[verdict.severity]));
	json_object_set_new(report, "problems", verdict.problems);
	return report;
}

json_t *cfs_health_bare_report(const char *state, const char *problem)
{
	return json_pack("{s:s, s:[s]}", "state", state, "problems", problem);
}
