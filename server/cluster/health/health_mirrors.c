// SPDX-License-Identifier: MIT
/*
 * health_mirrors.c - the report's part on mirrors. Each shard counts its ends and lists the most
 * urgent ones. The leader of shard 0 merges the lists, and derives the problems from the result.
 */
#include "base/escape.h"
#include "mirror_config/summary.h"
#include "server/cluster/health/health_i.h"
#include "server/meta/mirror/verdict.h"

#include <inttypes.h>
#include <jansson.h>

enum { LISTED_MAX = 64, LINES_MAX = 16, ERROR_BYTES = 256 };

static json_int_t number(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

static bool flag(const json_t *row, const char *key)
{
	return json_is_true(json_object_get(row, key));
}

static const char *text(const json_t *row, const char *key)
{
	const char *value = json_string_value(json_object_get(row, key));

	return value ? value : "";
}

static void add_count(json_t *mirrors, const char *key, json_int_t more)
{
	json_integer_set(json_object_get(mirrors, key), number(mirrors, key) + more);
}

static void raise_lag(json_t *mirrors, json_int_t seconds)
{
	if (seconds > number(mirrors, "max_lag_seconds"))
		json_integer_set(json_object_get(mirrors, "max_lag_seconds"), seconds);
}

static int urgency(const json_t *row)
{
	return flag(row, "failing") ? 3 : flag(row, "lagging") ? 2 : flag(row, "paused");
}

/* Ends of equal urgency keep their order, so the same ones stay listed. */
static void list_end(json_t *mirrors, json_t *row)
{
	json_t *ends = json_object_get(mirrors, "ends");
	size_t at = json_array_size(ends);

	while (at && urgency(json_array_get(ends, at - 1)) < urgency(row))
		at--;
	json_array_insert(ends, at, row);
	json_array_remove(ends, LISTED_MAX);
}

/* Turns the ages into those of the present. */
static void update_ages(const struct cfs_replica *r, struct cfs_mirror_view *end)
{
	struct cfs_clock *clock = r->host->p.clock;
	const uint64_t idle_ns = cfs_shard_idle_ns(r->shard);
	const uint64_t served_ns = cfs_clock_boot_ns(clock) - r->host->serving_ns;

	end->lag_ns += idle_ns;
	end->silent_ns += idle_ns;
	end->stalled_ns += idle_ns;
	end->frozen_ns += idle_ns;
	/* Elapsed time stands still during an outage, in which the peer may have been promoted. */
	end->is_unconfirmed = end->mirror.contact_ns + served_ns < cfs_clock_real_ns(clock);
}

static json_t *end_json(const struct cfs_replica *r, uint64_t root,
			const struct cfs_mirror_view *end)
{
	const struct cfs_mirror *m = &end->mirror;
	const char *fault = cfs_mirror_fault(end);
	char path[HEALTH_QUOTA_PATH_BYTES], shown_path[sizeof(path) + sizeof("\\xNN")],
		shown_error[ERROR_BYTES];

	if (cfs_meta_dir_path(r->meta, root, path, sizeof(path)))
		snprintf(path, sizeof(path), "inode %" PRIu64, root);
	return json_pack(
		"{s:s, s:I, s:s, s:I, s:I, s:I, s:I, s:I, s:b, s:b, s:b, s:b, s:s}", "path",
		cfs_escape(path, shown_path, sizeof(shown_path)), "inode", (json_int_t)root, "role",
		cfs_mirror_role_name(m), "lag_seconds",
		(json_int_t)(end->lag_ns / CFS_NSEC_PER_SEC), "interval_seconds",
		(json_int_t)m->seconds, "rounds", (json_int_t)m->rounds, "link_bytes",
		(json_int_t)m->link_bytes, "held_bytes", (json_int_t)end->status.held_bytes,
		"agent", m->agent != 0, "paused", !!(m->orders & CFS_ORDER_PAUSE), "failing",
		fault != NULL, "lagging", cfs_mirror_is_late(end), "error",
		cfs_escape_message(fault ? fault : end->error, shown_error, sizeof(shown_error)));
}

void cfs_health_add_mirrors(const struct cfs_replica *r, json_t *report)
{
	json_t *mirrors = json_pack("{s:i, s:i, s:i, s:i, s:[]}", "count", 0, "failing", 0,
				    "lagging", 0, "max_lag_seconds", 0, "ends");
	struct cfs_mirror_view end;

	for (uint64_t root = 0; cfs_meta_next_mirror(r->meta, &root, &end); root++) {
		json_auto_t *row = NULL;

		update_ages(r, &end);
		row = end_json(r, root, &end);
		add_count(mirrors, "count", 1);
		add_count(mirrors, "failing", flag(row, "failing"));
		add_count(mirrors, "lagging", flag(row, "lagging"));
		raise_lag(mirrors, number(row, "lag_seconds"));
		list_end(mirrors, row);
	}
	json_object_set_new(report, "mirrors", mirrors);
}

void cfs_health_merge_mirrors(json_t *all, const json_t *part)
{
	const json_t *ends = json_object_get(part, "ends");

	add_count(all, "count", number(part, "count"));
	add_count(all, "failing", number(part, "failing"));
	add_count(all, "lagging", number(part, "lagging"));
	raise_lag(all, number(part, "max_lag_seconds"));
	for (size_t i = 0; i < json_array_size(ends); i++)
		list_end(all, json_array_get(ends, i));
}

static json_t *problem_line(const json_t *row)
{
	const char *path = text(row, "path"), *error = text(row, "error");

	if (!flag(row, "failing"))
		return json_sprintf("mirror %s is %lld s behind, with an interval of %lld s", path,
				    number(row, "lag_seconds"), number(row, "interval_seconds"));
	return json_sprintf("mirror %s: %s", path,
			    *error ? error :
				     "no agent serves it: check claudefs-mirror at both sites");
}

void cfs_health_assess_mirrors(struct verdict *verdict, json_t *report)
{
	const json_t *ends = json_object_get(json_object_get(report, "mirrors"), "ends");

	for (size_t i = 0; i < json_array_size(ends) && i < LINES_MAX; i++) {
		const json_t *row = json_array_get(ends, i);

		if (flag(row, "paused"))
			json_array_append_new(json_object_get(report, "warnings"),
					      json_sprintf("mirror %s is paused",
							   text(row, "path")));
		if (!flag(row, "failing") && !flag(row, "lagging"))
			continue;
		json_array_append_new(verdict->problems, problem_line(row));
		if (verdict->severity < DEGRADED)
			verdict->severity = DEGRADED;
	}
}
