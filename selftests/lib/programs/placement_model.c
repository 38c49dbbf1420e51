// SPDX-License-Identifier: MIT
/*
 * placement_model - grows a simulated cluster with the real planner, and fails some of its drives.
 *
 *   placement_model SERVERS DRIVES replicas=2|replicas=3|ec=4+2|ec=8+3
 *
 * Drives have 61 TB and are 80 % full of 4 MiB objects. The groups' sizes come from a sample of object
 * names. A rebuild is a fluid model of the limits in the real code: the groups that are repaired at
 * once, the pulls of each, the drives' default budgets at both ends, and the leader's budget for
 * counting and for repairing. It prints one "name value" a line.
 */
#include "selftests/lib/c/big_map.h"

#include "placement/map_delta.h"
#include "server/cluster/outlook/capacity.h"
#include "server/cluster/outlook/tolerance.h"
#include "server/recovery/recovery.h"

#include <math.h>
#include <stdlib.h>
#include <time.h>

#define DRIVE_BYTES 61.44e12
#define FILL 0.8
#define RACKS 20u
#define FIRST_SERVERS 12u
#define OBJECT_BYTES (4.0 * CFS_MIB)
#define NAMES_PER_GROUP 128u
#define PULL_S 0.005 /* an assumption: the latency of a pull that waits for no budget */
#define FAILURES 16u
#define TICK_S 5.0
#define SCAN_RATE ((double)CFS_TASKS_RATE_DEFAULT / CFS_TASKS_ENTRY_COST) /* objects per second */

struct model {
	struct cfs_map *map;
	enum cfs_pool_id pool;
	double *bytes; /* of each slot, by row */
	double step_max_s;
	unsigned steps;
};

static double cpu_s(void)
{
	return (double)clock() / CLOCKS_PER_SEC;
}

static bool step(struct model *m, struct cfs_map *map)
{
	const double start_s = cpu_s();
	const bool changed = big_map_step(map);

	m->step_max_s = fmax(m->step_max_s, cpu_s() - start_s);
	m->steps++;
	return changed;
}

/* It doubles, and comes to rest each time. */
static void grow(struct model *m, uint32_t servers, uint32_t drives)
{
	struct cfs_map *map = m->map;

	while (map->n_nodes < servers) {
		const uint32_t goal = cfs_min(cfs_max(2 * map->n_nodes, FIRST_SERVERS), servers);

		while (map->n_nodes < goal) {
			big_map_add_node(map, drives, (uint32_t)(DRIVE_BYTES / CFS_MIB), RACKS);
			map->large |= cfs_plan_needs_large(map, 0);
		}
		if (!map->pools[CFS_POOL_REPLICATED].n_pgs)
			CFS_ASSERT(!cfs_plan_pool(map, CFS_POOL_REPLICATED));
		if (!map->pools[m->pool].n_pgs)
			CFS_ASSERT(!cfs_plan_pool(map, m->pool));
		while (step(m, map))
			big_map_clean(map);
	}
}

static void fill(struct model *m)
{
	const struct cfs_map_pool *pool = &m->map->pools[m->pool];
	const uint64_t names = (uint64_t)pool->n_pgs * NAMES_PER_GROUP;
	const double each = DRIVE_BYTES * FILL * m->map->n_targets / pool->width / (double)names;

	m->bytes = calloc(pool->n_pgs, sizeof(*m->bytes));
	CFS_ASSERT(m->bytes);
	for (uint64_t i = 0; i < names; i++) {
		const uint64_t named = cfs_pg_make(m->pool, cfs_hash_u64(i) % cfs_pool_names(pool));
		const struct cfs_oid oid = { cfs_cpu_to_le64(1 + i % 10000),
					     cfs_cpu_to_le64(named << CFS_OID_PG_SHIFT |
							     i / 10000) };

		m->bytes[cfs_map_row(m->map, cfs_map_group(m->map, &oid))] += each;
	}
}

static double worst_deviation(const struct model *m)
{
	static double used[CFS_MAP_TARGETS_MAX];
	const struct cfs_map_pool *pool = &m->map->pools[m->pool];
	double worst = 0;

	for (uint32_t i = 0; i < pool->n_pgs * pool->width; i++)
		used[pool->rows[i]] += m->bytes[i / pool->width];
	for (uint32_t i = 0; i < m->map->n_targets; i++)
		worst = fmax(worst, fabs(used[i] / (DRIVE_BYTES * FILL) - 1));
	return worst;
}

