// SPDX-License-Identifier: MIT
/* tolerance.c - see tolerance.h. */
#include "server/cluster/outlook/tolerance.h"

#include "base/base.h"

static const struct cfs_failures unlimited = { { UINT32_MAX, UINT32_MAX, UINT32_MAX } };

const char *cfs_domain_name(enum cfs_domain domain)
{
	static const char *const names[CFS_DOMAINS] = { "drive", "node", "rack" };

	return names[domain];
}

void cfs_failures_lower(struct cfs_failures *failures, struct cfs_failures limit)
{
	for (enum cfs_domain domain = 0; domain < CFS_DOMAINS; domain++)
		failures->of[domain] = cfs_min(failures->of[domain], limit.of[domain]);
}

static uint32_t domain_of(const struct cfs_map *map, const struct cfs_racks *racks,
			  enum cfs_domain domain, uint32_t target)
{
	const uint32_t node = map->targets[target].node;

	if (domain == CFS_DOMAIN_DRIVE)
		return target;
	return domain == CFS_DOMAIN_NODE ? node : racks->of_node[node];
}

static uint32_t count_bits(uint32_t mask)
{
	return (uint32_t)__builtin_popcount(mask);
}

/* ---- one group ---- */

/* An object of a slot that moves may be on any one of its holders, so the slot needs them all. */
static uint32_t working_slots(const struct cfs_placement *group, uint32_t failed)
{
	uint32_t slots = (1u << group->width) - 1;

	for (uint32_t i = 0; i < group->n_holders; i++)
		if (!group->holders[i].up || failed >> i & 1)
			slots &= ~(1u << group->holders[i].slot);
	return slots;
}

bool cfs_group_survives(const struct cfs_placement *group, uint32_t margin, uint32_t failed)
{
	const uint32_t before = count_bits(working_slots(group, 0));
	const uint32_t after = count_bits(working_slots(group, failed));

	return after >= group->data && before - after <= margin;
}

/* How many of the largest domains together have at most @spare slots. Consumes @slots. */
static uint32_t count_spare_domains(uint32_t *slots, uint32_t count, uint32_t spare)
{
	for (uint32_t failures = 0;; failures++) {
		uint32_t largest = 0;

		for (uint32_t i = 1; i < count; i++)
			if (count_bits(slots[i]) > count_bits(slots[largest]))
				largest = i;
		if (!slots[largest] || count_bits(slots[largest]) > spare)
			return failures;
		spare -= count_bits(slots[largest]);
		slots[largest] = 0;
	}
}

struct cfs_failures cfs_tolerance_of_group(const struct cfs_map *map, const struct cfs_racks *racks,
					   const struct cfs_placement *group, uint32_t margin)
{
	const uint32_t working = working_slots(group, 0);
	struct cfs_failures failures = { { 0 } };

	if (count_bits(working) <= group->data)
		return failures;
	margin = cfs_min(margin, count_bits(working) - group->data);
	for (enum cfs_domain domain = 0; domain < CFS_DOMAINS; domain++) {
		uint32_t ids[CFS_MAP_HOLDERS_MAX], slots[CFS_MAP_HOLDERS_MAX] = { 0 };

		for (uint32_t i = 0; i < group->n_holders; i++) {
			uint32_t first = 0;

			ids[i] = domain_of(map, racks, domain, group->holders[i].index);
			while (first < i && ids[first] != ids[i])
				first++;
			slots[first] |= working & 1u << group->holders[i].slot;
		}
		failures.of[domain] = count_spare_domains(slots, group->n_holders, margin);
	}
	return failures;
}

/* Of working slots on these targets, of which @spare may fail. */
static struct cfs_failures tolerance_of_row(const struct cfs_map *map,
					    const struct cfs_racks *racks, const uint16_t *targets,
					    uint32_t count, uint32_t spare)
{
	struct cfs_placement group = { .width = count, .data = 1, .n_holders = count };

	for (uint32_t i = 0; i < count; i++)
		group.holders[i] =
			(struct cfs_holder){ .index = targets[i], .slot = (uint8_t)i, .up = true };
	return cfs_tolerance_of_group(map, racks, &group, spare);
}

void cfs_voters_add(struct cfs_voters *voters, const struct cfs_map *map, uint64_t target_id,
		    bool works)
{
	const struct cfs_target *t = cfs_map_target(map, (uint32_t)target_id);

	voters->total++;
	if (t && works && voters->count < CFS_SHARD_MEMBERS_MAX)
		voters->targets[voters->count++] = (uint16_t)(t - map->targets);
}

