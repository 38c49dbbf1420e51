// SPDX-License-Identifier: MIT
/* cmd_du.c - `claudefs du`: the totals that the server keeps for every directory. */
#include "tools/claudefs/volume/parts.h"
#include "tools/claudefs/volume/report.h"

static const char usage[] =
	"Usage: claudefs du [--json] [DIR]...\n"
	"Shows the allocated bytes, files and directories below each DIR, without walking\n"
	"it.\n"
	"The totals include this mount's dirty data, and what other clients have written\n"
	"back.\n"
	"What the trash and snapshots hold is shown separately.\n";

static void print(struct report *report, const char *path, const struct volume_totals *t,
		  uint64_t snapshot_bytes)
{
	if (report->args->json) {
		report_json(report,
			    json_pack("{s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:I,s:b,s:b,s:i}", "bytes",
				      (json_int_t)t->bytes, "files", (json_int_t)t->files,
				      "directories", (json_int_t)t->dirs, "trash_bytes",
				      (json_int_t)t->trash_bytes, "trash_entries",
				      (json_int_t)t->trash_entries, "snapshot_bytes",
				      (json_int_t)snapshot_bytes, "pending_bytes",
				      (json_int_t)t->detached_bytes, "pending_inodes",
				      (json_int_t)t->detached_inodes, "volume",
				      !!(t->flags & CFS_TOTALS_VOLUME), "auto_volumes",
				      !!(t->flags & CFS_TOTALS_AUTO_VOLUMES), "auto_depth",
				      (int)cfs_reported_depth(t->flags)),
			    path);
		return;
	}
	REPORT_ROW(report, path, cell_bytes(t->bytes).text, cell_number(t->files).text,
		   cell_number(t->dirs).text, cell_bytes(t->trash_bytes).text,
		   cell_bytes(snapshot_bytes).text);
}

/* A file counts as itself, so that `claudefs du *` works. */
static int measure(struct parts *parts, struct volume_totals *ret_totals,
		   uint64_t *ret_snapshot_bytes)
{
	VOLUME_FD dir = -1;
	const int err = volume_open(parts->path, &dir);
	struct stat st;

	parts->top = dir;
	if (err != ENOTDIR || stat(parts->path, &st))
		return err ? err : parts_totals(parts, ret_totals, ret_snapshot_bytes);
	*ret_totals = (struct volume_totals){ .bytes = (uint64_t)st.st_blocks * 512, .files = 1 };
	return 0;
}

static int run(const struct args *args)
{
	static const struct table_column columns[] = {
		{ "SIZE", 10, TABLE_RIGHT },
		{ "FILES", 10, TABLE_RIGHT },
		{ "DIRS", 10, TABLE_RIGHT },
		{ "TRASH", 10, TABLE_RIGHT },
		{ "SNAPSHOTS", 10, TABLE_RIGHT },
		{ "PATH", 0, TABLE_PATH },
		{ 0 },
	};
	struct report report = { .args = args, .key = "usage", .columns = columns };
	int code = CMD_OK;

	for (int i = 0; i < cfs_max(args->count, 1); i++) {
		const char *path = i ? args->operands[i] : args->path;
		struct volume_totals totals;
		struct parts parts = { .path = path };
		uint64_t snapshot_bytes = 0;
		const int err = measure(&parts, &totals, &snapshot_bytes);

		if (parts.incomplete)
			code = CMD_FAIL;
		if (err == EINVAL)
			code = args_fail(path, "name one of the snapshots in it");
		else if (err)
			code = args_status(path, err);
		else
			print(&report, path, &totals, snapshot_bytes);
	}
	if (report.rows)
		report_end(&report);
	return code;
}

int cmd_du(int argc, char **argv)
{
	static const struct action action = { NULL, run, "", 0, INT_MAX };

	return args_run(argc, argv, usage, &action, 1);
}
