// SPDX-License-Identifier: MIT
/* capacity.c - see capacity.h. */
#include "server/cluster/outlook/capacity.h"

#include "base/base.h"
#include "placement/racks.h"

#include <errno.h>
#include <math.h>
#include <stdlib.h>

/* ---- the present groups ---- */

/* A target of a split pool counts as full this much too early, which saves most of the work. */
#define SPLIT_SLACK 1.002

/*
 * All open groups receive the same number of bytes, the *level*. When a target is full, its groups
 * close, and their other targets fill more slowly from then on.
 */
struct filling_target {
	double free_bytes; /* less what its closed groups have taken */
	uint32_t open; /* groups */
	uint32_t first, end; /* in `groups` */
};

struct heap_entry {
	double level; /* the target is not full below it */
	uint32_t target;
};

struct filling {
	const struct cfs_map *map;
	const struct cfs_map_pool *pool;
	bool all_up;
	struct filling_target *targets;
	uint32_t *groups; /* of each target in turn */
	bool *is_open;
	struct heap_entry *heap;
	uint32_t n_heap;
};

/* NULL if writers skip the slot. */
static struct filling_target *target_at(const struct filling *f, uint32_t group, uint32_t slot)
{
	const uint16_t index = f->pool->rows[group * f->pool->width + slot];

	return f->all_up || f->map->targets[index].up ? &f->targets[index] : NULL;
}

static bool is_writable(const struct filling *f, uint32_t group)
{
	for (uint32_t slot = 0; slot < f->pool->width; slot++)
		if (!target_at(f, group, slot))
			return cfs_map_access(f->map, cfs_map_pg(f->map, CFS_POOL_REPLICATED,
								 group)) != CFS_GROUP_UNWRITABLE;
	return true;
}

/* False if no group is open. */
static bool open_groups(struct filling *f)
{
	const struct cfs_map_pool *pool = f->pool;
	uint32_t first = 0;
	bool any = false;

	for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
		f->targets[pool->rows[i]].end++;
	for (struct filling_target *t = f->targets; t < f->targets + f->map->n_targets; t++) {
		t->first = first;
		first += t->end;
		t->end = t->first;
	}
	for (uint32_t group = 0; group < pool->n_pgs; group++) {
		f->is_open[group] = is_writable(f, group);
		any |= f->is_open[group];
		for (uint32_t slot = 0; f->is_open[group] && slot < pool->width; slot++) {
			struct filling_target *t = target_at(f, group, slot);

			if (!t)
				continue;
			f->groups[t->end++] = group;
			t->open++;
		}
	}
	return any;
}

static void replace_top(struct filling *f, struct heap_entry entry)
{
	uint32_t at = 0;

	for (uint32_t child = 1; child < f->n_heap; child = 2 * at + 1) {
		if (child + 1 < f->n_heap && f->heap[child + 1].level < f->heap[child].level)
			child++;
		if (entry.level <= f->heap[child].level)
			break;
		f->heap[at] = f->heap[child];
		at = child;
	}
	f->heap[at] = entry;
}

static void close_groups(struct filling *f, const struct filling_target *full, double level)
{
	for (uint32_t i = full->first; i < full->end; i++) {
		const uint32_t group = f->groups[i];

		for (uint32_t slot = 0; f->is_open[group] && slot < f->pool->width; slot++) {
			struct filling_target *t = target_at(f, group, slot);

			if (!t)
				continue;
			t->free_bytes -= level;
			t->open--;
		}
		f->is_open[group] = false;
	}
}

/* A target's level only rises, so the heap corrects an entry when it comes to the top. */
static uint64_t fill(struct filling *f, const uint64_t *free_bytes)
{
	const double slack = f->pool->split ? SPLIT_SLACK : 1;
	double stored = 0;

	f->n_heap = f->map->n_targets;
	for (uint32_t i = 0; i < f->n_heap; i++) {
		f->targets[i].free_bytes = (double)free_bytes[i];
		f->heap[i].target = i;
	}
	while (f->n_heap) {
		const struct heap_entry top = f->heap[0];
		const struct filling_target *t = &f->targets[top.target];
		const double level = t->open ? t->free_bytes / t->open : 0;

		if (level > top.level * slack) {
			replace_top(f, (struct heap_entry){ level, top.target });
			continue;
		}
		stored += top.level * t->open;
		close_groups(f, t, top.level);
		f->n_heap--;
		replace_top(f, f->heap[f->n_heap]);
	}
	return (uint64_t)round(fmin(stored, (double)INT64_MAX));
}

