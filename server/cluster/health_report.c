/* SPDX-License-Identifier: MIT */
/* health_report.c - turns the leader's probes and its last census into the health report. */
#include "server/cluster/health_i.h"

#include <inttypes.h>
#include <jansson.h>
#include <stdarg.h>
#include <stdio.h>

#define TARGET_PROBLEMS_MAX 16u /* down targets that get a line each; all are counted */

/* In JSON, an escaped byte of a path takes five. */
_Static_assert(HEALTH_FILES_MAX *CFS_PATH_WALK_BYTES * 5 <= CFS_BODY_MAX / 2, "the report fits");

enum severity { HEALTHY, UNKNOWN, DEGRADED, UNAVAILABLE, DATA_LOST };

struct verdict {
	enum severity severity;
	json_t *problems;
};

static CFS_PRINTF(3, 4) void add_problem(struct verdict *verdict, enum severity severity,
					 const char *format, ...)
{
	va_list args;

	if (severity > verdict->severity)
		verdict->severity = severity;
	va_start(args, format);
	json_array_append_new(verdict->problems, json_vsprintf(format, args));
	va_end(args);
}

static json_int_t whole(uint64_t count)
{
	return (json_int_t)health_whole(count);
}

static json_t *member_json(const struct health_member *member, struct verdict *verdict)
{
	const char *state = "up";

	if (!member->probed) {
		state = "unknown";
		add_problem(verdict, UNKNOWN, "server %s has not answered yet", member->addr);
	} else if (!member->up) {
		state = "down";
		add_problem(verdict, DEGRADED, "server %s is down", member->addr);
	} else if (member->lagging) {
		state = "lagging";
		add_problem(verdict, DEGRADED, "server %s is lagging by %" PRIu64 " log entries",
			    member->addr, member->behind);
	}
	if (member->up && cfs_le32_to_cpu(member->answer.rep.flags) & HEALTH_UNTRACKED)
		add_problem(verdict, DEGRADED,
			    "server %s found over %u corrupt replicas: the counts are too low",
			    member->addr, HEALTH_CORRUPT_MAX);
	return json_pack("{s:I, s:s, s:s, s:o}", "target", (json_int_t)member->id - 1, "address",
			 member->addr, "state", state, "lag_entries",
			 member->up ?
				 json_integer(member->lagging ? (json_int_t)member->behind : 0) :
				 json_null());
}

static void add_members(const struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	json_t *servers = json_array();
	int down = 0, lagging = 0;

	for (unsigned i = 0; i < h->probe.n_members; i++) {
		const struct health_member *member = &h->probe.members[i];

		json_array_append_new(servers, member_json(member, verdict));
		down += member->probed && !member->up;
		lagging += member->up && member->lagging;
	}
	json_object_set_new(report, "servers", servers);
	json_object_set_new(report, "servers_down", json_integer(down));
	json_object_set_new(report, "servers_lagging", json_integer(lagging));
}

static void add_targets(const struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	const struct cfs_map *map = h->node->map;
	unsigned down = 0, bit;
	bool all_probed = true;

	for (unsigned i = 0; i < h->probe.n_members; i++)
		all_probed &= h->probe.members[i].probed;
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const struct cfs_map_target *target = &map->targets[i];
		uint32_t id = cfs_le32_to_cpu(target->id);

		if (cfs_map_is_up(target) && (!all_probed || cfs_health_target_owner(h, id, &bit)))
			continue;
		if (down++ < TARGET_PROBLEMS_MAX)
			add_problem(verdict, DEGRADED, "target %" PRIu32 " of %s is down", id,
				    target->addr);
	}
	json_object_set_new(report, "targets_down", json_integer(down));
}

