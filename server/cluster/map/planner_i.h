/* SPDX-License-Identifier: MIT */
/*
 * planner_i.h - what the planner's files share. planner.c compares all targets for each slot.
 * planner_large.c, for large maps, compares samples, and splits groups.
 */
#ifndef CFS_SERVER_CLUSTER_PLANNER_I_H
#define CFS_SERVER_CLUSTER_PLANNER_I_H

#include "base/base.h"
#include "base/limit.h"
#include "placement/racks.h"
#include "server/cluster/map/planner.h"

CFS_LIMIT(BALANCE_MOVES_MAX, 256u, 8); /* outstanding; leaves most of the table to rebuilds */
#define BALANCE_SLACK (1 + 1.0 / 64) /* a smaller imbalance is not worth a move */
#define LARGE_STEP_MOVES 2048u /* of each kind; keeps a step's delta within a message */
#define NONE UINT32_MAX

/* The state of one pool while it is planned. Arrays are indexed like the map's tables. */
struct plan {
	struct cfs_map *map;
	enum cfs_pool_id id;
	struct cfs_map_pool *pool;
	uint32_t rack_limit; /* slots of one group in one rack */
	struct cfs_racks racks;
	struct cfs_plan_space *space; /* NULL: all data fits */
	uint32_t balance_moves_max; /* that the rebalancing of any pool has outstanding */
	uint32_t load[CFS_MAP_TARGETS_MAX]; /* slots */
	double share[CFS_MAP_TARGETS_MAX]; /* the ideal load */
	/* The usable targets, rack after rack. Those of a rack end at rack_end[rack]. */
	uint16_t by_rack[CFS_MAP_TARGETS_MAX], rack_end[CFS_MAP_NODES_MAX];
	uint32_t n_usable, evacuations_left;
	bool changed, has_grown;
	/* for a large map */
	uint32_t split_slots; /* as in cfs_plan_with() */
	uint32_t balances_left;
	uint32_t searches_left; /* of all targets, that may fail for lack of space */
	uint16_t by_fill[CFS_MAP_TARGETS_MAX]; /* the usable targets, the emptiest first */
	uint16_t incoming[CFS_MAP_TARGETS_MAX]; /* groups that are being rebuilt there */
	bool supplies[CFS_MAP_TARGETS_MAX]; /* it is a source of a group that must be evacuated */
};

static inline bool is_wanted(const struct cfs_target *t)
{
	return t->state == CFS_TARGET_IN;
}

static inline bool is_usable(const struct cfs_target *t)
{
	return is_wanted(t) && t->up && t->weight;
}

static inline bool is_all_up(const struct plan *p, uint32_t index)
{
	return cfs_map_group_up(p->map, cfs_map_pg(p->map, p->id, index)) == p->pool->width;
}

static inline bool is_settled(const struct plan *p, uint32_t index)
{
	return !p->pool->dirty[index] && is_all_up(p, index);
}

static inline uint32_t most_names(enum cfs_pool_id id)
{
	return id == CFS_POOL_REPLICATED ? CFS_MAP_PGS_MAX : CFS_MAP_EC_PGS_MAX;
}

/*
 * The load relative to the share, halfway through a change by one slot. A move from a higher value
 * to a lower one lowers the sum of load^2 / share, so rebalancing ends. Where racks keep targets
 * from reaching their shares, it still divides a rack's slots by weight.
 */
static inline double fill_losing(const struct plan *p, uint32_t target)
{
	return (p->load[target] - 0.5) / p->share[target];
}

static inline double fill_gaining(const struct plan *p, uint32_t target)
{
	return (p->load[target] + 0.5) / p->share[target] * BALANCE_SLACK;
}

enum fit { FIT_OK, FIT_NODE_TAKEN, FIT_RACK_FULL };

/* Whether @target suits @slot, beside the other slots below @filled. */
static inline enum fit fit(const struct plan *p, const uint16_t *row, uint32_t filled,
			   uint32_t slot, uint32_t target)
{
	const uint32_t node = p->map->targets[target].node;
	uint32_t in_rack = 1;
	bool taken = false;

	for (uint32_t i = 0; i < filled; i++) {
		const uint32_t other = p->map->targets[row[i]].node;

		if (i == slot)
			continue;
		taken |= other == node;
		in_rack += p->racks.of_node[other] == p->racks.of_node[node];
	}
	return in_rack > p->rack_limit ? FIT_RACK_FULL : taken ? FIT_NODE_TAKEN : FIT_OK;
}

/* Whether @target has space for the slot. A new one is empty, and a lost target must be left. */
static inline bool has_headroom(const struct plan *p, const uint16_t *row, uint32_t filled,
				uint32_t slot, uint32_t target)
{
	return !p->space || slot >= filled || p->map->targets[row[slot]].state == CFS_TARGET_LOST ||
	       p->space->headroom[target] >= p->space->slot_bytes[p->id];
}

/* planner.c. Return: 0 or -ENOMEM. A full table of moves leaves the slot where it is. */
int cfs_plan_move(struct plan *p, uint32_t index, uint32_t slot, uint32_t to);

/* planner_large.c */
uint32_t cfs_plan_outstanding_max(const struct cfs_map_pool *pool);
void cfs_plan_find_sources(struct plan *p);
void cfs_plan_count_incoming(struct plan *p);
/* A target for a new or an evacuated slot, as for fit(); NONE if no sample fits. */
uint32_t cfs_plan_sample(const struct plan *p, uint32_t index, const uint16_t *row, uint32_t filled,
			 uint32_t slot);
/* Splits or rebalances the pool. Return: 0 or -ENOMEM. */
int cfs_plan_large_pool(struct plan *p, bool balance);

#endif