int cfs_capacity(const struct cfs_map *map, const uint64_t *free_bytes,
		 enum cfs_capacity_scope scope, uint64_t *ret_bytes)
{
	const struct cfs_map_pool *pool = &map->pools[CFS_POOL_REPLICATED];
	struct filling f = {
		.map = map,
		.pool = pool,
		.all_up = scope == CFS_CAPACITY_ALL_UP,
		.targets = calloc(map->n_targets + 1, sizeof(*f.targets)),
		.groups = calloc((size_t)pool->n_pgs * pool->width + 1, sizeof(*f.groups)),
		.is_open = calloc(pool->n_pgs + 1, sizeof(*f.is_open)),
		.heap = calloc(map->n_targets + 1, sizeof(*f.heap)),
	};
	int rc = 0;

	if (!f.targets || !f.groups || !f.is_open || !f.heap)
		rc = -ENOMEM;
	else if (!open_groups(&f))
		rc = -EROFS;
	else
		*ret_bytes = fill(&f, free_bytes);
	free(f.targets);
	free(f.groups);
	free(f.is_open);
	free(f.heap);
	return rc;
}

/* ---- the placement that the planner tends to ---- */

#define BISECTIONS 40u

/*
 * Of each group, a node gets `scale` slots for each unit of its weight, but at most one, and a rack
 * at most `rack_limit`.
 */
struct shares {
	const struct cfs_map *map;
	struct cfs_racks racks;
	uint32_t rack_limit;
	double weight[CFS_MAP_NODES_MAX];
	double scale[CFS_MAP_NODES_MAX], slots[CFS_MAP_NODES_MAX]; /* by rack */
};

static double node_slots(const struct shares *s, uint32_t node)
{
	return fmin(1, s->scale[s->racks.of_node[node]] * s->weight[node]);
}

/* Sets the slots of each rack, and returns their sum within the limit. */
static double count_slots(struct shares *s)
{
	double sum = 0;

	for (uint32_t rack = 0; rack < s->map->n_nodes; rack++)
		s->slots[rack] = 0;
	for (uint32_t node = 0; node < s->map->n_nodes; node++)
		s->slots[s->racks.of_node[node]] += node_slots(s, node);
	for (uint32_t rack = 0; rack < s->map->n_nodes; rack++)
		sum += fmin(s->slots[rack], s->rack_limit);
	return sum;
}

/*
 * Bisects the exponent of the scale, from 2^-64 to 1: first for the whole group, and then within
 * each rack, which may reach its limit earlier.
 */
static void find_scales(struct shares *s, uint32_t width)
{
	const uint32_t n_racks = s->map->n_nodes;
	double common = 0x1p-32, step = 0x1p16;

	for (uint32_t i = 0; i < BISECTIONS; i++) {
		for (uint32_t rack = 0; rack < n_racks; rack++)
			s->scale[rack] = common;
		common *= count_slots(s) < width ? step : 1 / step;
		step = sqrt(step);
	}
	step = 0x1p32;
	for (uint32_t i = 0; i < BISECTIONS; i++) {
		count_slots(s);
		for (uint32_t rack = 0; rack < n_racks; rack++)
			s->scale[rack] = s->slots[rack] > s->rack_limit ?
						 s->scale[rack] / step :
						 fmin(common, s->scale[rack] * step);
		step = sqrt(step);
	}
}

static double weight_of(const struct cfs_target *t, uint64_t size_bytes, bool by_weight)
{
	if (t->state != CFS_TARGET_IN || !size_bytes)
		return 0;
	return by_weight && t->weight ? (double)t->weight * CFS_MIB : (double)size_bytes;
}

uint64_t cfs_capacity_planned(const struct cfs_map *map, const uint64_t *size_bytes, uint32_t width,
			      bool by_weight)
{
	struct shares s = { .map = map };
	double slot_bytes = INFINITY; /* of one slot of all groups together */

	cfs_racks_find(map, &s.racks);
	s.rack_limit = cfs_racks_limit(map, &s.racks, width);
	for (uint32_t i = 0; i < map->n_targets; i++)
		s.weight[map->targets[i].node] +=
			weight_of(&map->targets[i], size_bytes[i], by_weight);
	find_scales(&s, width);
	for (uint32_t i = 0; i < map->n_targets; i++) {
		const uint32_t node = map->targets[i].node;
		const double weight = weight_of(&map->targets[i], size_bytes[i], by_weight);

		if (weight > 0) {
			const double slots = node_slots(&s, node) * weight / s.weight[node];

			slot_bytes = fmin(slot_bytes, (double)size_bytes[i] / slots);
		}
	}
	return isinf(slot_bytes) ? 0 : (uint64_t)round(fmin(slot_bytes * width, (double)INT64_MAX));
}