/* Printable ASCII stays; a backslash and every other byte become \xHH. */
static json_t *path_json(const char *path)
{
	char text[4 * CFS_PATH_WALK_BYTES];
	size_t len = 0;

	for (const unsigned char *c = (const unsigned char *)path; *c; c++) {
		if (*c >= ' ' && *c <= '~' && *c != '\\')
			text[len++] = (char)*c;
		else
			len += (size_t)snprintf(text + len, sizeof(text) - len, "\\x%02x", *c);
	}
	return len ? json_stringn(text, len) : json_null();
}

static json_t *files_json(const struct health_census *census)
{
	json_t *files = json_array();

	for (unsigned i = 0; i < census->n_files; i++) {
		const struct health_file *file = &census->files[i];

		json_array_append_new(files,
				      json_pack("{s:I, s:s, s:o}", "inode", (json_int_t)file->ino,
						"state", file->lost ? "lost" : "unreachable",
						"path", path_json(file->path)));
	}
	return files;
}

/* The estimate extrapolates the mean rate since the recovery began. */
static json_t *recovery_json(const struct health_scan *scan)
{
	uint64_t remaining = health_whole(scan->last.counts.repairable);
	uint64_t done = scan->recovery_total - remaining;
	uint64_t took_ms = (scan->last.finished_ns - scan->recovery_started_ns) / CFS_NSEC_PER_MSEC;
	json_t *eta = json_null();

	if (!remaining)
		eta = json_integer(0);
	else if (done)
		eta = json_integer(
			(json_int_t)((double)took_ms / (double)done * (double)remaining));
	return json_pack("{s:I, s:I, s:o}", "done", (json_int_t)done, "remaining",
			 (json_int_t)remaining, "eta_ms", eta);
}

static void add_census(const struct cfs_health *h, struct verdict *verdict, json_t *report)
{
	const struct health_census *census = &h->scan.last;
	const struct health_counts *counts = &census->counts;

	if (counts->lost)
		add_problem(verdict, DATA_LOST, "lost objects, with no good replica: %" PRIu64,
			    health_whole(counts->lost));
	if (counts->unreachable)
		add_problem(verdict, UNAVAILABLE,
			    "unreachable objects, which need a target that is down: %" PRIu64,
			    health_whole(counts->unreachable));
	if (counts->degraded)
		add_problem(verdict, DEGRADED, "degraded objects, with too few replicas: %" PRIu64,
			    health_whole(counts->degraded));
	json_object_set_new(report, "objects",
			    json_pack("{s:I, s:I, s:I, s:I}", "checked", whole(counts->checked),
				      "degraded", whole(counts->degraded), "unreachable",
				      whole(counts->unreachable), "lost", whole(counts->lost)));
	json_object_set_new(report, "replicas",
			    json_pack("{s:I, s:I, s:I}", "down", whole(counts->down), "missing",
				      whole(counts->missing), "corrupt", whole(counts->corrupt)));
	json_object_set_new(report, "recovery", recovery_json(&h->scan));
	json_object_set_new(report, "damaged_files",
			    json_integer((json_int_t)census->damaged_files));
	json_object_set_new(report, "files", files_json(census));
}

json_t *cfs_health_leader_report(const struct cfs_health *h)
{
	static const char *const states[] = { "healthy", "unknown", "degraded", "unavailable",
					      "data_lost" };
	const struct health_census *census = &h->scan.last;
	bool counting = !census->finished_ns || census->changes != h->changes;
	struct verdict verdict = { HEALTHY, json_array() };
	json_t *report = json_pack("{s:n, s:n, s:b}", "state", "problems", "counting", counting);

	add_members(h, &verdict, report);
	add_targets(h, &verdict, report);
	if (census->finished_ns)
		add_census(h, &verdict, report);
	if (counting)
		add_problem(&verdict, UNKNOWN, "the leader has not finished counting replicas");
	json_object_set_new(report, "state", json_string(states[verdict.severity]));
	json_object_set_new(report, "problems", verdict.problems);
	return report;
}

json_t *cfs_health_bare_report(const char *state, const char *problem)
{
	return json_pack("{s:s, s:[s]}", "state", state, "problems", problem);
}
