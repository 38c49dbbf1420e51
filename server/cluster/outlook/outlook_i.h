/* SPDX-License-Identifier: MIT */
/* outlook_i.h - what the files of outlook.h share. Arrays are indexed like the map's targets. */
#ifndef CFS_SERVER_CLUSTER_OUTLOOK_I_H
#define CFS_SERVER_CLUSTER_OUTLOOK_I_H

#include "server/cluster/map/planner.h"
#include "server/cluster/outlook.h"

/* The state of space.c. Unless they are called raw, its sums count one copy of each object. */
struct outlook_space {
	uint64_t epoch, computed_ns;
	uint64_t size_bytes[CFS_MAP_TARGETS_MAX],
		free_bytes[CFS_MAP_TARGETS_MAX]; /* at that time */
	uint32_t slots[CFS_MAP_TARGETS_MAX];
	uint32_t dirty_slots[CFS_MAP_TARGETS_MAX]; /* of those, in dirty groups */
	uint64_t capacity_bytes; /* of the groups, if they were empty and all up */
	uint64_t sized_ns; /* when that was computed */
	bool size_outdated;
	uint64_t fits_bytes;
	uint64_t down_bytes; /* how much more would fit if all targets were up */
	bool writable;
	uint64_t stored_raw_bytes; /* once every group has each replica exactly once */
	double sampled_slots; /* that estimate rests on so many */
	uint32_t moves; /* in the last pass */
	uint64_t ended_moves; /* whose sources may still report their strays as used space */
	bool is_vacating; /* those strays have yet to be deleted */
	uint64_t vacated_ns; /* when the reports no longer include them */
	uint32_t replicas;
	uint32_t filled_replicas; /* fewer while recovery fills added replicas */
	uint32_t added_slots[CFS_MAP_TARGETS_MAX]; /* the slots that it has yet to fill */
	uint64_t peak_bytes, peak_ns; /* the recent maximum of the capacity */
	uint64_t disturbed_until_ns;
};

struct cfs_outlook {
	struct outlook_space space;
	struct cfs_plan_space plan;
	uint64_t racks_epoch, layouts_epoch;
	struct cfs_racks racks;
	struct cfs_survival now, placed; /* only their layouts */
	bool failing[CFS_MAP_TARGETS_MAX]; /* when those were computed */
	struct cfs_map *sound; /* the map in which those targets are down; NULL if there are none */
};

/* space.c */
struct cfs_fill {
	uint64_t capacity_bytes; /* for replicated data */
	/* The targets do not report their usage by layout, so these two are bounds. */
	double least_percent, most_percent;
};
/* How full the fullest target of @next would be, with the data that cannot move to S3. */
struct cfs_fill cfs_outlook_fill(struct cfs_cluster_node *n, const struct cfs_map *next);

/* survival.c */
struct json_t *cfs_survival_json(const struct cfs_survival *survival, bool has_racks);

/* advice.c: appends a line for each part that survives less than the others, or than it could. */
void cfs_survival_advise(const struct cfs_map *map, const struct cfs_racks *racks,
			 const struct cfs_survival *placed, struct json_t *lines);

static inline const char *plural(uint32_t count)
{
	return count == 1 ? "" : "s";
}

#endif
