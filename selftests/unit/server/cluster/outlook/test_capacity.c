// SPDX-License-Identifier: MIT
/* lane: gate */
/* Space that the placement cannot use is not counted, and forecasts agree with the planner. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "racked_map.h"
#include "server/cluster/outlook/capacity.h"

#include <errno.h>
#include <math.h>

static uint64_t sizes[CFS_MAP_TARGETS_MAX];

static uint64_t capacity(const struct cfs_map *map, const uint64_t *free_bytes)
{
	uint64_t bytes = 0;

	assert_int_equal(cfs_capacity(map, free_bytes, CFS_CAPACITY_WRITABLE, &bytes), 0);
	return bytes;
}

static const uint64_t *sizes_of(const struct cfs_map *map)
{
	for (uint32_t i = 0; i < map->n_targets; i++)
		sizes[i] = map->targets[i].weight * CFS_MIB;
	return sizes;
}

static void replicas_need_space_on_different_nodes(void **state)
{
	static const uint16_t pairs[] = { 0, 2, 1, 2, 0, 1 };
	struct cfs_map *one = racked_map("---", 1, 1), *two = racked_map("---", 1, 2);
	struct cfs_map *three = racked_map("---", 1, 3);

	(void)state;
	memcpy(two->pools[CFS_POOL_REPLICATED].rows, pairs, sizeof(pairs));
	two->pools[CFS_POOL_REPLICATED].n_pgs = 3;
	assert_int_equal(capacity(one, (uint64_t[]){ 10, 20, 900 }), 930);
	assert_int_equal(capacity(two, (uint64_t[]){ 100, 100, 100 }), 150);
	assert_int_equal(capacity(two, (uint64_t[]){ 10, 20, 900 }), 25);
	assert_int_equal(capacity(two, (uint64_t[]){ 0, 900, 0 }), 0);
	assert_int_equal(capacity(three, (uint64_t[]){ 20, 900, 10 }), 10);
	three->targets[2].up = false;
	cfs_map_allow_degraded(three);
	assert_int_equal(capacity(three, (uint64_t[]){ 20, 900, 10 }), 20);
	cfs_map_put(one);
	cfs_map_put(two);
	cfs_map_put(three);
}

static void a_small_rack_limits_a_large_split_map(void **state)
{
	struct cfs_map *map = racked_map("aaaaaaaaaaaaaaaaaaab", 1, 2);
	uint64_t bytes = 0;

	(void)state;
	map->large = true;
	assert_int_equal(cfs_map_split(map, CFS_POOL_REPLICATED), 0);
	assert_int_equal(capacity(map, sizes_of(map)), RACKED_MIB * CFS_MIB);
	map->targets[19].up = false;
	assert_int_equal(cfs_capacity(map, sizes, CFS_CAPACITY_WRITABLE, &bytes), -EROFS);
	assert_int_equal(cfs_capacity(map, sizes, CFS_CAPACITY_ALL_UP, &bytes), 0);
	assert_int_equal(bytes, RACKED_MIB * CFS_MIB);
	cfs_map_put(map);
}

static void forecasts_agree_with_the_planner(void **state)
{
	static const char *const added[] = { "", "-", "a", "bb", "bbbc", "bcd", "bbbccc" };

	(void)state;
	for (uint32_t round = 0; round < 42; round++) {
		const uint32_t replicas = 1 + round % 3;
		struct cfs_map *map = racked_map("aaa", 2, replicas);
		double forecast, fits = INFINITY;

		racked_add(map, added[round % 7], 1 + round % 2);
		for (uint32_t i = 0; i < map->n_targets; i++)
			map->targets[i].weight += (uint32_t)(cfs_hash_u64(round << 8 | i) % 2000);
		forecast = (double)cfs_capacity_planned(map, sizes_of(map), replicas, true);
		while (big_map_step(map))
			big_map_clean(map);
		for (uint32_t i = 0; i < map->n_targets; i++)
			fits = fmin(fits, (double)sizes[i] / cfs_map_uses(map, i) * replicas *
						  map->pools[CFS_POOL_REPLICATED].n_pgs);
		assert_in_range((uint64_t)(100 * fits / forecast), 93, 101);
		cfs_map_put(map);
	}
}

/* A weight is taken once, so the planner does not follow a target that its journal has shrunk. */
static void forecasts_use_the_weights_and_not_the_sizes(void **state)
{
	struct cfs_map *map = racked_map("-----", 1, 2);

	(void)state;
	sizes_of(map);
	sizes[0] /= 2;
	assert_in_range(cfs_capacity_planned(map, sizes, 2, true), 5 * sizes[0] / 100 * 99,
			5 * sizes[0] / 100 * 101);
	cfs_map_put(map);
}

static void moves_end_where_space_does(void **state)
{
	static struct cfs_plan_space space = { .slot_bytes = { 10 }, .headroom = { 50, 70 } };
	struct cfs_map *map = racked_map("---", 1, 2);

	(void)state;
	map->targets[2].state = CFS_TARGET_OUT;
	map->targets[2].up = false;
	assert_int_equal(cfs_plan_with(map, true, 0, &space), 1);
	assert_int_equal(map->n_moves, 12);
	assert_true(space.blocked);
	cfs_map_put(map);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(replicas_need_space_on_different_nodes),
		cmocka_unit_test(a_small_rack_limits_a_large_split_map),
		cmocka_unit_test(forecasts_agree_with_the_planner),
		cmocka_unit_test(forecasts_use_the_weights_and_not_the_sizes),
		cmocka_unit_test(moves_end_where_space_does),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
