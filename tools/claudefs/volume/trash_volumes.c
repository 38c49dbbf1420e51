// SPDX-License-Identifier: MIT
/* trash_volumes.c - finds the volumes below a directory, which `claudefs trash` treats as one. */
#include "tools/claudefs/volume/parts.h"
#include "tools/claudefs/volume/trash.h"

#include <stdlib.h>

enum { CAPACITY_MIN = 64 };

void trash_volumes_free(const struct trash_volumes *volumes)
{
	for (size_t i = 0; i < volumes->count; i++)
		free(volumes->paths[i]);
	free(volumes->paths);
}

static int add_volume(void *arg, const struct volume_row *row)
{
	struct trash_volumes *volumes = arg;

	if (!*row->path)
		return 0;
	if (volumes->count == volumes->capacity) {
		volumes->capacity = cfs_max(2 * volumes->capacity, (size_t)CAPACITY_MIN);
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

/* The caller reports a path that cannot be opened, unless that is in the trash. */
int trash_volumes_find(const char *path, struct trash_volumes *ret_volumes)
{
	struct parts parts = { .path = path };
	struct volume_totals totals;
	VOLUME_FD dir = -1;
	int err;

	if (volume_open(path, &dir) || volume_totals(dir, false, &totals) || !totals.volumes)
		return CMD_OK;
	parts.top = dir;
	ret_volumes->top = path;
	err = parts_list(&parts, CFS_QUERY_VOLUMES, add_volume, ret_volumes);
	if (ret_volumes->count)
		qsort(ret_volumes->paths, ret_volumes->count, sizeof(*ret_volumes->paths), by_path);
	return parts.incomplete ? CMD_FAIL : args_status(path, err);
}
