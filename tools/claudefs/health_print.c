/* SPDX-License-Identifier: MIT */
/* health_print.c - see health_print.h. */
#include "health_print.h"

#include "cmd.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static long long number(const json_t *object, const char *key)
{
	return json_integer_value(json_object_get(object, key));
}

/* The server escapes paths. This keeps any other control character from the terminal. */
void health_print_line(const char *prefix, const json_t *string)
{
	char *text = cmd_escape(json_string_value(string) ?: "");

	printf("%s%s\n", prefix, text);
	free(text);
}

static void print_counts(const json_t *report)
{
	const json_t *objects = json_object_get(report, "objects");
	const json_t *replicas = json_object_get(report, "replicas");

	if (!objects)
		return;
	printf("objects   %lld degraded, %lld unreachable, %lld lost\n",
	       number(objects, "degraded"), number(objects, "unreachable"),
	       number(objects, "lost"));
	if (number(replicas, "down") || number(replicas, "missing") || number(replicas, "corrupt"))
		printf("replicas  %lld on down targets, %lld missing, %lld corrupt\n",
		       number(replicas, "down"), number(replicas, "missing"),
		       number(replicas, "corrupt"));
}

static void print_failures(const json_t *failures)
{
	const long long drives = number(failures, "drives"), nodes = number(failures, "nodes");
	const long long racks = number(failures, "racks");
	const bool has_racks = json_is_integer(json_object_get(failures, "racks"));

	printf("%lld drive%s%s%lld node%s", drives, drives == 1 ? "" : "s",
	       has_racks ? ", " : " or ", nodes, nodes == 1 ? "" : "s");
	if (has_racks)
		printf(" or %lld rack%s", racks, racks == 1 ? "" : "s");
}

static void print_survival(const char *prefix, const json_t *part)
{
	printf("%swrites: ", prefix);
	print_failures(json_object_get(part, "writes"));
	printf("; data: ");
	print_failures(json_object_get(part, "data"));
	putchar('\n');
}

/* Only the layouts or shards that survive more than the cluster as a whole get a line. */
static void print_stronger_parts(const json_t *all, const char *key, const char *noun)
{
	const char *name;
	json_t *part;

	json_object_foreach(json_object_get(all, key), name, part)
	{
		char prefix[32], *text;

		if (json_equal(json_object_get(part, "writes"), json_object_get(all, "writes")) &&
		    json_equal(json_object_get(part, "data"), json_object_get(all, "data")))
			continue;
		text = cmd_escape(name);
		snprintf(prefix, sizeof(prefix), "%s%s", noun, text);
		free(text);
		printf(" %-8s ", strcmp(prefix, "replicated") ? prefix : "replicas");
		print_survival("", part);
	}
}

void health_print_tolerance(const json_t *tolerance)
{
	const long long replicas = number(tolerance, "replicas");

	if (!tolerance)
		return;
	printf("copies    %lld replica%s of file data\n", replicas, replicas == 1 ? "" : "s");
	print_survival("survives  ", tolerance);
	print_stronger_parts(tolerance, "layouts", "");
	print_stronger_parts(tolerance, "shards", "shard ");
}

static void print_estimate(const json_t *eta_ms)
{
	const long long eta_s = json_integer_value(eta_ms) / 1000 + 1;

	if (!json_is_integer(eta_ms))
		puts("no estimate yet");
	else if (eta_s < 120)
		printf("about %lld s left\n", eta_s);
	else
		printf("about %lld min left\n", eta_s / 60);
}

static void print_recovery(const json_t *recovery)
{
	long long done = number(recovery, "done"), remaining = number(recovery, "remaining");
	const long long rebuild = number(recovery, "rebuild_remaining");

	if (!remaining)
		return;
	printf("recovery  %lld of %lld replicas restored, ", done, done + remaining);
	print_estimate(json_object_get(recovery, "eta_ms"));
	if (!rebuild || rebuild == remaining)
		return;
	printf("rebuild   %lld replicas come before rebalancing, ", rebuild);
	print_estimate(json_object_get(recovery, "rebuild_eta_ms"));
}

static void print_files(const json_t *report)
{
	const json_t *files = json_object_get(report, "files");
	long long unlisted = number(report, "damaged_files") - (long long)json_array_size(files);

	for (size_t i = 0; i < json_array_size(files); i++) {
		const json_t *file = json_array_get(files, i);
		const json_t *path = json_object_get(file, "path");
		const char *state = json_string_value(json_object_get(file, "state"));
		const char *prefix =
			state && !strcmp(state, "lost") ? "! lost: " : "! unreachable: ";

		if (json_is_string(path))
			health_print_line(prefix, path);
		else
			printf("%sinode %lld\n", prefix, number(file, "inode"));
	}
	if (unlisted > 0)
		printf("! damaged files that are not listed: %lld; see claudefs meta lost\n",
		       unlisted);
}

