// SPDX-License-Identifier: MIT
/* cmd_snapshot.c - `claudefs snapshot`: creates, deletes, lists and schedules snapshots. */
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/snapshot.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static const char usage[] =
	"Usage: claudefs snapshot create DIR [NAME]\n"
	"       claudefs snapshot rm DIR NAME...\n"
	"       claudefs snapshot ls [DIR]\n"
	"       claudefs snapshot diff PATH NAME [LATER_NAME]\n"
	"       claudefs snapshot restore PATH NAME [--to NEW_PATH] [--force]\n"
	"       claudefs snapshot schedule [DIR] [--every TIME --keep N]\n"
	"       claudefs snapshot allow DIR [admin | volume-owners | owners]\n"
	"A snapshot is a read-only image of a tree, in DIR/.snap/NAME.\n"
	"  create    takes one; the default NAME is the time in UTC\n"
	"  ls        lists those of DIR and below, with the space that each holds, and\n"
	"            the copies of DIR in the snapshots above it\n"
	"  diff      lists what was added (+), removed (-) or modified (M) since the\n"
	"            snapshot\n"
	"  restore   clones PATH back from the snapshot. If it exists, --force takes\n"
	"            another snapshot and then replaces what differs\n"
	"  schedule  takes one every TIME (30m, 12h, 7d), and keeps the last N; --keep 0\n"
	"            ends that rule. Without options, it lists the rules of DIR and below\n"
	"  allow     shows or sets who else than root may take snapshots at and below DIR\n"
	"All take --json.\n";

static int create(const struct args *args)
{
	const struct cell now = snapdir_timestamp();
	const char *name = args->count > 1 ? args->operands[1] : now.text;
	REPORT_TEXT *path = report_join(args->path, CFS_SNAPDIR_NAME, name);
	bool incomplete = false;
	json_t *result;

	if (snapdir_check_name(name))
		return CMD_FAIL;
	snapdir_warn_of_volumes(args->path);
	if (snapdir_create(args->path, name, &incomplete))
		return CMD_FAIL;
	if (!args->json)
		report_path(path);
	result = json_pack("{s:b}", "incomplete", incomplete);
	report_set_name(result, "name", name);
	return report_result(args, result, path);
}

static int remove_one(struct report *report, int snapdir, const char *name)
{
	REPORT_TEXT *path = report_join(report->args->path, CFS_SNAPDIR_NAME, name);
	int err;

	if (snapdir_check_name(name))
		return CMD_FAIL;
	err = unlinkat(snapdir, name, AT_REMOVEDIR) ? errno : 0;
	if (err == ENOENT)
		return args_fail(path, "no such snapshot: see claudefs snapshot ls");
	if (err == EPERM || err == EACCES)
		return args_fail(
			path,
			"only the directory's owner and root may delete its snapshots, and only an administrator those that one took");
	if (!err && report->args->json)
		report_json(report, json_object(), path);
	return args_status(path, err);
}

static int remove_snapshots(const struct args *args)
{
	struct report report = { .args = args, .key = "removed" };
	VOLUME_FD snapdir = -1;
	int code = CMD_OK;

	if (snapdir_open(args->path, &snapdir))
		return CMD_FAIL;
	for (int i = 1; i < args->count; i++)
		code |= remove_one(&report, snapdir, args->operands[i]);
	report_end(&report);
	return code;
}

