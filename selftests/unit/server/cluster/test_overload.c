// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves that probes which are late because a server is overloaded do not count against a link. */
#include "server/cluster/vitals/complaints.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { NODES = 3, LEADER = 1, SESSIONS = 10, OVERLOAD_LAG_MS = 400 };

static struct cfs_map_node nodes[NODES];
static struct cfs_target targets[NODES];
static const struct cfs_map map = {
	.nodes = nodes, .n_nodes = NODES, .targets = targets, .n_targets = NODES
};
static struct cfs_judge judge;
static struct cfs_complaints complaints;
static uint64_t now_ns;

/* Each node probes the others once a second. Those of the leader have the given outcome. */
static void pass(unsigned seconds, uint16_t leader_lag_ms, enum cfs_probe_outcome outcome)
{
	while (seconds--) {
		now_ns += CFS_NSEC_PER_SEC;
		for (uint32_t id = 0; id < NODES; id++) {
			struct cfs_vitals_msg msg = { .head.node = cfs_cpu_to_le32(id) };

			msg.head.n_links = cfs_cpu_to_le16(NODES - 1);
			msg.head.lag_ms = cfs_cpu_to_le16(id == LEADER ? leader_lag_ms : 0);
			for (uint32_t i = 0; i < NODES - 1; i++) {
				const uint32_t peer = (id + 1 + i) % NODES;

				msg.links[i].peer = cfs_cpu_to_le32(peer);
				if (peer == LEADER)
					msg.links[i].outcome = cfs_cpu_to_le32(outcome);
			}
			cfs_judge_take(&judge, &map, &msg, now_ns, 0);
		}
		cfs_judge_tick(&judge, &map, now_ns);
	}
}

static bool a_complaint_moves_the_leader(void)
{
	const struct cfs_relayed_vitals report = {
		.vitals = { .session = cfs_cpu_to_le64(1),
			    .n_paths = cfs_cpu_to_le32(1),
			    .paths = { { cfs_cpu_to_le32(LEADER),
					 cfs_cpu_to_le32(CFS_PATH_NO_LARGE) } } }
	};
	bool cut_off[CFS_MAP_NODES_MAX];

	cfs_complaints_take(&complaints, &report, now_ns, 0);
	cfs_complaints_find_cut_off(&complaints, &judge, &map, SESSIONS, cut_off);
	return cut_off[LEADER];
}

static int set_up(void **state)
{
	(void)state;
	for (uint32_t id = 0; id < NODES; id++) {
		nodes[id] = (struct cfs_map_node){ .id = id, .metadata = true };
		targets[id] = (struct cfs_target){ .id = id, .node = id, .up = true };
	}
	pass(30, 0, CFS_PROBE_ANSWERED);
	return 0;
}

static int tear_down(void **state)
{
	(void)state;
	cfs_judge_clear(&judge);
	return 0;
}

static void probes_of_clients(void **state)
{
	(void)state;
	assert_true(a_complaint_moves_the_leader());
	pass(1, OVERLOAD_LAG_MS, CFS_PROBE_ANSWERED);
	assert_false(a_complaint_moves_the_leader());
	pass(10, 0, CFS_PROBE_ANSWERED);
	assert_false(a_complaint_moves_the_leader()); /* the client's verdict may be that old */
	pass(15, 0, CFS_PROBE_ANSWERED);
	assert_true(a_complaint_moves_the_leader());
}

static void probes_of_servers(void **state)
{
	(void)state;
	pass(30, OVERLOAD_LAG_MS, CFS_PROBE_NO_LARGE);
	assert_false(cfs_judge_shuns(&judge, &map, &targets[LEADER]));
	pass(30, 0, CFS_PROBE_NO_LARGE);
	assert_true(cfs_judge_shuns(&judge, &map, &targets[LEADER]));
}

/* Node 0 is idle. All its probes, and those of it, take long. */
static void pass_with_slow_probes(uint16_t peers_lag_ms)
{
	for (unsigned second = 0; second < 30; second++) {
		now_ns += CFS_NSEC_PER_SEC;
		for (uint32_t id = 0; id < NODES; id++) {
			struct cfs_vitals_msg msg = { .head.node = cfs_cpu_to_le32(id) };

			msg.head.n_links = cfs_cpu_to_le16(NODES - 1);
			msg.head.lag_ms = cfs_cpu_to_le16(id ? peers_lag_ms : 0);
			for (uint32_t i = 0; i < NODES - 1; i++) {
				const uint32_t peer = (id + 1 + i) % NODES;

				msg.links[i].peer = cfs_cpu_to_le32(peer);
				msg.links[i].large_us = cfs_cpu_to_le32(id && peer ? 1000 : 50000);
			}
			cfs_judge_take(&judge, &map, &msg, now_ns, 0);
		}
		cfs_judge_tick(&judge, &map, now_ns);
	}
}

static void idle_server_among_busy_ones(void **state)
{
	(void)state;
	pass_with_slow_probes(20);
	assert_int_equal(cfs_judge_target(&judge, &map, &targets[0]), CFS_SOUND);
	pass_with_slow_probes(0);
	assert_int_equal(cfs_judge_target(&judge, &map, &targets[0]), CFS_SLOW);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(probes_of_clients, set_up, tear_down),
		cmocka_unit_test_setup_teardown(probes_of_servers, set_up, tear_down),
		cmocka_unit_test_setup_teardown(idle_server_among_busy_ones, set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
