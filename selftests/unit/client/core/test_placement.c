// SPDX-License-Identifier: MIT
/* lane: gate */
/* Where the client retries a write that a target has refused. */
#include "client/core/placement.c" // NOLINT(bugprone-suspicious-include): the map is private

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { TARGETS = 3, GROUPS = 8 };

static void retries_visit_every_target(void **unused)
{
	uint16_t rows[GROUPS] = { 0, 0, 0, 1, 0, 0, 2, 0 };
	bool dirty[GROUPS] = { false };
	struct cfs_target targets[TARGETS];
	struct cfs_map_node node = { .metadata = true };
	struct cfs_map placement = {
		.n_nodes = 1,
		.n_targets = TARGETS,
		.nodes = &node,
		.targets = targets,
		.pools[CFS_POOL_REPLICATED] = { .n_pgs = GROUPS,
						.width = 1,
						.rows = rows,
						.dirty = dirty },
	};
	struct cfs_cmap *map = test_calloc(1, sizeof(*map) + TARGETS * sizeof(map->routes[0]));
	uint64_t attempt = 0;

	(void)unused;
	for (uint32_t i = 0; i < TARGETS; i++)
		targets[i] = (struct cfs_target){ .id = i, .up = true };
	map->placement = &placement;
	for (unsigned round = 0; round < GROUPS; round++) {
		unsigned visited = 0;

		for (unsigned i = 0; i < TARGETS; i++) {
			uint32_t pg = 0;

			assert_int_equal(choose_pg(map, CFS_POOL_REPLICATED, ++attempt,
						   &(struct cfs_oid){ 0 }, &pg),
					 round ? PG_AVOIDED : PG_GOOD);
			visited |= 1u << rows[cfs_pg_index(pg)];
			map->routes[rows[cfs_pg_index(pg)]].avoid_until_ns = INT64_MAX + attempt;
		}
		assert_int_equal(visited, (1u << TARGETS) - 1);
	}
	test_free(map);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(retries_visit_every_target) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