/* The latest committed change may be on a bare majority. */
struct cfs_tolerance cfs_tolerance_of_voters(const struct cfs_map *map,
					     const struct cfs_racks *racks,
					     const struct cfs_voters *voters)
{
	const uint32_t quorum = voters->total / 2 + 1, count = voters->count;
	struct cfs_tolerance tolerance = { .exists = true, .width = voters->total };

	if (count >= quorum) {
		tolerance.writes =
			tolerance_of_row(map, racks, voters->targets, count, count - quorum);
		tolerance.data = tolerance_of_row(map, racks, voters->targets, count, quorum - 1);
	}
	return tolerance;
}

/* ---- the data of a pool ---- */

struct row_summary {
	uint32_t down;
	uint32_t in_node, in_rack; /* the most slots in one */
};

/* All zero between two rows. */
struct slot_counts {
	uint8_t nodes[CFS_MAP_NODES_MAX], racks[CFS_MAP_NODES_MAX];
};

static struct row_summary summarize_row(const struct cfs_map *map, const struct cfs_racks *racks,
					const uint16_t *row, uint32_t width,
					struct slot_counts *counts)
{
	struct row_summary summary = { 0 };

	for (uint32_t slot = 0; slot < width; slot++) {
		const struct cfs_target *t = &map->targets[row[slot]];
		const uint32_t in_node = ++counts->nodes[t->node];
		const uint32_t in_rack = ++counts->racks[racks->of_node[t->node]];

		summary.down += !t->up;
		summary.in_node = cfs_max(summary.in_node, in_node);
		summary.in_rack = cfs_max(summary.in_rack, in_rack);
	}
	for (uint32_t slot = 0; slot < width; slot++) {
		const uint32_t node = map->targets[row[slot]].node;

		counts->nodes[node] = 0;
		counts->racks[racks->of_node[node]] = 0;
	}
	return summary;
}

/* This cheap test spares nearly all groups the exact count. */
static bool may_survive_less(const struct row_summary *row, uint32_t spare,
			     const struct cfs_failures *least)
{
	return (uint64_t)least->of[CFS_DOMAIN_DRIVE] * row->in_node > spare ||
	       (uint64_t)least->of[CFS_DOMAIN_RACK] * row->in_rack > spare;
}

static void lower_by_group(const struct cfs_map *map, const struct cfs_racks *racks, uint32_t pg,
			   struct cfs_failures *least)
{
	struct cfs_placement group;

	CFS_ASSERT(cfs_map_locate(map, pg, &group));
	cfs_failures_lower(least, cfs_tolerance_of_group(map, racks, &group, UINT32_MAX));
}

static void assess_data(const struct cfs_map *map, const struct cfs_racks *racks,
			enum cfs_pool_id id, struct cfs_failures *now, struct cfs_failures *placed)
{
	const struct cfs_map_pool *pool = &map->pools[id];
	const uint32_t spare = pool->width - cfs_pool_code(id).data;
	struct slot_counts counts = { 0 };

	for (uint32_t i = 0; i < pool->n_pgs; i++) {
		const uint16_t *row = pool->rows + (size_t)i * pool->width;
		const struct row_summary summary =
			summarize_row(map, racks, row, pool->width, &counts);

		if (may_survive_less(&summary, spare, placed))
			cfs_failures_lower(placed,
					   tolerance_of_row(map, racks, row, pool->width, spare));
		if (may_survive_less(&summary, spare - cfs_min(spare, summary.down), now))
			lower_by_group(map, racks, cfs_map_pg(map, id, i), now);
	}
	for (const struct cfs_move *m = map->moves; m < map->moves + map->n_moves; m++)
		if (cfs_pg_pool(m->pg) == id)
			lower_by_group(map, racks, m->pg, now);
}

/* ---- writes ---- */

struct write_search {
	const struct cfs_map *map;
	const struct cfs_racks *racks;
	enum cfs_domain domain;
	bool all_up;
	bool failed[CFS_MAP_TARGETS_MAX + CFS_MAP_NODES_MAX]; /* by failure_of() */
};