static int print_snapshot(void *arg, const struct volume_row *row)
{
	const struct cfs_snapshot_info *info = &row->info.snapshot;
	struct report *report = arg;
	REPORT_TEXT *dir = report_row_path(report->args->path, row, false);
	REPORT_TEXT *path = report_join(dir, CFS_SNAPDIR_NAME, row->name);
	const bool incomplete = row->flags & CFS_ROW_INCOMPLETE;
	char *label;

	if (report->args->json) {
		json_t *object =
			json_pack("{s:I,s:I,s:I,s:I}", "time",
				  (json_int_t)(info->taken_ns / CFS_NSEC_PER_SEC), "held_bytes",
				  (json_int_t)info->held_bytes, "inodes", (json_int_t)info->inodes,
				  "schedule_seconds", (json_int_t)info->interval_s);

		json_object_set_new(object, "incomplete", json_boolean(incomplete));
		json_object_set_new(object, "partial", json_boolean(row->flags & CFS_ROW_PARTIAL));
		json_object_set_new(object, "protected",
				    json_boolean(row->flags & CFS_ROW_PROTECTED));
		report_set_name(object, "directory", dir);
		report_set_name(object, "name", row->name);
		report_json(report, object, path);
		return 0;
	}
	if (asprintf(&label, "%s%s%s", incomplete ? "(incomplete) " : "",
		     row->flags & CFS_ROW_PARTIAL ? "(partial) " : "", path) < 0)
		return ENOMEM;
	REPORT_ROW(report, label, report_time(info->taken_ns).text,
		   cell_bytes(info->held_bytes).text, cell_number(info->inodes).text);
	free(label);
	return 0;
}

struct containing {
	struct report *report;
	json_t *rows;
	const char *above; /* the directory whose snapshots are listed */
	const char *below; /* the path from there to the user's directory */
};

static int print_containing(void *arg, const struct volume_row *row)
{
	const struct containing *c = arg;
	REPORT_TEXT *snapshot = report_join(c->above, CFS_SNAPDIR_NAME, row->name);
	REPORT_TEXT *copy = report_join(snapshot, c->below, "");
	const uint64_t taken_ns = row->info.snapshot.taken_ns;
	json_t *object;

	if (*row->path || access(copy, F_OK))
		return 0;
	if (!c->report->args->json) {
		REPORT_ROW(c->report, copy, report_time(taken_ns).text, "-", "-");
		return 0;
	}
	object = json_pack("{s:I}", "time", (json_int_t)(taken_ns / CFS_NSEC_PER_SEC));
	report_set_name(object, "directory", c->above);
	report_set_name(object, "name", row->name);
	report_set_name(object, "path", copy);
	return json_array_append_new(c->rows, object) ? ENOMEM : 0;
}

/* A volume has its own part of each snapshot that covers it, so the search ends at its root. */
static void list_containing(struct report *report, json_t *rows)
{
	const struct volume_request request = { .action = CFS_QUERY_SNAPSHOTS };
	REPORT_TEXT *real = realpath(report->args->path, NULL);
	REPORT_TEXT *above = real ? report_need(strdup(real)) : NULL;
	struct volume_totals totals;

	while (above && !snapdir_totals(above, &totals) && !(totals.flags & CFS_TOTALS_VOLUME) &&
	       snapdir_ascend(above)) {
		REPORT_TEXT *snapdir = report_join(above, CFS_SNAPDIR_NAME, "");
		struct containing c = { report, rows, above, place_below(real, above) };
		VOLUME_FD dir = -1;
		struct stat st;

		if (!stat(snapdir, &st) && st.st_size && !volume_open(above, &dir))
			(void)volume_list(dir, &request, print_containing, &c);
	}
}

static int list(const struct args *args)
{
	static const struct table_column columns[] = {
		{ "TAKEN", 19, TABLE_LEFT },
		{ "HELD", 10, TABLE_RIGHT },
		{ "INODES", 10, TABLE_RIGHT },
		{ "PATH", 0, TABLE_PATH },
		{ 0 },
	};
	json_auto_t *containing = report_need(json_array());
	struct report report = { .args = args,
				 .key = "snapshots",
				 .columns = columns,
				 .second_key = "containing",
				 .second = containing };

	list_containing(&report, containing);
	return report_list(&report, CFS_QUERY_SNAPSHOTS, print_snapshot);
}

static int print_rule(void *arg, const struct volume_row *row)
{
	const struct cfs_schedule_info *info = &row->info.schedule;
	struct report *report = arg;
	REPORT_TEXT *path = report_row_path(report->args->path, row, false);

	if (report->args->json) {
		report_json(report,
			    json_pack("{s:b,s:I,s:I,s:I}", "protected",
				      !!(row->flags & CFS_ROW_PROTECTED), "every_seconds",
				      (json_int_t)info->interval_s, "keep", (json_int_t)info->keep,
				      "last_time",
				      (json_int_t)(info->last_run_ns / CFS_NSEC_PER_SEC)),
			    path);
		return 0;
	}
	REPORT_ROW(report, path, report_duration(info->interval_s).text,
		   cell_number(info->keep).text, report_time(info->last_run_ns).text);
	return 0;
}

