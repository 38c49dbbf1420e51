// SPDX-License-Identifier: MIT
/* lane: gate */
/* Where the client retries a write that a target has refused, or that it has abandoned. */
#include "client/core/placement.c" // NOLINT(bugprone-suspicious-include): the map is private

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

enum { TARGETS = 3, GROUPS = 8 };

static uint16_t rows[GROUPS] = { 0, 0, 0, 1, 0, 0, 2, 0 };
static bool dirty[GROUPS];
static struct cfs_target targets[TARGETS];
static struct cfs_map_node only_node = { .metadata = true };
static struct cfs_map placement = {
	.n_nodes = 1,
	.n_targets = TARGETS,
	.nodes = &only_node,
	.targets = targets,
	.pools[CFS_POOL_REPLICATED] = { .n_pgs = GROUPS, .width = 1, .rows = rows, .dirty = dirty },
};
static struct cfs_client client;

static int set_up(void **unused)
{
	(void)unused;
	client.map = test_calloc(1, sizeof(*client.map) + TARGETS * sizeof(client.map->routes[0]));
	client.map->placement = &placement;
	for (uint32_t i = 0; i < TARGETS; i++) {
		targets[i] = (struct cfs_target){ .id = i, .up = true };
		client.map->routes[i].node = i;
	}
	return 0;
}

static int tear_down(void **unused)
{
	(void)unused;
	test_free(client.map);
	return 0;
}

static uint32_t choose_target(uint64_t attempt, enum pg_state expected)
{
	uint32_t pg = 0;

	assert_int_equal(choose_pg(&client, CFS_POOL_REPLICATED, attempt, &(struct cfs_oid){ 0 },
				   &pg),
			 expected);
	return rows[cfs_pg_index(pg)];
}

static void retries_visit_every_target(void **unused)
{
	uint64_t attempt = 0;

	(void)unused;
	for (unsigned round = 0; round < GROUPS; round++) {
		unsigned visited = 0;

		for (unsigned i = 0; i < TARGETS; i++) {
			const uint32_t target =
				choose_target(++attempt, round ? PG_AVOIDED : PG_GOOD);

			visited |= 1u << target;
			client.map->routes[target].avoid_until_ns = INT64_MAX + attempt;
		}
		assert_int_equal(visited, (1u << TARGETS) - 1);
	}
}

static void a_new_map_avoids_a_silent_node(void **unused)
{
	(void)unused;
	client.nodes.liveness[0].silent_until_ns = INT64_MAX;
	for (uint64_t attempt = 0; attempt < GROUPS; attempt++)
		assert_int_not_equal(choose_target(attempt, PG_GOOD), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(retries_visit_every_target, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_new_map_avoids_a_silent_node, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