/* Nothing unless one of the features is in use. */
static void print_volumes(const json_t *volumes)
{
	const long long snapshots = number(volumes, "snapshots");
	const long long trash = number(volumes, "trash_entries");
	char size[32];

	if (number(volumes, "count") > 1 || number(volumes, "quotas") || number(volumes, "jobs"))
		printf("volumes   %lld, with %lld quotas and %lld unfinished clones or removals\n",
		       number(volumes, "count"), number(volumes, "quotas"),
		       number(volumes, "jobs"));
	if (snapshots)
		printf("snapshots %lld, holding %s; each shard can have %lld\n", snapshots,
		       cmd_human((uint64_t)number(volumes, "snapshot_bytes"), size, sizeof(size)),
		       number(volumes, "snapshots_max"));
	if (trash)
		printf("trash     %lld entries, holding %s\n", trash,
		       cmd_human((uint64_t)number(volumes, "trash_bytes"), size, sizeof(size)));
}

static void print_mirrors(const json_t *mirrors)
{
	const json_t *ends = json_object_get(mirrors, "ends");
	const long long unlisted = number(mirrors, "count") - (long long)json_array_size(ends);

	for (size_t i = 0; i < json_array_size(ends); i++) {
		json_auto_t *line = NULL;
		const char *path, *role;
		json_int_t lag;

		if (!json_unpack(json_array_get(ends, i), "{s:s, s:s, s:I}", "path", &path, "role",
				 &role, "lag_seconds", &lag))
			line = json_sprintf("%s: %s, lag %lld s", path, role, lag);
		health_print_line("mirror    ", line);
	}
	if (unlisted > 0)
		printf("mirror    %lld more: see claudefs mirror ls\n", unlisted);
}

void health_print_recovery_point(const char *prefix, const json_t *s3)
{
	const json_t *point = json_object_get(s3, "recovery_point");
	const char *mode = json_string_value(json_object_get(s3, "mode"));
	const json_t *complete = json_object_get(point, "complete");
	const char *remark = json_is_false(complete) ? ", and is incomplete" :
			     json_is_null(complete)  ? ", and not checked in the bucket" :
			     json_is_true(json_object_get(point, "current")) ?
						      ", and has all changes" :
						      "";

	if (json_is_object(point))
		printf("%sthe recovery point is %lld s old%s\n", prefix,
		       number(point, "age_seconds"), remark);
	else if (mode && !strcmp(mode, "cache"))
		printf("%sthere is no recovery point yet\n", prefix);
}

/* Prints nothing if nothing is encrypted. */
static void print_encryption(const json_t *all)
{
	const long long targets = number(all, "encrypted_targets");
	const long long state_dirs = number(all, "encrypted_state_dirs");
	const bool backups = json_is_true(json_object_get(all, "backups"));

	if (targets || state_dirs || backups)
		printf("encrypted %lld of %lld targets, %lld of %lld state directories%s%s%s\n",
		       targets, number(all, "targets"), state_dirs, number(all, "state_dirs"),
		       backups ? ", backups" : "",
		       json_is_true(json_object_get(all, "bucket")) ? ", the bucket" : "",
		       json_is_true(json_object_get(all, "required")) ? "; required" : "");
}

void health_print(json_t *report)
{
	const json_t *problems = json_object_get(report, "problems");
	const json_t *warnings = json_object_get(report, "warnings");

	if (!report)
		return;
	health_print_line("health    ", json_object_get(report, "state"));
	print_counts(report);
	health_print_tolerance(json_object_get(report, "tolerance"));
	print_recovery(json_object_get(report, "recovery"));
	health_print_recovery_point("s3        ", json_object_get(report, "s3"));
	print_encryption(json_object_get(report, "encryption"));
	print_volumes(json_object_get(report, "volumes"));
	print_mirrors(json_object_get(report, "mirrors"));
	for (size_t i = 0; i < json_array_size(problems); i++)
		health_print_line("! ", json_array_get(problems, i));
	print_files(report);
	for (size_t i = 0; i < json_array_size(warnings); i++)
		health_print_line("warning   ", json_array_get(warnings, i));
}