/* A metadata server cannot start without its journal, so that one drive stops all its targets. */
static uint32_t failure_of(const struct write_search *s, uint32_t target)
{
	const uint32_t node = s->map->targets[target].node;

	if (s->domain == CFS_DOMAIN_DRIVE && s->map->nodes[node].metadata)
		return CFS_MAP_TARGETS_MAX + node;
	return domain_of(s->map, s->racks, s->domain, target);
}

static bool works(const struct write_search *s, uint32_t target)
{
	return (s->all_up || s->map->targets[target].up) && !s->failed[failure_of(s, target)];
}

/* The first replicated group from @index on that has its write quorum, or the number of groups. */
static uint32_t find_writable(const struct write_search *s, uint32_t index)
{
	const struct cfs_map_pool *pool = &s->map->pools[CFS_POOL_REPLICATED];
	const uint32_t quorum = cfs_map_write_quorum(s->map, CFS_POOL_REPLICATED);

	for (; index < pool->n_pgs; index++) {
		uint32_t working = 0;

		for (uint32_t slot = 0; slot < pool->width; slot++)
			working += works(s, pool->rows[index * pool->width + slot]);
		if (working >= quorum)
			break;
	}
	return index;
}

/*
 * Whether so many more failures can leave no group writable. One of them must hit the first group
 * that still is, so there are at most 8^CFS_WRITE_FAILURES_MAX cases.
 */
/* NOLINTNEXTLINE(misc-no-recursion): CFS_WRITE_FAILURES_MAX bounds the depth. */
static bool can_stop_writes(struct write_search *s, uint32_t from, uint32_t failures)
{
	const struct cfs_map_pool *pool = &s->map->pools[CFS_POOL_REPLICATED];
	const uint32_t index = find_writable(s, from);
	bool stops = index == pool->n_pgs;

	for (uint32_t slot = 0; failures && slot < pool->width && !stops; slot++) {
		const uint32_t target = pool->rows[index * pool->width + slot];
		bool *failed = &s->failed[failure_of(s, target)];

		if (!works(s, target))
			continue;
		*failed = true;
		stops = can_stop_writes(s, index, failures - 1);
		*failed = false;
	}
	return stops;
}

static struct cfs_failures assess_writes(const struct cfs_map *map, const struct cfs_racks *racks,
					 bool all_up)
{
	struct write_search search = { .map = map, .racks = racks, .all_up = all_up };
	struct cfs_failures failures = { { 0 } };

	for (search.domain = 0; search.domain < CFS_DOMAINS; search.domain++) {
		uint32_t *count = &failures.of[search.domain];

		while (*count < CFS_WRITE_FAILURES_MAX && !can_stop_writes(&search, 0, *count + 1))
			++*count;
	}
	return failures;
}

/* Erasure-coded writes fall back to replicas, so all layouts stay writable equally long. */
void cfs_tolerance_of_layouts(const struct cfs_map *map, const struct cfs_racks *racks,
			      struct cfs_survival *ret_now, struct cfs_survival *ret_placed)
{
	const struct cfs_failures writes_now = assess_writes(map, racks, false);
	const struct cfs_failures writes_placed = assess_writes(map, racks, true);

	for (enum cfs_pool_id id = 0; id < CFS_POOLS; id++) {
		struct cfs_tolerance *now = &ret_now->layouts[id],
				     *placed = &ret_placed->layouts[id];

		*now = (struct cfs_tolerance){ .exists = map->pools[id].n_pgs != 0,
					       .width = map->pools[id].width,
					       .writes = writes_now,
					       .data = unlimited };
		*placed = *now;
		placed->writes = writes_placed;
		if (now->exists)
			assess_data(map, racks, id, &now->data, &placed->data);
	}
}

static void lower_by_parts(struct cfs_tolerance *least, const struct cfs_tolerance *parts,
			   uint32_t count)
{
	for (const struct cfs_tolerance *part = parts; part < parts + count; part++) {
		if (!part->exists)
			continue;
		cfs_failures_lower(&least->writes, part->writes);
		cfs_failures_lower(&least->data, part->data);
	}
}

struct cfs_tolerance cfs_tolerance_of_all(const struct cfs_survival *survival)
{
	struct cfs_tolerance least = survival->layouts[CFS_POOL_REPLICATED];

	lower_by_parts(&least, survival->layouts, CFS_POOLS);
	lower_by_parts(&least, survival->shards, CFS_SHARDS_MAX);
	return least;
}
