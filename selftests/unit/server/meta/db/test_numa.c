// SPDX-License-Identifier: MIT
/* lane: gate */
/* Binding the state to a NUMA node, and finding its pages there. */
#include "selftests/unit/server/meta/state_test.h"

#include "server/meta/db/numa.h"

#include <numa.h>

static void pages_land_on_the_node(void **arg)
{
	struct cfs_meta_placement where;
	char err[128] = "";
	struct state s;
	int node = 0;

	(void)arg;
	if (numa_available() < 0) {
		assert_int_equal(cfs_meta_bind_node(0, err, sizeof(err)), -EOPNOTSUPP);
		return;
	}
	assert_int_equal(cfs_meta_bind_node(numa_max_node() + 1, err, sizeof(err)), -ENODEV);
	assert_non_null(strstr(err, "does not exist"));
	while (!numa_bitmask_isbitset(numa_all_nodes_ptr, (unsigned)node))
		node++;
	assert_int_equal(cfs_meta_bind_node(node, err, sizeof(err)), 0);
	state_start(&s);
	assert_int_equal(cfs_meta_placement(s.dir, &where), 0);
	assert_int_equal(where.node, node);
	assert_in_range(where.on_node, 1, where.resident);
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(pages_land_on_the_node) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
