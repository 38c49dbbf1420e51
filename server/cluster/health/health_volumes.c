// SPDX-License-Identifier: MIT
/*
 * health_volumes.c - the report's part on volumes, snapshots, trash and quotas. A background scan
 * finds the fullest quotas, so the cost of a report does not depend on their number.
 */
#include "server/cluster/health/health_i.h"

#include "base/limit.h"

#include <errno.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdio.h>
#include <string.h>

CFS_LIMIT(BATCH, 256u, 1);
#define RECORDS_PER_TICK 4096u /* a scan of more records is repeated less often */
#define NEARLY_FULL 0.9
#define PERCENT 100

static double share(uint64_t used, uint64_t limit)
{
	return limit ? (double)used / (double)limit : 0;
}

static double fullness(const struct cfs_usage *usage)
{
	return cfs_max(share(usage->bytes, usage->limit_bytes),
		       share(usage->inodes, usage->limit_inodes));
}

/* A limited directory, or the root of a user's or group's volume. */
static uint64_t dir_of(const struct cfs_limit *limit)
{
	return limit->kind == CFS_LIMIT_DIR ? limit->id : limit->volume;
}

/* ---- the scan ---- */

static void rank(struct health_quotas *quotas, const struct cfs_limit *limit)
{
	const double full = fullness(&limit->usage);
	unsigned at = quotas->n_listed;

	quotas->nearly_full += full >= NEARLY_FULL;
	quotas->n_listed = cfs_min(at + 1, HEALTH_QUOTAS_MAX);
	for (; at && fullness(&quotas->listed[at - 1].limit.usage) < full; at--)
		if (at < HEALTH_QUOTAS_MAX)
			quotas->listed[at].limit = quotas->listed[at - 1].limit;
	if (at < HEALTH_QUOTAS_MAX)
		quotas->listed[at].limit = *limit;
}

static void publish(struct cfs_meta *meta, struct health_survey *s)
{
	for (struct health_quota *q = s->next.listed; q < s->next.listed + s->next.n_listed; q++)
		if (cfs_meta_dir_path(meta, dir_of(&q->limit), q->path, sizeof(q->path)))
			snprintf(q->path, sizeof(q->path), "inode %" PRIu64, dir_of(&q->limit));
	s->last = s->next;
	s->known = true;
}

static void step(struct cfs_task *task)
{
	struct health_scans *h = cfs_container_of(task, struct health_scans, survey.task);
	struct health_survey *s = &h->survey;
	int rc = cfs_replica_leads(h->replica) ? 0 : -ECANCELED;

	for (unsigned left = BATCH; rc >= 0 && left; left--, s->records++) {
		struct cfs_limit limit;

		rc = cfs_meta_next_limit(h->replica->meta, &s->cursor, &limit);
		if (rc > 0)
			rank(&s->next, &limit);
	}
	s->running = rc >= 0;
	if (s->running)
		cfs_task_run(task, 0, BATCH * CFS_TASKS_ENTRY_COST);
	else if (rc == -ENOENT)
		publish(h->replica->meta, s);
}

void cfs_health_survey_init(struct health_scans *h)
{
	cfs_task_init(&h->survey.task, h->replica->host->tasks, h->replica->host->p.clock, step);
}

void cfs_health_survey_tick(struct health_scans *h, bool leads)
{
	struct health_survey *s = &h->survey;

	if (!leads || !cfs_meta_volumes(h->replica->meta)->limits) {
		s->known = false;
		s->records = 0;
	} else if (!s->running && s->records > RECORDS_PER_TICK) {
		s->records -= RECORDS_PER_TICK;
	} else if (!s->running) {
		s->running = true;
		s->cursor = (struct cfs_limit_cursor){ 0 };
		s->records = s->next.nearly_full = s->next.n_listed = 0;
		cfs_task_run(&s->task, 0, 0);
	}
}

/* ---- the report ---- */

static const char *const kinds[] = { [CFS_LIMIT_DIR] = "directory",
				     [CFS_LIMIT_USER] = "user",
				     [CFS_LIMIT_GROUP] = "group" };

static json_t *limit_json(uint64_t limit)
{
	return limit ? json_integer((json_int_t)cfs_min(limit, (uint64_t)INT64_MAX)) : json_null();
}

static json_t *quota_json(const struct health_quota *q)
{
	const struct cfs_usage *usage = &q->limit.usage;

	return json_pack("{s:s, s:o, s:I, s:o, s:I, s:I, s:o, s:o}", "kind", kinds[q->limit.kind],
			 "path", cfs_health_path_json(q->path), "inode",
			 (json_int_t)dir_of(&q->limit), "owner",
			 q->limit.kind == CFS_LIMIT_DIR ? json_null() :
							  json_integer((json_int_t)q->limit.id),
			 "used_bytes", (json_int_t)usage->bytes, "used_inodes",
			 (json_int_t)usage->inodes, "limit_bytes", limit_json(usage->limit_bytes),
			 "limit_inodes", limit_json(usage->limit_inodes));
}