struct repair {
	struct cfs_placement group;
	uint32_t slot;
	double left, rate;
};

/* What a byte of the repair costs this holder. The sources take turns. */
static double cost(const struct repair *r, uint32_t slot)
{
	return slot == r->slot ?
		       1 :
		       (double)r->group.data / (r->group.width - 1) / CFS_DRIVE_READS_PER_WRITE;
}

/* A drive serves its repairs at equal rates, and a repair goes at that of its busiest drive. */
static void advance(struct repair *repairs, uint32_t count, double piece_bytes)
{
	static double demand[CFS_MAP_TARGETS_MAX];
	double total = 0;

	memset(demand, 0, sizeof(demand));
	for (const struct repair *r = repairs; r < repairs + count; r++)
		for (uint32_t slot = 0; slot < r->group.width; slot++)
			demand[r->group.holders[slot].index] += cost(r, slot);
	for (struct repair *r = repairs; r < repairs + count; r++) {
		r->rate = CFS_RECOVERY_PULLS * piece_bytes / PULL_S;
		for (uint32_t slot = 0; slot < r->group.width; slot++)
			r->rate = fmin(r->rate, (double)CFS_DRIVE_RATE_DEFAULT /
							demand[r->group.holders[slot].index]);
		total += r->rate;
	}
	for (struct repair *r = repairs; r < repairs + count; r++)
		r->left -= r->rate * TICK_S * fmin(1, SCAN_RATE * piece_bytes / total);
}

struct outcome {
	double seconds, pulls, groups, delta_bytes;
};

static struct outcome rebuild(const struct model *m, const struct cfs_map *map)
{
	static struct repair repairs[CFS_MAP_MOVES_MAX];
	const double piece_bytes = OBJECT_BYTES / cfs_pool_code(m->pool).data;
	struct outcome o = { .seconds = 0 };
	uint32_t count = 0;

	for (const struct cfs_move *move = map->moves; move < map->moves + map->n_moves; move++) {
		struct repair *r = &repairs[count];

		if (cfs_pg_pool(move->pg) != m->pool || map->targets[move->target].up)
			continue;
		CFS_ASSERT(cfs_map_locate(map, move->pg, &r->group));
		r->slot = move->slot;
		r->left = m->bytes[cfs_map_row(map, move->pg)];
		o.pulls += r->left / piece_bytes;
		count++;
	}
	o.groups = count;
	o.seconds = o.pulls / SCAN_RATE;
	while (count) {
		advance(repairs, cfs_min(count, cfs_recovery_parallel(map)), piece_bytes);
		o.seconds += TICK_S;
		for (uint32_t i = count; i-- > 0;)
			if (repairs[i].left <= 0)
				repairs[i] = repairs[--count];
	}
	return o;
}

static uint32_t packed_bytes(const struct cfs_map *base, const struct cfs_map *map)
{
	struct cfs_map_bytes *bytes = cfs_map_pack(base, map);
	uint32_t len;

	CFS_ASSERT(bytes);
	len = bytes->len;
	cfs_map_bytes_put(bytes);
	return len;
}

/* The deltas are those of three maps: the drives are down; out and replaced; and rebuilt. */
static struct outcome fail_drives(struct model *m, uint32_t first, uint32_t count)
{
	struct cfs_map *down = cfs_map_copy(m->map), *out, *clean;
	struct outcome o;

	CFS_ASSERT(down);
	down->epoch++;
	for (uint32_t i = first; i < first + count; i++)
		down->targets[i].up = false;
	out = cfs_map_copy(down);
	CFS_ASSERT(out);
	for (uint32_t i = first; i < first + count; i++)
		out->targets[i].state = CFS_TARGET_OUT;
	while (cfs_plan(out, false) > 0)
		out->epoch++;
	o = rebuild(m, out);
	clean = cfs_map_copy(out);
	CFS_ASSERT(clean);
	big_map_clean(clean);
	o.delta_bytes =
		packed_bytes(m->map, down) + packed_bytes(down, out) + packed_bytes(out, clean);
	cfs_map_put(down);
	cfs_map_put(out);
	cfs_map_put(clean);
	return o;
}

