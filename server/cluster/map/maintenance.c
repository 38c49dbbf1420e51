// SPDX-License-Identifier: MIT
/* maintenance.c - see maintenance.h. */
#include "server/cluster/map/maintenance.h"

#include "base/log.h"
#include "server/cluster/cluster.h"

#include <inttypes.h>
#include <jansson.h>
#include <time.h>

#define REPEAT_S 3u /* a request that would move the end by less is a repetition */
#define SKEW_S 3600u /* between two leaders' clocks; an end beyond that and the maximum is void */
#define WALL_MIN_S (1u << 30) /* the year 2004; smaller ends are elapsed times */
#define LISTED_MAX 16u
#define DATE_BYTES 32u

static uint64_t wall_s(const struct cfs_cluster_node *n)
{
	return cfs_clock_real_ns(n->host->p.clock) / CFS_NSEC_PER_SEC;
}

/* On the clock that measures a maintenance with this end; 0 stands for a new one. */
static uint64_t now_s(const struct cfs_cluster_node *n, uint32_t end_s)
{
	const uint64_t elapsed_ns = n->root->shard ? cfs_shard_elapsed_ns(n->root->shard) : 0;

	return elapsed_ns && end_s < WALL_MIN_S ? elapsed_ns / CFS_NSEC_PER_SEC : wall_s(n);
}

uint32_t cfs_maintenance_left_s(const struct cfs_map_node *node, const struct cfs_cluster_node *n)
{
	const uint64_t now = node->maintenance_end_s ? now_s(n, node->maintenance_end_s) : 0;
	const uint64_t left = node->maintenance_end_s > now ? node->maintenance_end_s - now : 0;

	return left <= CFS_MAINTENANCE_MAX_S + SKEW_S ? (uint32_t)left : 0;
}

bool cfs_maintenance_set(struct cfs_map_node *node, uint32_t seconds,
			 const struct cfs_cluster_node *n)
{
	const uint64_t end_s = seconds ? cfs_min(now_s(n, 0) + seconds, (uint64_t)UINT32_MAX) : 0;

	if (node->maintenance_end_s <= end_s &&
	    end_s < (uint64_t)node->maintenance_end_s + REPEAT_S)
		return false;
	node->maintenance_end_s = (uint32_t)end_s;
	return true;
}

bool cfs_maintenance_expire(struct cfs_map *map, const struct cfs_cluster_node *n)
{
	bool changed = false;

	for (struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++) {
		if (!node->maintenance_end_s || cfs_maintenance_left_s(node, n))
			continue;
		cfs_info("the maintenance of node %" PRIu32 " (%s) has run out", node->id,
			 node->addr);
		node->maintenance_end_s = 0;
		changed = true;
	}
	return changed;
}

static const char *end_text(const struct cfs_map_node *node, const struct cfs_cluster_node *n,
			    char text[DATE_BYTES])
{
	const time_t end = (time_t)(wall_s(n) + cfs_maintenance_left_s(node, n));
	struct tm tm;

	return gmtime_r(&end, &tm) && strftime(text, DATE_BYTES, "%FT%TZ", &tm) ? text : "";
}

void cfs_maintenance_describe(const struct cfs_map_node *node, const struct cfs_cluster_node *n,
			      json_t *row)
{
	const uint32_t left_s = cfs_maintenance_left_s(node, n);
	char text[DATE_BYTES];

	json_object_set_new(row, "maintenance_seconds", json_integer(left_s));
	json_object_set_new(row, "maintenance_until",
			    left_s ? json_string(end_text(node, n, text)) : json_null());
}

void cfs_maintenance_warn(const struct cfs_map *map, const struct cfs_cluster_node *n,
			  json_t *lines)
{
	char text[DATE_BYTES];
	unsigned count = 0;

	for (const struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++)
		if (cfs_maintenance_left_s(node, n) && count++ < LISTED_MAX)
			json_array_append_new(lines,
					      json_sprintf("node %" PRIu32
							   " (%s) is in maintenance until %s: its "
							   "targets are not rebuilt",
							   node->id, cfs_node_name(n, node->addr),
							   end_text(node, n, text)));
	if (count > LISTED_MAX)
		json_array_append_new(lines, json_sprintf("%u more nodes are in maintenance",
							  count - LISTED_MAX));
}
