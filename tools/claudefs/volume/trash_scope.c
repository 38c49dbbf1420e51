// SPDX-License-Identifier: MIT
/* trash_scope.c - selects trash entries by path and age, and finds the volumes that have them. */
#include "tools/claudefs/progress.h"
#include "tools/claudefs/volume/parts.h"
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

static int expect_no_move(void *, const struct volume_row *row)
{
	return row->flags & CFS_ROW_MOVING ? EAGAIN : 0;
}

static bool await_moves(const struct trash_scope *scope)
{
	const struct volume_request request = { .action = CFS_QUERY_TRASH_LOSS };
	uint32_t waited_us = 0;

	while (volume_list(scope->top, &request, expect_no_move, nullptr) == EAGAIN)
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
			if (err == EACCES || err == ENOENT)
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

/* The enclosing volume keeps what was removed before the top became a volume, or was made again. */
static bool widen(struct trash_scope *scope)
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

/* ---- the volumes below ---- */

struct volumes {
	char **paths; /* as the user would type them */
	size_t count, capacity;
	const char *top;
};

static int add_volume(void *arg, const struct volume_row *row)
{
	struct volumes *volumes = arg;

	if (!*row->path)
		return 0;
	if (volumes->count == volumes->capacity) {
		volumes->capacity = 2 * volumes->capacity + 64;
		volumes->paths = report_need(
			reallocarray(volumes->paths, volumes->capacity, sizeof(*volumes->paths)));
	}
	volumes->paths[volumes->count++] = report_row_path(volumes->top, row, false);
	return 0;
}

static int by_path(const void *a, const void *b)
{
	return strcmp(*(char *const *)a, *(char *const *)b);
}

/* A path that cannot be opened may be in the trash. */
static int find_volumes(struct volumes *volumes)
{
	struct parts parts = { .path = volumes->top };
	struct volume_totals totals;
	VOLUME_FD dir = -1;

	if (volume_open(parts.path, &dir) || volume_totals(dir, false, &totals) || !totals.volumes)
		return CMD_OK;
	parts.top = dir;
	const int err = parts_list(&parts, CFS_QUERY_VOLUMES, add_volume, volumes);

	if (volumes->count)
		qsort(volumes->paths, volumes->count, sizeof(*volumes->paths), by_path);
	return parts.incomplete ? CMD_FAIL : args_status(parts.path, err);
}

int trash_scope_visit(const struct args *args, struct trash_scope *scope, trash_visit_fn *fn,
		      void *arg)
{
	struct volumes below = { .top = args->path };
	int err;

	do
		err = fn(arg, scope, args->path);
	while (!err && widen(scope));
	if (err && err != EALREADY)
		return args_status(args->path, err);
	int code = find_volumes(&below);

	for (size_t i = 0; i < below.count; i++) {
		REPORT_TEXT *path = below.paths[i];
		TRASH_SCOPE(inner);

		code |= trash_scope_open(&(struct args){ .path = path, .since = args->since },
					 &inner);
		/* It may have been removed. */
		err = inner.top >= 0 && !*inner.below ? fn(arg, &inner, path) : 0;
		code |= args_status(path, err == ENOENT || err == EALREADY ? 0 : err);
	}
	free(below.paths);
	return code;
}
