// SPDX-License-Identifier: MIT
/* snapshot_diff.c - `claudefs snapshot diff`: compares attributes, and reads no data. */
#include "tools/claudefs/volume/snapshot.h"
#include "tools/claudefs/volume/walk.h"

#include <fcntl.h>
#include <unistd.h>

struct diff {
	struct walk walk;
	struct report report;
};

static void print(struct diff *diff, const char *sign, const char *change, const char *below,
		  const struct walk_entry *entry)
{
	REPORT_TEXT *path = report_join(diff->walk.top, below, "");

	if (diff->report.args->json) {
		report_json(&diff->report,
			    json_pack("{s:s,s:s}", "change", change, "type",
				      report_type(entry->st.stx_mode)),
			    path);
		return;
	}
	progress_hide(&diff->walk.progress);
	printf("%s ", sign);
	report_path(path);
}

static bool visit(struct walk *walk, const struct walk_pair *pair)
{
	struct diff *diff = cfs_container_of(walk, struct diff, walk);

	if (walk_is_mount(pair) || (walk_is_dir(&pair->old) && walk_is_volume(pair)))
		return false;
	if ((pair->old.st.stx_mode & S_IFMT) == (pair->new.st.stx_mode &S_IFMT)) {
		if (!walk_unchanged(pair))
			print(diff, "M", "modified", pair->path, &pair->new);
		return true;
	}
	if (walk_exists(&pair->old))
		print(diff, "-", "removed", pair->path, &pair->old);
	if (walk_exists(&pair->new))
		print(diff, "+", "added", pair->path, &pair->new);
	return !walk_is_volume(pair);
}

int snapshot_diff(const struct args *args)
{
	struct diff diff = {
		.walk = { .visit = visit,
			  .top = args->path,
			  .shows_progress = !args->json || !isatty(STDOUT_FILENO) },
		.report = { .args = args, .key = "changes" },
	};
	REPORT_TEXT *old = NULL;
	REPORT_TEXT *new = NULL;

	if (snapdir_find(args->path, args->operands[1], &old) ||
	    (args->count > 2 && snapdir_find(args->path, args->operands[2], &new)))
		return CMD_FAIL;
	walk_trees(&diff.walk, AT_FDCWD, old, AT_FDCWD, new ? new : args->path);
	if (!diff.walk.errors && !diff.report.rows &&
	    faccessat(AT_FDCWD, old, F_OK, AT_SYMLINK_NOFOLLOW))
		return args_status(args->path, errno);
	report_end(&diff.report);
	return diff.walk.errors ? CMD_FAIL : snapdir_report_covered(args->path, "compared");
}
