/* SPDX-License-Identifier: MIT */
/* removed.h - the trash of removed volumes on other shards, which no directory's totals include. */
#ifndef CFS_TOOLS_VOLUME_REMOVED_H
#define CFS_TOOLS_VOLUME_REMOVED_H

#include "tools/claudefs/volume/call.h"

/* @path leads to where the volume was. */
typedef void removed_fn(void *arg, const char *path, const struct volume_size *trash);

/*
 * Calls @fn for each such volume whose entry is below @dir on its shard, with the entries that the
 * caller may list. Each path begins with @prefix. Return: 0 or an errno.
 */
int removed_measure(int dir, const char *prefix, const struct volume_totals *totals, removed_fn *fn,
		    void *arg);

#endif