static json_t *quota_warning(const struct cfs_limit *limit, const json_t *row)
{
	const double full = fullness(&limit->usage);
	const bool bytes = share(limit->usage.bytes, limit->usage.limit_bytes) >= full;
	char owner[sizeof("group 18446744073709551615 in ")] = "";

	if (limit->kind != CFS_LIMIT_DIR)
		snprintf(owner, sizeof(owner), "%s %" PRIu64 " in ", kinds[limit->kind], limit->id);
	return json_sprintf("%.0f%% of the %s quota is used by %s%s", full * PERCENT,
			    bytes ? "byte" : "inode", owner,
			    json_string_value(json_object_get(row, "path")));
}

static void add_quotas(const struct health_quotas *quotas, json_t *volumes, json_t *warnings)
{
	json_t *rows = json_array();

	for (unsigned i = 0; i < quotas->n_listed; i++) {
		json_t *row = quota_json(&quotas->listed[i]);

		if (row && i < quotas->nearly_full)
			json_array_append_new(warnings,
					      quota_warning(&quotas->listed[i].limit, row));
		json_array_append_new(rows, row);
	}
	if (quotas->nearly_full > quotas->n_listed)
		json_array_append_new(warnings,
				      json_sprintf("%" PRIu64 " more quotas are nearly full",
						   quotas->nearly_full - quotas->n_listed));
	json_object_set_new(volumes, "quotas_nearly_full",
			    json_integer((json_int_t)quotas->nearly_full));
	json_object_set_new(volumes, "fullest_quotas", rows);
}

/* Each shard has tables of its own. */
static void add_tables(const struct cfs_replica *r, json_t *volumes, json_t *warnings)
{
	const struct cfs_volumes_state *s = cfs_meta_volumes(r->meta);
	const enum cfs_level level = cfs_meta_level(r->meta);
	const struct {
		const char *key, *max_key, *effect;
		uint64_t used, max;
	} tables[] = {
		{ "snapshots", "snapshots_max", "snapshots and clones", s->snapshots,
		  cfs_snapshots_max(level) },
		{ "schedules", "schedules_max", "schedules", s->schedules,
		  cfs_schedules_max(level) },
		{ "volumes", "volumes_max", "volumes", s->volumes, CFS_VOLUMES_MAX },
		{ "jobs", "jobs_max", "clones and removals", s->jobs, CFS_JOBS_MAX },
	};
	json_t *row = json_pack("{s:I}", "shard", (json_int_t)r->id);

	for (size_t i = 0; i < CFS_ARRAY_SIZE(tables); i++) {
		json_object_set_new(row, tables[i].key, json_integer((json_int_t)tables[i].used));
		json_object_set_new(row, tables[i].max_key,
				    json_integer((json_int_t)tables[i].max));
		if (share(tables[i].used, tables[i].max) >= NEARLY_FULL)
			json_array_append_new(warnings,
					      json_sprintf("shard %" PRIu32 " has %" PRIu64
							   " %s; at %" PRIu64 ", new %s fail",
							   r->id, tables[i].used, tables[i].key,
							   tables[i].max, tables[i].effect));
	}
	json_object_set_new(volumes, "snapshots_fullest_shard",
			    json_integer((json_int_t)s->snapshots));
	json_object_set_new(volumes, "by_shard", json_pack("[o]", row));
}

void cfs_health_add_volumes(const struct health_scans *h, json_t *report)
{
	static const struct health_quotas none;
	struct cfs_meta *meta = h->replica->meta;
	const struct cfs_volumes_state *s = cfs_meta_volumes(meta);
	json_t *warnings = json_object_get(report, "warnings"), *volumes;

	if (s->phase != CFS_COUNT_READY) {
		if (s->phase != CFS_COUNT_ABSENT)
			json_array_append_new(
				warnings, json_string("existing files are being counted: quotas "
						      "and snapshots are available after that"));
		return;
	}
	volumes = json_pack("{s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I, s:I}", "count",
			    (json_int_t)s->volumes, "snapshots", (json_int_t)s->snapshots,
			    "snapshots_max", (json_int_t)cfs_snapshots_max(cfs_meta_level(meta)),
			    "snapshots_deleting", (json_int_t)s->deleting, "snapshot_bytes",
			    (json_int_t)s->snapshot_bytes, "trash_entries",
			    (json_int_t)s->trash_entries, "trash_bytes",
			    (json_int_t)cfs_meta_trash_bytes(meta), "jobs", (json_int_t)s->jobs,
			    "quotas", (json_int_t)s->limits);
	add_tables(h->replica, volumes, warnings);
	if (!s->limits || h->survey.known)
		add_quotas(s->limits ? &h->survey.last : &none, volumes, warnings);
	json_object_set_new(report, "volumes", volumes);
}
