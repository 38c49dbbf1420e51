/* SPDX-License-Identifier: MIT */
/* removed.h - the trash of removed volumes on other shards, which no directory's totals include. */
#ifndef CFS_TOOLS_VOLUME_REMOVED_H
#define CFS_TOOLS_VOLUME_REMOVED_H

#include "tools/claudefs/volume/call.h"

#include <claudefs/wire_trash.h>

/* Whether nothing is left there, its shard is gone, or the cluster or the mount is too old. */
static inline bool removed_is_unreachable(int err)
{
	return err == ENOENT || err == EINVAL || err == ENOLINK || err == ESTALE;
}

/* Whether a row stands for an entry of the caller. A removed root counts by its junction. */
static inline bool removed_is_listed(const struct volume_row *row)
{
	return *row->name && !(row->flags & (CFS_ROW_POINTER | CFS_ROW_WITHHELD));
}

/* As volume_list() of a CFS_QUERY_REMOVED_TRASH. An unreachable volume has no rows. */
int removed_list(int dir, const struct volume_request *request, volume_row_fn *fn, void *arg);

/* @path leads to where the volume was. */
typedef void removed_fn(void *arg, const char *path, const struct volume_size *trash);

/*
 * Calls @fn for each such volume whose entry is below @dir on its shard, with the entries that the
 * caller may list, less its pointer, which the totals count. Each path begins with @prefix.
 * Return: 0 or an errno.
 */
int removed_measure(int dir, const char *prefix, const struct volume_totals *totals, removed_fn *fn,
		    void *arg);

#endif