static int set_rule(const struct args *args)
{
	struct volume_request request = { .action = CFS_CONTROL_SCHEDULE };
	VOLUME_FD dir = -1;
	int err;

	if (!args->every || !args->keep || !args->count)
		return args_misuse("a rule needs a directory, --every and --keep");
	if (!args_duration("--every", args->every, &request.args.schedule.interval_s) ||
	    !args_number("--keep", args->keep, CFS_DIR_SNAPSHOTS_MAX - 1,
			 &request.args.schedule.keep))
		return CMD_USAGE;
	if (request.args.schedule.keep)
		snapdir_warn_of_volumes(args->path);
	err = volume_open(args->path, &dir);
	if (!err)
		err = volume_control(dir, &request, NULL);
	if (err == ENOENT && dir >= 0 && !request.args.schedule.keep)
		return args_fail(args->path, "it has no rule with that interval");
	if (err == EPERM)
		return snapdir_refuse_caller(args->path,
					     "change a rule that an administrator has set");
	if (err == EMLINK)
		return args_fail(
			args->path,
			"the limit of %u rules per directory, %u directories per user or the shard's is reached: end one with --keep 0",
			CFS_DIR_SCHEDULES_MAX, CFS_USER_SCHEDULED_DIRS_MAX);
	return args_status(args->path, err);
}

static int note_rule(void *arg, const struct volume_row *row)
{
	const char *const *paths = arg; /* the listed directory, and the one above */

	if (!*row->path)
		args_fail(paths[0], "covered by the rule of %s: every %s, keep %" PRIu64, paths[1],
			  report_duration(row->info.schedule.interval_s).text,
			  row->info.schedule.keep);
	return 0;
}

/* They go to stderr, so that a script which ends the listed rules does not end these. */
static void note_rules_above(const char *path)
{
	const struct volume_request request = { .action = CFS_QUERY_SCHEDULES };
	REPORT_TEXT *above = realpath(path, NULL);
	const char *paths[] = { path, above };
	struct volume_totals totals;
	bool same_volume = true;

	if (!above || snapdir_totals(above, &totals))
		return;
	while (snapdir_ascend(above)) {
		VOLUME_FD dir = -1;

		same_volume &= !(totals.flags & CFS_TOTALS_VOLUME);
		if (volume_open(above, &dir) || volume_totals(dir, false, &totals))
			return;
		if (same_volume || totals.flags & CFS_TOTALS_COVERS)
			(void)volume_list(dir, &request, note_rule, paths);
	}
}

static int schedule(const struct args *args)
{
	static const struct table_column columns[] = {
		{ "EVERY", 6, TABLE_RIGHT },
		{ "KEEP", 5, TABLE_RIGHT },
		{ "LAST", 19, TABLE_GAP },
		{ "PATH", 0, TABLE_PATH },
		{ 0 },
	};
	struct report report = { .args = args, .key = "schedules", .columns = columns };

	if (args->every || args->keep) {
		const int code = set_rule(args);

		if (code || !args->json)
			return code;
	}
	if (!args->json)
		note_rules_above(args->path);
	return report_list(&report, CFS_QUERY_SCHEDULES, print_rule);
}

int cmd_snapshot(int argc, char **argv)
{
	static const struct action actions[] = {
		{ "create", create, "", 1, 2 },
		{ "rm", remove_snapshots, "", 2, INT_MAX },
		{ "ls", list, "", 0, 1 },
		{ "diff", snapshot_diff, "", 2, 3 },
		{ "restore", snapshot_restore, "to force", 2, 2 },
		{ "schedule", schedule, "every keep", 0, 1 },
		{ "allow", snapshot_allow, "", 1, 2 },
	};

	return args_run(argc, argv, usage, actions, CFS_ARRAY_SIZE(actions));
}