/* A metadata server does each of these three or four times for a change of the map. */
static void time_outlook(const struct cfs_map *map)
{
	static uint64_t free_bytes[CFS_MAP_TARGETS_MAX];
	struct cfs_survival now, placed;
	struct cfs_racks racks;
	double start_s = cpu_s();
	uint64_t bytes;

	cfs_racks_find(map, &racks);
	cfs_tolerance_of_layouts(map, &racks, &now, &placed);
	printf("tolerance_ms %.1f\n", (cpu_s() - start_s) * 1000);
	for (uint32_t i = 0; i < map->n_targets; i++)
		free_bytes[i] = (uint64_t)(DRIVE_BYTES / 6) +
				cfs_hash_u64(i) % (uint64_t)(DRIVE_BYTES / 15);
	start_s = cpu_s();
	CFS_ASSERT(!cfs_capacity(map, free_bytes, CFS_CAPACITY_WRITABLE, &bytes));
	printf("capacity_ms %.1f\n", (cpu_s() - start_s) * 1000);
}

static void time_codec(const struct cfs_map *map)
{
	const double start_s = cpu_s();
	struct cfs_map_bytes *image = cfs_map_pack(NULL, map);
	const double packed_s = cpu_s();
	struct cfs_map *back;
	const char *why;

	CFS_ASSERT(image && !cfs_map_decode(image->data, image->len, &back, &why));
	printf("encode_ms %.1f\ndecode_ms %.1f\n", (packed_s - start_s) * 1000,
	       (cpu_s() - packed_s) * 1000);
	cfs_map_put(back);
	cfs_map_bytes_put(image);
}

static void report(struct model *m, uint32_t drives)
{
	struct outcome worst = { .seconds = 0 };

	for (uint32_t i = 0; i < FAILURES; i++) {
		const struct outcome o =
			fail_drives(m, (uint32_t)(cfs_hash_u64(i) % m->map->n_targets), 1);

		if (o.seconds > worst.seconds)
			worst = o;
	}
	printf("groups %u\nmap_bytes %u\n", m->map->pools[m->pool].n_pgs,
	       packed_bytes(NULL, m->map));
	time_codec(m->map);
	time_outlook(m->map);
	printf("plan_steps %u\nplan_step_max_ms %.0f\n", m->steps, m->step_max_s * 1000);
	printf("deviation_percent %.1f\n", 100 * worst_deviation(m));
	printf("drive_rate %llu\n", (unsigned long long)CFS_DRIVE_RATE_DEFAULT);
	printf("rebuild_seconds %.0f\nrebuild_groups %.0f\n", worst.seconds, worst.groups);
	printf("pulls_per_second %.0f\ndelta_bytes %.0f\n", worst.pulls / worst.seconds,
	       worst.delta_bytes);
	printf("server_rebuild_seconds %.0f\n", fail_drives(m, 0, drives).seconds);
}

int main(int argc, char **argv)
{
	const unsigned long servers = argc == 4 ? strtoul(argv[1], NULL, 10) : 0;
	const unsigned long drives = argc == 4 ? strtoul(argv[2], NULL, 10) : 0;
	const char *layout = argc == 4 ? argv[3] : "";
	struct model m = { .pool = !strcmp(layout, "ec=4+2") ? CFS_POOL_EC_4_2 :
				   !strcmp(layout, "ec=8+3") ? CFS_POOL_EC_8_3 :
							       CFS_POOL_REPLICATED };
	const bool three = !strcmp(layout, "replicas=3");

	if (servers <= FIRST_SERVERS || servers > CFS_MAP_NODES_MAX || !drives || drives > 64 ||
	    servers * drives > CFS_MAP_TARGETS_MAX ||
	    (!m.pool && !three && strcmp(layout, "replicas=2") != 0)) {
		fputs("usage: placement_model SERVERS DRIVES replicas=2|replicas=3|ec=4+2|ec=8+3\n"
		      "for 13 to 1,024 servers of up to 64 drives, and 8,192 drives in all\n",
		      stderr);
		return 2;
	}
	m.map = cfs_map_new(three ? 3 : 2);
	CFS_ASSERT(m.map);
	m.map->epoch = 1;
	grow(&m, (uint32_t)servers, (uint32_t)drives);
	fill(&m);
	report(&m, (uint32_t)drives);
	free(m.bytes);
	cfs_map_put(m.map);
	return 0;
}
