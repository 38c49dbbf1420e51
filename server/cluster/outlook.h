/* SPDX-License-Identifier: MIT */
/*
 * outlook.h - what the cluster survives and how much it can store, from the real placement. Health,
 * statfs, grants, the planner and the commands that change the map all ask here. Metadata reactor.
 *
 * In outlook/:
 *   tolerance.h, capacity.h  the arithmetic, on any map
 *   space.c                  applies it to the targets' reports
 *   survival.c               applies it to the groups and shards as they are now
 *   advice.c                 warnings about a placement
 *   forecast.c               the result of a change, before it is made
 *
 * What takes a pass over all groups is computed once for each map, when it is first asked for.
 */
#ifndef CFS_SERVER_CLUSTER_OUTLOOK_H
#define CFS_SERVER_CLUSTER_OUTLOOK_H

#include "server/cluster/cluster.h"
#include "server/cluster/outlook/tolerance.h"

#define CFS_FITS_PERCENT 95u /* that a target may reach by taking data over */

struct cfs_plan_space;
struct cfs_shard_table;

/* NULL if out of memory. */
struct cfs_outlook *cfs_outlook_new(void);
void cfs_outlook_free(struct cfs_outlook *o);

/* These count one copy of each object. */
struct cfs_space {
	uint64_t total_bytes, free_bytes; /* for statfs and grants */
	uint64_t withheld_bytes; /* see withheld_space() in struct cfs_shard_params */
};
struct cfs_space cfs_outlook_space(struct cfs_cluster_node *n);

/* All others need a map, and are for the leader. @next is an edited copy of the current map. */

/* The limits for planning @next, valid until the next call; NULL if the data fits. */
struct cfs_plan_space *cfs_outlook_plan_space(struct cfs_cluster_node *n,
					      const struct cfs_map *next);
/* Whether the last plan left data where it should not be, because that target lacks space. */
bool cfs_outlook_is_blocked(const struct cfs_cluster_node *n, uint32_t *ret_target);
/* Whether that, or a backfill, waits for space. */
bool cfs_outlook_rebuild_waits(const struct cfs_cluster_node *n);

const struct cfs_racks *cfs_outlook_racks(struct cfs_cluster_node *n);
/* Adds `tolerance` to a health report, and appends to its `warnings`. */
void cfs_outlook_report(struct cfs_cluster_node *n, struct json_t *report);

/* Return: 0, or ENOSPC with the reason and the remedy if the data would not fit @next. */
int cfs_forecast_check(struct cfs_cluster_node *n, const struct cfs_map *next,
		       char why[CFS_MEMBER_WHY_MAX]);
/* Return: 1 if writes do without @node once the planner has done its work, 0 if not, or -ENOMEM. */
int cfs_forecast_writes_without(struct cfs_cluster_node *n, const struct cfs_map_node *node);
/* The reply to a preview (claudefs/wire_preview.h). NULL if out of memory. */
struct json_t *cfs_forecast_json(struct cfs_cluster_node *n, const struct cfs_map *next,
				 const struct cfs_shard_table *next_shards);

#endif
