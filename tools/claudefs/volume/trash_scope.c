// SPDX-License-Identifier: MIT
/* trash_scope.c - selects trash entries by path and age. */
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/place.h"
#include "tools/claudefs/volume/trash.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

void trash_scope_close(const struct trash_scope *scope)
{
	volume_close(&scope->top);
	free(scope->real);
}

/* `claudefs rm -r` fills the trash in the background. False if that makes no progress. */
static bool await_removals(int dir, struct volume_totals totals)
{
	const uint64_t first = totals.detached_inodes;
	struct progress progress = { 0 };
	uint32_t waited_us = 0;

	for (uint64_t least = first;
	     least && volume_retry(&waited_us) && !volume_totals(dir, false, &totals);) {
		if (totals.detached_inodes < least) {
			least = totals.detached_inodes;
			waited_us = 0;
		}
		progress_count(&progress, first - least, first);
	}
	progress_hide(&progress);
	return !totals.detached_inodes;
}

static bool await_moves(const struct trash_scope *scope)
{
	struct volume_row row;
	uint32_t waited_us = 0;

	while (!trash_scope_loss(scope, 0, &row) && row.flags & CFS_ROW_MOVING)
		if (!volume_retry(&waited_us))
			return false;
	return true;
}

/* Searches upwards from @path, which it shortens. */
static int find_top(struct trash_scope *scope, char *path)
{
	int err = ENOENT;

	do {
		struct volume_totals totals;
		struct statx st;
		int dir = -1;

		if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &st) ||
		    !S_ISDIR(st.stx_mode))
			continue;
		err = volume_open(path, &dir);
		if (!err)
			err = volume_totals(dir, false, &totals);
		if (err) {
			volume_close(&dir);
			if (err == EACCES)
				continue;
			break;
		}
		if (scope->top < 0)
			scope->stalled = !await_removals(dir, totals);
		volume_close(&scope->top);
		scope->top = dir;
		scope->totals = totals;
		scope->below = place_below(scope->real, path);
		scope->has_outer = totals.flags & CFS_TOTALS_VOLUME &&
				   !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
		if (totals.flags & CFS_TOTALS_VOLUME || st.stx_attributes & STATX_ATTR_MOUNT_ROOT)
			break;
	} while (place_ascend(path));
	scope->moving = scope->top >= 0 && !await_moves(scope);
	return scope->top < 0 ? err : 0;
}

int trash_scope_open(const struct args *args, struct trash_scope *ret_scope)
{
	REPORT_TEXT *path = NULL;
	uint64_t seconds;

	if (args->since && !args_duration("--since", args->since, &seconds))
		return CMD_USAGE;
	if (args->since)
		ret_scope->since_ns = ((uint64_t)time(NULL) - seconds) * CFS_NSEC_PER_SEC;
	ret_scope->real = place_resolve(args->path);
	if (!ret_scope->real)
		return args_status(args->path, errno);
	path = report_need(strdup(ret_scope->real));
	return args_status(args->path, find_top(ret_scope, path));
}

bool trash_scope_widen(struct trash_scope *scope)
{
	const char *below = scope->below;
	REPORT_TEXT *path =
		report_need(strndup(scope->real, (size_t)(below - scope->real) - (*below != 0)));

	return scope->has_outer && place_ascend(path) && !find_top(scope, path) &&
	       scope->below != below;
}

const char *trash_scope_match(const struct trash_scope *scope, const struct volume_row *row,
			      const char *path)
{
	return row->info.trash_entry.deleted_ns < scope->since_ns ? NULL :
								    place_below(path, scope->below);
}

bool trash_scope_enters(const struct trash_scope *scope, const struct volume_row *row)
{
	REPORT_TEXT *path = row->flags & CFS_ROW_JUNCTION ? report_row_path("", row, true) : NULL;

	return path && (place_below(path, scope->below) || place_below(scope->below, path));
}
