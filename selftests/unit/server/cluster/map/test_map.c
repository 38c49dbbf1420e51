/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * The planner respects weights and failure domains, moves no more than it must, and reaches a
 * fixed point. Every map that it makes survives both encodings.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/base.h"
#include "server/cluster/map/planner.h"

static uint8_t bytes[CFS_BODY_MAX];

/* One target, with the node's id. @rack < 0: none */
static void add_node(struct cfs_map *map, uint32_t weight, int rack)
{
	struct cfs_map_node node = { .id = map->n_nodes };
	const struct cfs_target target = {
		.id = node.id, .node = node.id, .weight = weight, .up = true
	};

	snprintf(node.addr, sizeof(node.addr), "n%u:1", node.id);
	if (rack >= 0)
		snprintf(node.rack, sizeof(node.rack), "r%d", rack);
	assert_int_equal(cfs_map_add_node(map, &node), node.id);
	assert_int_equal(cfs_map_add_target(map, &target), node.id);
}

static struct cfs_map *cluster(uint32_t nodes, uint32_t replicas, int racks)
{
	struct cfs_map *map = cfs_map_new(replicas);

	map->epoch = 1;
	for (uint32_t i = 0; i < nodes; i++)
		add_node(map, 1000, racks ? (int)i % racks : -1);
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_REPLICATED), 0);
	return map;
}

static struct cfs_map *decoded(const struct cfs_map *map)
{
	struct cfs_map *back;
	const char *why;

	assert_int_equal(cfs_map_decode(bytes, cfs_map_encode(map, bytes), &back, &why), 0);
	return back;
}

/* Plans and cleans until nothing changes. Returns how many slots have moved. */
static uint32_t converge(struct cfs_map *map)
{
	uint32_t moved = 0;

	for (unsigned steps = 0; cfs_plan(map, true); steps++) {
		assert_in_range(steps, 0, 100);
		cfs_map_put(decoded(map));
		moved += map->n_moves;
		while (map->n_moves)
			cfs_map_clean(map, map->moves[0].pg);
	}
	return moved;
}

static void assert_spread(const struct cfs_map *map, enum cfs_pool_id pool, uint32_t per_rack)
{
	for (uint32_t i = 0; i < map->pools[pool].n_pgs; i++) {
		struct cfs_placement g;

		assert_true(cfs_map_locate(map, cfs_pg_make(pool, i), &g));
		for (uint32_t a = 0; a < g.width; a++) {
			const struct cfs_map_node *node =
				&map->nodes[map->targets[g.holders[a].index].node];
			uint32_t in_rack = 0;

			for (uint32_t b = 0; b < g.width; b++) {
				const struct cfs_map_node *other =
					&map->nodes[map->targets[g.holders[b].index].node];

				assert_true(a == b || node != other);
				in_rack += node->rack[0] && !strcmp(node->rack, other->rack);
			}
			assert_in_range(in_rack, 0, per_rack);
		}
	}
}

static void a_new_node_takes_its_share_and_no_more(void **state)
{
	static const uint32_t sizes[] = { 3, 4, 10, 50 };

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(sizes); i++)
		for (uint32_t replicas = 1; replicas <= 3; replicas++) {
			struct cfs_map *map = cluster(sizes[i], replicas, 0);
			const uint32_t share = map->pools[0].n_pgs * replicas / (sizes[i] + 1);

			converge(map);
			add_node(map, 1000, -1);
			assert_in_range(converge(map), share * 9 / 10, share * 11 / 10);
			assert_in_range(cfs_map_uses(map, sizes[i]), share * 9 / 10, share + 1);
			assert_spread(map, CFS_POOL_REPLICATED, 1);
			cfs_map_put(map);
		}
}

static void load_follows_weight(void **state)
{
	struct cfs_map *map = cluster(7, 2, 0);

	(void)state;
	map->targets[0].weight = 2000;
	converge(map);
	assert_in_range(cfs_map_uses(map, 0), 2 * 7 * 64 / 4 - 16, 2 * 7 * 64 / 4 + 1);
	map->targets[0].weight = 1000000; /* more than one slot of each group */
	converge(map);
	assert_int_equal(cfs_map_uses(map, 0), 7 * 64);
	for (uint32_t i = 1; i < 7; i++)
		assert_in_range(cfs_map_uses(map, i), 73, 76);
	cfs_map_put(map);
}

