// SPDX-License-Identifier: MIT
/* report.c - see report.h. A list that fails halfway is left as incomplete JSON on purpose. */
#include "tools/claudefs/volume/report.h"

#include "base/escape.h"
#include "tools/claudefs/volume/parts.h"

#include <grp.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>

void *report_need(void *memory)
{
	if (!memory)
		exit(args_status(NULL, ENOMEM));
	return memory;
}

void report_free(char *const *text)
{
	free(*text);
}

static char *escape(const char *name)
{
	const size_t size = (strlen(name) + 2) * strlen("\\xNN");
	char *text = report_need(malloc(size));

	cfs_escape(name, text, size);
	return text;
}

void report_set_name(json_t *object, const char *key, const char *name)
{
	json_t *value = json_string(name);

	if (!value) {
		REPORT_TEXT *escaped = escape(name);
		char *hex = report_need(calloc(strlen(name) + 1, 2));
		char hex_key[32];

		for (size_t i = 0; name[i]; i++)
			snprintf(hex + 2 * i, 3, "%02x", (unsigned char)name[i]);
		snprintf(hex_key, sizeof(hex_key), "%s_hex", key);
		json_object_set_new(object, hex_key, json_string(hex));
		free(hex);
		value = json_string(escaped);
	}
	json_object_set_new(object, key, value);
}

/* Prints @head, the path and @members as one object, and releases both. */
static void dump(json_t *head, const char *path, json_t *members)
{
	report_set_name(report_need(head), "path", path);
	json_object_update_new(head, report_need(members));
	json_dumpf(head, stdout, JSON_COMPACT);
	json_decref(head);
}

void report_row(struct report *report, const char *path, const char *cells[TABLE_COLUMNS_MAX])
{
	REPORT_TEXT *escaped = path ? escape(path) : NULL;
	size_t last = 0;

	if (!report->rows++)
		table_begin(report->columns);
	while (report->columns[last + 1].title)
		last++;
	if (escaped)
		cells[last] = escaped;
	table_row(cells);
}

void report_path(const char *path)
{
	REPORT_TEXT *escaped = escape(path);

	puts(escaped);
}

void report_json(struct report *report, json_t *row, const char *path)
{
	if (report->rows++)
		puts(",");
	else
		printf("{\"schema\":1,\"%s\":[\n", report->key);
	dump(json_object(), path, row);
}

void report_end(const struct report *report)
{
	table_end();
	if (!report->args->json)
		return;
	if (report->rows)
		printf("\n]");
	else
		printf("{\"schema\":1,\"%s\":[]", report->key);
	if (report->second_key) {
		printf(",\"%s\":", report->second_key);
		json_dumpf(report->second, stdout, JSON_COMPACT | JSON_ENSURE_ASCII);
	}
	puts("}");
}

int report_list(struct report *report, enum cfs_volume_action action, volume_row_fn *fn)
{
	VOLUME_FD dir = -1;
	int err = volume_open(report->args->path, &dir);
	struct parts parts = { .top = dir, .path = report->args->path };

	if (!err)
		err = parts_list(&parts, action, fn, report);
	if (!err)
		report_end(report);
	return !err && parts.incomplete ? CMD_FAIL : args_status(report->args->path, err);
}

int report_result(const struct args *args, json_t *object, const char *path)
{
	if (args->json) {
		dump(json_pack("{s:i}", "schema", 1), path, object);
		putchar('\n');
	} else {
		json_decref(object);
	}
	return CMD_OK;
}

void report_incomplete(const char *path)
{
	args_fail(path, "warning: it is incomplete, and may lack writes of a stalled client");
}

json_t *report_size(const struct volume_size *size)
{
	return json_pack("{s:I,s:I}", "bytes", (json_int_t)size->bytes, "inodes",
			 (json_int_t)size->inodes);
}

const char *report_type(uint32_t mode)
{
	if (S_ISLNK(mode))
		return "symlink";
	return S_ISREG(mode) ? "file" : S_ISDIR(mode) ? "directory" : "special";
}

struct cell report_duration(uint64_t seconds)
{
	static const uint64_t units[] = { 86400, 3600, 60, 1 };
	struct cell cell = { "-" };
	size_t unit = 0;

	while (seconds % units[unit])
		unit++;
	if (seconds)
		snprintf(cell.text, sizeof(cell.text), "%" PRIu64 "%c", seconds / units[unit],
			 "dhms"[unit]);
	return cell;
}

struct cell report_time(uint64_t time_ns)
{
	const time_t seconds = (time_t)(time_ns / CFS_NSEC_PER_SEC);
	struct cell cell = { "-" };
	struct tm local;

	if (time_ns && localtime_r(&seconds, &local))
		strftime(cell.text, sizeof(cell.text), "%F %T", &local);
	return cell;
}

struct cell report_owner(uint32_t id, bool group)
{
	const struct passwd *named_user = group ? NULL : getpwuid(id);
	const struct group *named_group = group ? getgrgid(id) : NULL;
	struct cell cell;

	if (named_user || named_group)
		cfs_escape(named_user ? named_user->pw_name : named_group->gr_name, cell.text,
			   sizeof(cell.text));
	else
		snprintf(cell.text, sizeof(cell.text), "%u", id);
	return cell;
}

char *report_join(const char *first, const char *second, const char *third)
{
	const char *const parts[] = { first, second, third };
	char *path = report_need(calloc(strlen(first) + strlen(second) + strlen(third) + 3, 1));
	char *end = path;

	for (size_t i = 0; i < CFS_ARRAY_SIZE(parts); i++) {
		if (*parts[i] && end > path && end[-1] != '/')
			*end++ = '/';
		end = stpcpy(end, parts[i]);
	}
	return path;
}

char *report_row_path(const char *top, const struct volume_row *row, bool named)
{
	char *dir = report_join(top, row->flags & CFS_ROW_TRUNCATED ? "..." : "", row->path);
	char *path = report_join(dir, named ? row->name : "", "");

	free(dir);
	return path;
}
