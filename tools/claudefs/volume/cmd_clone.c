// SPDX-License-Identifier: MIT
/* cmd_clone.c - `claudefs clone`: a writable copy that shares the data of its source. */
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"
#include "tools/claudefs/volume/tree.h"

#include <fcntl.h>

static const char usage[] =
	"Usage: claudefs clone [--json] SOURCE COPY\n"
	"Copies a file or a tree as cp -a does, but shares its data instead of copying\n"
	"it.\n"
	"SOURCE may be in a snapshot. COPY must be a new name on the same mount. It\n"
	"appears atomically, and shows SOURCE as it was at the start. Ctrl-C cancels.\n";

static int run(const struct args *args)
{
	const struct tree from = { AT_FDCWD, args->path, args->path };
	const char *path = args->operands[1];
	struct volume_size size;
	struct stat st;
	PLACE(to);
	int err;

	if (!lstat(path, &st))
		return args_fail(path, "it exists: give a new name");
	err = place_open(path, &to);
	if (err)
		return args_status(path, err);
	if (tree_clone(&from, &(const struct tree){ to.dir, to.name, path }, &size))
		return CMD_FAIL;
	return report_result(args, report_size(&size), path);
}

int cmd_clone(int argc, char **argv)
{
	static const struct action action = { NULL, run, "", 2, 2 };

	return args_run(argc, argv, usage, &action, 1);
}