static void racks_are_failure_domains(void **state)
{
	struct cfs_map *map = cluster(12, 3, 3), *late = cluster(6, 2, 0);

	(void)state;
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_EC_4_2), 0);
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_EC_8_3), 0);
	map->targets[4].state = CFS_TARGET_DRAINED;
	converge(map);
	assert_int_equal(cfs_map_uses(map, 4), 0);
	assert_spread(map, CFS_POOL_REPLICATED, 1);
	assert_spread(map, CFS_POOL_EC_4_2, 2);
	assert_spread(map, CFS_POOL_EC_8_3, 4);
	for (uint32_t i = 0; i < 6; i++) /* racks that are named later */
		late->nodes[i].rack[0] = (char)('a' + i % 2);
	converge(late);
	assert_spread(late, CFS_POOL_REPLICATED, 1);
	assert_int_equal(cfs_plan_pool(late, CFS_POOL_EC_8_3), -ENOSPC);
	cfs_map_put(map);
	cfs_map_put(late);
}

static void weights_divide_a_rack(void **state)
{
	struct cfs_map *map = cluster(6, 2, 2);

	(void)state;
	map->targets[1].weight = 250; /* the rack still has one slot of each of the 384 groups */
	converge(map);
	assert_in_range(cfs_map_uses(map, 1), 384 / 9 - 1, 384 / 9 + 2);
	assert_spread(map, CFS_POOL_REPLICATED, 1);
	cfs_map_put(map);
}

static void a_lost_target_is_rebuilt_on_many(void **state)
{
	struct cfs_map *map = cluster(10, 2, 0);
	uint32_t before[10], held;

	(void)state;
	converge(map);
	for (uint32_t i = 0; i < 10; i++)
		before[i] = cfs_map_uses(map, i);
	held = before[0];
	map->targets[0].up = false;
	assert_int_equal(converge(map), 0); /* down is not out */
	map->targets[0].state = CFS_TARGET_OUT;
	assert_in_range(converge(map), held, held * 11 / 10);
	assert_int_equal(cfs_map_uses(map, 0), 0);
	for (uint32_t i = 1; i < 10; i++)
		assert_true(cfs_map_uses(map, i) > before[i]);
	cfs_map_put(map);
}

static void the_only_replica_stays_until_it_is_given_up(void **state)
{
	struct cfs_map *map = cluster(3, 1, 0);

	(void)state;
	map->targets[0].up = false;
	map->targets[0].state = CFS_TARGET_OUT;
	converge(map);
	assert_in_range(cfs_map_uses(map, 0), 63, 65);
	map->targets[0].state = CFS_TARGET_LOST;
	assert_int_equal(cfs_plan(map, false), 1);
	assert_int_equal(cfs_map_uses(map, 0), 0);
	cfs_map_drop_target(map, 0);
	cfs_map_drop_node(map, 0);
	assert_string_equal(cfs_map_addr(map, 0), "n1:1");
	cfs_map_put(decoded(map));
	cfs_map_put(map);
}

static void degraded_writes_only_without_a_complete_group(void **state)
{
	struct cfs_map *three = cluster(3, 3, 0), *four = cluster(4, 3, 0);

	(void)state;
	three->targets[1].up = four->targets[1].up = false;
	assert_false(cfs_map_allow_degraded(four));
	assert_true(cfs_map_allow_degraded(three));
	assert_int_equal(cfs_map_access(three, 0), CFS_GROUP_DEGRADED);
	three->targets[2].up = false;
	assert_int_equal(cfs_map_access(three, 0), CFS_GROUP_UNWRITABLE);
	cfs_map_put(three);
	cfs_map_put(four);
}

