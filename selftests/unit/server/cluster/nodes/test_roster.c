// SPDX-License-Identifier: MIT
/* lane: gate */
/* The roster finds every node of the largest cluster, and reuses the entries of silent ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "server/cluster/map/map.h"
#include "server/cluster/nodes/roster.h"
#include "selftests/lib/sim/sim.h"

/* Neither ids nor addresses follow the order of the map. */
static struct cfs_report report_of(uint32_t node)
{
	struct cfs_report report = { .head = { .flags = cfs_cpu_to_le32(CFS_REPORT_STORAGE),
					       .n_targets = cfs_cpu_to_le32(1) } };

	report.targets[0].id = cfs_cpu_to_le32(node * 2654435761u);
	snprintf(report.head.addr, sizeof(report.head.addr), "n%u:1", node * 7919 % 10007);
	return report;
}

static bool note(struct cfs_roster *roster, uint32_t node)
{
	const struct cfs_report report = report_of(node);

	return cfs_roster_note(roster, &report);
}

static void a_full_roster_finds_every_node(void **state)
{
	static struct cfs_roster roster;
	static struct cfs_survey survey;
	struct cfs_map *map = cfs_map_new(1);
	struct cfs_sim_node *machine;
	struct cfs_sim *sim;

	(void)state;
	assert_int_equal(cfs_sim_create(1, NULL, &sim), 0);
	assert_int_equal(cfs_sim_node_create(sim, "leader", &machine), 0);
	roster.clock = cfs_sim_node_clock(machine);
	for (uint32_t i = 0; i < CFS_ROSTER_MAX; i++)
		assert_true(note(&roster, CFS_MAP_NODES_MAX + i));
	assert_false(note(&roster, 0));
	assert_null(cfs_roster_find(&roster, report_of(0).head.addr));
	cfs_sim_run(sim, 2 * CFS_NODE_DOWN_NS);
	for (uint32_t i = 0; i < CFS_MAP_NODES_MAX; i++) {
		const struct cfs_report report = report_of(i);
		struct cfs_map_node node = { .id = cfs_le32_to_cpu(report.targets[0].id) };

		memcpy(node.addr, report.head.addr, sizeof(node.addr));
		assert_int_equal(cfs_map_add_node(map, &node), i);
		assert_int_equal(
			cfs_map_add_target(map, &(struct cfs_target){ .id = node.id, .node = i }),
			i);
		assert_true(note(&roster, i));
	}
	cfs_roster_survey(&roster, map, &survey);
	for (uint32_t i = 0; i < CFS_MAP_NODES_MAX; i++) {
		assert_false(note(&roster, i));
		assert_non_null(survey.nodes[i]);
		assert_ptr_equal(survey.nodes[i], cfs_roster_find(&roster, map->nodes[i].addr));
		assert_ptr_equal(survey.targets[i], survey.nodes[i]->report.targets);
	}
	cfs_roster_clear(&roster);
	cfs_map_put(map);
	cfs_sim_destroy(sim);
}

static uint64_t reported_free_bytes(uint64_t bytes)
{
	const struct cfs_report report = { .facts.state_free = cfs_state_free_code(bytes) };

	return cfs_report_state_free_bytes(&report);
}

static void free_space_is_rounded_down(void **state)
{
	(void)state;
	assert_int_equal(cfs_report_state_free_bytes(&(struct cfs_report){ 0 }), UINT64_MAX);
	assert_int_equal(reported_free_bytes(0), 0);
	assert_int_equal(reported_free_bytes(8 * CFS_MIB - 1), 0);
	assert_int_equal(reported_free_bytes(UINT64_MAX), 1ull << 50);
	for (uint64_t bytes = 8 * CFS_MIB; bytes < 1ull << 50; bytes += bytes / 37)
		assert_in_range(reported_free_bytes(bytes), bytes - bytes / 8, bytes);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_full_roster_finds_every_node),
					    cmocka_unit_test(free_space_is_rounded_down) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
