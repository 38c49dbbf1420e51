/* SPDX-License-Identifier: MIT */
/* parts.h - a tree that spans shards. A shard's totals and lists end at its junctions. */
#ifndef CFS_TOOLS_VOLUME_PARTS_H
#define CFS_TOOLS_VOLUME_PARTS_H

#include "tools/claudefs/volume/call.h"

#include <jansson.h>

struct parts {
	int top; /* an open directory */
	const char *path; /* of it, for messages */
	bool incomplete; /* a volume could not be read, which has been reported */
};

/*
 * As volume_totals() with a flush. Sizes and counts include the volumes on other shards.
 * If @ret_snapshot_bytes is NULL, the trash of removed volumes is left out too.
 */
int parts_totals(struct parts *parts, struct volume_totals *ret_totals,
		 uint64_t *ret_snapshot_bytes);

/* Sums for each path from the top, of all at and below it. Paths without any are left out. */
struct parts_kept {
	json_t *snapshot_bytes;
	json_t *trash_bytes; /* only of the parts below it */
};
/* The caller releases both objects. */
int parts_kept(struct parts *parts, struct parts_kept *ret_kept);
uint64_t parts_sum_at(const json_t *sums, const char *path);

/* Lists the directories that have a default quota, and perhaps others. */
int parts_list_defaults(struct parts *parts, volume_row_fn *fn, void *arg);
/* As volume_list(). It leaves out the volumes that the caller may not read. */
int parts_list(struct parts *parts, enum cfs_volume_action action, volume_row_fn *fn, void *arg);
/*
 * As parts_list() of CFS_QUERY_VOLUMES, but a volume's size includes the listed volumes below it on
 * other shards, and it warns of the others. It keeps one row for each volume, and calls @fn after
 * the last.
 */
int parts_list_volumes(struct parts *parts, volume_row_fn *fn, void *arg);

#endif