static void a_single_server_grows(void **state)
{
	struct cfs_map *map = cluster(1, 1, 0);

	(void)state;
	assert_int_equal(cfs_plan_replicas(map, 2), -ENOSPC);
	while (map->n_nodes < 40)
		add_node(map, 1000, -1);
	assert_int_equal(cfs_plan_replicas(map, 2), 0);
	assert_true(map->pools[0].dirty[0]);
	for (uint32_t pg = 0; pg < 64; pg++)
		cfs_map_clean(map, pg);
	converge(map);
	assert_int_equal(map->pools[0].n_pgs, 1024);
	for (uint32_t i = 0; i < 40; i++)
		assert_in_range(cfs_map_uses(map, i), 49, 53);
	assert_spread(map, CFS_POOL_REPLICATED, 1);
	cfs_map_put(map);
}

static void many_moves_do_not_tie_a_group_to_a_dead_target(void **state)
{
	struct cfs_map *map = cluster(24, 3, 0);
	const uint32_t pg = cfs_pg_make(CFS_POOL_EC_8_3, 0);
	const uint16_t *row;

	(void)state;
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_EC_8_3), 0);
	for (uint32_t i = 0; i <= CFS_MAP_PREVIOUS_MAX; i++) {
		row = map->pools[CFS_POOL_EC_8_3].rows;
		if (i < CFS_MAP_PREVIOUS_MAX) {
			map->targets[row[0]].state = CFS_TARGET_DRAINED;
		} else {
			map->targets[row[1]].state = CFS_TARGET_OUT;
			map->targets[row[1]].up = false;
			add_node(map, 1000, -1);
		}
		assert_int_equal(cfs_plan(map, false), 1);
		for (uint32_t k = map->n_moves; k-- > 0;)
			if (k < map->n_moves && map->moves[k].pg != pg)
				cfs_map_clean(map, map->moves[k].pg);
	}
	assert_int_equal(map->n_moves, CFS_MAP_PREVIOUS_MAX);
	assert_int_equal(cfs_map_group_up(map, pg), 11);
	cfs_map_put(decoded(map));
	cfs_map_put(map);
}

static void a_large_evacuation_takes_bounded_steps(void **state)
{
	struct cfs_map *map = cluster(CFS_MAP_NODES_MAX, 3, 32);

	(void)state;
	for (uint32_t i = 0; i < map->n_targets / 4; i++)
		map->targets[i].state = CFS_TARGET_DRAINED;
	assert_int_equal(cfs_plan(map, true), 1);
	assert_int_equal(map->n_moves, 1024);
	assert_int_equal(cfs_plan(map, true), 1);
	for (uint32_t i = 0; i < map->pools[0].n_pgs * 3; i++)
		assert_int_equal(map->targets[map->pools[0].rows[i]].state, CFS_TARGET_IN);
	assert_spread(map, CFS_POOL_REPLICATED, 1);
	cfs_map_put(map);
}

static void the_largest_cluster_fits_a_message(void **state)
{
	struct cfs_map *map = cluster(CFS_MAP_NODES_MAX, 3, 32);

	(void)state;
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_EC_8_3), 0);
	assert_int_equal(cfs_map_add_node(map, &(struct cfs_map_node){ .id = 5000 }), -ENOSPC);
	assert_int_equal(cfs_plan(map, false), 1);
	assert_int_equal(cfs_plan(map, false), 1);
	assert_int_equal(map->pools[0].n_pgs, CFS_MAP_PGS_MAX);
	assert_in_range(cfs_map_encode(map, bytes), 150000, 170000);
	cfs_map_put(decoded(map));
	cfs_map_put(map);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_new_node_takes_its_share_and_no_more),
		cmocka_unit_test(load_follows_weight),
		cmocka_unit_test(racks_are_failure_domains),
		cmocka_unit_test(weights_divide_a_rack),
		cmocka_unit_test(a_lost_target_is_rebuilt_on_many),
		cmocka_unit_test(the_only_replica_stays_until_it_is_given_up),
		cmocka_unit_test(degraded_writes_only_without_a_complete_group),
		cmocka_unit_test(a_single_server_grows),
		cmocka_unit_test(many_moves_do_not_tie_a_group_to_a_dead_target),
		cmocka_unit_test(a_large_evacuation_takes_bounded_steps),
		cmocka_unit_test(the_largest_cluster_fits_a_message),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
