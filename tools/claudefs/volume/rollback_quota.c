// SPDX-License-Identifier: MIT
/* rollback_quota.c - see rollback_quota.h. */
#include "tools/claudefs/volume/rollback_quota.h"

#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/report.h"

#include <stdlib.h>

struct paths {
	const char *source, *live;
};

/* Zeros if they cannot be read. */
static struct volume_totals totals_of(const char *path)
{
	struct volume_totals totals = { 0 };
	VOLUME_FD dir = -1;
	struct stat st;

	if (!lstat(path, &st) && !S_ISDIR(st.st_mode))
		totals.bytes = (uint64_t)st.st_blocks * S_BLKSIZE;
	else if (!volume_open(path, &dir))
		(void)volume_totals(dir, false, &totals);
	return totals;
}

static bool exceeds(uint64_t limit, uint64_t used, uint64_t removed, uint64_t added)
{
	return limit && used + added > limit + removed;
}

static int check(const char *limited, struct paths paths)
{
	const struct volume_totals all = totals_of(limited), old = totals_of(paths.source),
				   live = totals_of(paths.live);

	if (!exceeds(all.limit_bytes, all.bytes, live.bytes, old.bytes) &&
	    !exceeds(all.limit_inodes, all.files + all.dirs, live.files + live.dirs,
		     old.files + old.dirs))
		return CMD_OK;
	return args_fail(limited, "the snapshot's version does not fit its quota: raise the limit");
}

static int check_row(void *arg, const struct volume_row *row)
{
	const struct paths *top = arg;
	REPORT_TEXT *source = report_row_path(top->source, row, false);
	REPORT_TEXT *live = report_row_path(top->live, row, false);

	return check(live, (struct paths){ source, live }) ? EDQUOT : 0;
}

static int list_limits(struct paths paths, volume_row_fn *fn)
{
	const struct volume_request request = { .action = CFS_QUERY_LIMITS };
	VOLUME_FD dir = -1;
	const int err = volume_open(paths.live, &dir);

	return err ? err : volume_list(dir, &request, fn, &paths);
}

int rollback_check_quotas(const char *source, const struct tree *tree)
{
	const struct paths paths = { source, tree->path };
	REPORT_TEXT *above = place_resolve(tree->path);
	struct stat top, st;

	if (!above || fstat(tree->parent, &top))
		return args_status(tree->path, errno);
	while (place_ascend(above) && !stat(above, &st) && st.st_dev == top.st_dev)
		if (check(above, paths))
			return CMD_FAIL;
	return list_limits(paths, check_row) == EDQUOT ? CMD_FAIL : CMD_OK;
}

static int warn_row(void *arg, const struct volume_row *row)
{
	const struct paths *top = arg;
	REPORT_TEXT *path = report_row_path(top->live, row, false);

	(void)args_fail(path, "its quota ends, because the snapshot has no directory at this path");
	return 0;
}

void rollback_warn_of_quotas(const char *path)
{
	(void)list_limits((struct paths){ .live = path }, warn_row);
}
