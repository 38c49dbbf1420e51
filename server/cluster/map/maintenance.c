// SPDX-License-Identifier: MIT
/* maintenance.c - see maintenance.h. */
#include "server/cluster/map/maintenance.h"

#include "base/log.h"

#include <inttypes.h>
#include <jansson.h>
#include <time.h>

#define REPEAT_S 3u /* a request that would move the end by less is a repetition */
#define SKEW_S 3600u /* between two leaders' clocks; an end beyond that and the maximum is void */
#define LISTED_MAX 16u
#define DATE_BYTES 32u

static uint64_t now_s(struct cfs_clock *clock)
{
	return cfs_clock_real_ns(clock) / CFS_NSEC_PER_SEC;
}

uint32_t cfs_maintenance_left_s(const struct cfs_map_node *node, struct cfs_clock *clock)
{
	const uint64_t now = node->maintenance_end_s ? now_s(clock) : 0;
	const uint64_t left = node->maintenance_end_s > now ? node->maintenance_end_s - now : 0;

	return left <= CFS_MAINTENANCE_MAX_S + SKEW_S ? (uint32_t)left : 0;
}

bool cfs_maintenance_set(struct cfs_map_node *node, uint32_t seconds, struct cfs_clock *clock)
{
	const uint64_t end_s = seconds ? cfs_min(now_s(clock) + seconds, (uint64_t)UINT32_MAX) : 0;

	if (node->maintenance_end_s <= end_s &&
	    end_s < (uint64_t)node->maintenance_end_s + REPEAT_S)
		return false;
	node->maintenance_end_s = (uint32_t)end_s;
	return true;
}

bool cfs_maintenance_expire(struct cfs_map *map, struct cfs_clock *clock)
{
	bool changed = false;

	for (struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++) {
		if (!node->maintenance_end_s || cfs_maintenance_left_s(node, clock))
			continue;
		cfs_info("the maintenance of node %" PRIu32 " (%s) has run out", node->id,
			 node->addr);
		node->maintenance_end_s = 0;
		changed = true;
	}
	return changed;
}

static const char *end_text(const struct cfs_map_node *node, char text[DATE_BYTES])
{
	const time_t end = node->maintenance_end_s;
	struct tm tm;

	return gmtime_r(&end, &tm) && strftime(text, DATE_BYTES, "%FT%TZ", &tm) ? text : "";
}

void cfs_maintenance_describe(const struct cfs_map_node *node, struct cfs_clock *clock, json_t *row)
{
	const uint32_t left_s = cfs_maintenance_left_s(node, clock);
	char text[DATE_BYTES];

	json_object_set_new(row, "maintenance_seconds", json_integer(left_s));
	json_object_set_new(row, "maintenance_until",
			    left_s ? json_string(end_text(node, text)) : json_null());
}

void cfs_maintenance_warn(const struct cfs_map *map, struct cfs_clock *clock, json_t *lines)
{
	char text[DATE_BYTES];
	unsigned count = 0;

	for (const struct cfs_map_node *node = map->nodes; node < map->nodes + map->n_nodes; node++)
		if (cfs_maintenance_left_s(node, clock) && count++ < LISTED_MAX)
			json_array_append_new(
				lines, json_sprintf("node %" PRIu32
						    " (%s) is in maintenance until %s: its "
						    "targets are not rebuilt",
						    node->id, node->addr, end_text(node, text)));
	if (count > LISTED_MAX)
		json_array_append_new(lines, json_sprintf("%u more nodes are in maintenance",
							  count - LISTED_MAX));
}
