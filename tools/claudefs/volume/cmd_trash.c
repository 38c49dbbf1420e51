// SPDX-License-Identifier: MIT
/* cmd_trash.c - `claudefs trash`: switches a volume's trash on and off, and lists it. */
#include "tools/claudefs/volume/heirs.h"
#include "tools/claudefs/volume/trash.h"

#define DEFAULT_KEEP "7d"

static const char usage[] =
	"Usage: claudefs trash on VOLUME [--keep TIME]\n"
	"       claudefs trash off VOLUME\n"
	"       claudefs trash ls [PATH] [--since TIME]\n"
	"       claudefs trash restore PATH [--since TIME] [--to NEW_PATH]\n"
	"       claudefs trash empty PATH\n"
	"  on       keeps removed files for TIME (30m, 12h, 4w; at first " DEFAULT_KEEP "),\n"
	"           space permitting\n"
	"  off      adds no more; the entries stay until they expire\n"
	"  ls       lists what was removed at and below PATH, with --since only in the\n"
	"           last TIME\n"
	"  restore  puts PATH back as it was removed, and overwrites nothing. If it is an\n"
	"           existing directory, that undoes the last removal of its entries. With\n"
	"           --since, all that was deleted below it in that TIME comes back\n"
	"  empty    deletes those entries for good\n"
	"Users list and delete only their own files. Each action includes the volumes\n"
	"below. All take --json.\n";

struct listing {
	struct report report;
	const struct trash_scope *scope;
	const char *path; /* of the scope, as the user would type it */
};

static int set_trash(const struct args *args, uint64_t seconds)
{
	const struct volume_request request = { .action = CFS_CONTROL_TRASH,
						.args.trash.keep_s = seconds };
	const char *path = args->path;
	VOLUME_FD dir = -1;
	struct volume_totals old = {};
	int err = volume_open(path, &dir) ?: volume_totals(dir, false, &old);

	/* A shorter time takes the entries that lead to removed volumes, so those get it first. */
	if (!err && old.flags & CFS_TOTALS_VOLUME && seconds && seconds < old.trash_seconds &&
	    trash_pass_retention(args, seconds))
		return args_fail(path, "the time is unchanged, except for some removed volumes");
	if (!err)
		err = heirs_set(dir, path, &request);
	if (err == EINVAL)
		return args_fail(
			path,
			"a trash belongs to a volume: name its root, or run claudefs volume create");
	if (err == EBUSY)
		return args_fail(path, "it is being converted to a volume: try again later");
	if (err)
		return args_admin_status(path, err);
	if (seconds && trash_pass_retention(args, seconds))
		return args_fail(path,
				 "it is set, but not for all removed volumes: repeat the command");
	return report_result(args, json_pack("{s:I}", "trash_seconds", (json_int_t)seconds), path);
}

static int turn_on(const struct args *args)
{
	struct volume_totals totals;
	VOLUME_FD dir = -1;
	uint64_t seconds;

	if (!args->keep && !volume_open(args->path, &dir) && !volume_totals(dir, false, &totals) &&
	    totals.trash_seconds)
		return set_trash(args, totals.trash_seconds);
	if (!args_duration("--keep", args->keep ? args->keep : DEFAULT_KEEP, &seconds))
		return CMD_USAGE;
	return set_trash(args, seconds);
}

/* A tree that was removed earlier reaches the trash in the background, so that has to end first. */
static int turn_off(const struct args *args)
{
	TRASH_SCOPE(scope);
	const int code = trash_scope_open(args, &scope);

	if (!code && scope.stalled && scope.totals.flags & CFS_TOTALS_TRASH_ON)
		return args_fail(args->path, "a removal or clone is running: try again later");
	return code ? code : set_trash(args, 0);
}

static int print_entry(void *arg, const struct volume_row *row)
{
	const struct cfs_trash_entry_info *info = &row->info.trash_entry;
	struct listing *l = arg;
	REPORT_TEXT *full = report_row_path("", row, true);
	const char *below = trash_scope_match(l->scope, row, full);
	REPORT_TEXT *path = below ? report_join(l->path, below, "") : NULL;
	const int err = trash_scope_enters(l->scope, row) ?
				trash_list_removed(l->scope, CFS_QUERY_TRASH, row, print_entry, l) :
				0;
	const uint64_t size = row->flags & CFS_ROW_JUNCTION ? 0 : info->size;

	if (err || !path || !removed_is_listed(row))
		return err;
	if (l->report.args->json) {
		report_json(&l->report,
			    json_pack("{s:s,s:I,s:I,s:I,s:I,s:I,s:I}", "type",
				      report_type(row->mode), "time",
				      (json_int_t)(info->deleted_ns / CFS_NSEC_PER_SEC), "size",
				      (json_int_t)size, "bytes", (json_int_t)info->bytes, "uid",
				      (json_int_t)row->uid, "gid", (json_int_t)row->gid, "mode",
				      (json_int_t)(row->mode & ALLPERMS)),
			    path);
		return 0;
	}
	REPORT_ROW(&l->report, path, report_time(info->deleted_ns).text, report_type(row->mode),
		   report_owner(row->uid, false).text, cell_bytes(size).text);
	return 0;
}

static int print_all(void *arg, const struct trash_scope *scope, const char *path)
{
	struct listing *l = arg;

	l->scope = scope;
	l->path = path;
	return trash_scope_list(scope, CFS_QUERY_TRASH, print_entry, l);
}

static int list(const struct args *args)
{
	static const struct table_column columns[] = {
		{ "REMOVED", 19, TABLE_LEFT },	{ "TYPE", 9, TABLE_GAP | TABLE_OPTIONAL },
		{ "OWNER", 8, TABLE_OPTIONAL }, { "SIZE", 10, TABLE_RIGHT },
		{ "PATH", 0, TABLE_PATH },	{ 0 },
	};
	TRASH_SCOPE(scope);
	struct listing l = { .report = { .args = args, .key = "entries", .columns = columns } };
	int code = trash_scope_open(args, &scope);
	const bool is_on = scope.totals.flags & CFS_TOTALS_TRASH_ON;

	if (code)
		return code;
	code = trash_scope_visit(args, &scope, print_all, &l);
	if (code && !l.report.rows)
		return code;
	report_end(&l.report);
	if (!l.report.rows && !args->json && !is_on)
		(void)args_fail(args->path,
				"the trash of this volume is off: see claudefs trash on");
	return code;
}

int cmd_trash(int argc, char **argv)
{
	static const struct action actions[] = {
		{ "on", turn_on, "keep", 1, 1 },    { "off", turn_off, "", 1, 1 },
		{ "ls", list, "since", 0, 1 },	    { "restore", trash_restore, "since to", 1, 1 },
		{ "empty", trash_empty, "", 1, 1 },
	};

	return args_run(argc, argv, usage, actions, CFS_ARRAY_SIZE(actions));
}
