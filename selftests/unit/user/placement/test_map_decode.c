/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * The cluster map decoder reads both wire layouts at any alignment, and
 * rejects each wrong length and each bad field by name.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <cmocka.h>

#include "base/base.h"
#include "placement/map.h"

struct encoded {
	struct cfs_map_rep rep;
	struct cfs_map_target targets[2];
	cfs_le32 pgs[2][2];
};

static struct encoded valid(void)
{
	const cfs_le32 one = cfs_cpu_to_le32(1), two = cfs_cpu_to_le32(2);

	return (struct encoded){
		.rep = { cfs_cpu_to_le64(7), two, two, two, one },
		.targets = { { one, cfs_cpu_to_le32(CFS_TARGET_UP), "a:1" }, { two, 0, "b:2" } },
		.pgs = { { one, two }, { two, one } },
	};
}

static uint8_t out[CFS_BODY_MAX];

static void test_layout(void **state)
{
	const struct encoded e = valid();
	uint8_t unaligned[sizeof(e) + 1];
	struct cfs_placement group;
	struct cfs_map *map;
	const char *why;

	(void)state;
	memcpy(unaligned + 1, &e, sizeof(e));
	assert_int_equal(cfs_map_decode(unaligned + 1, sizeof(e), &map, &why), 0);
	assert_int_equal(map->epoch, 7);
	assert_true(map->legacy && cfs_map_target(map, 1)->up && !cfs_map_target(map, 2)->up);
	assert_string_equal(cfs_map_node(map, 2)->addr, "b:2");
	assert_null(cfs_map_target(map, 3));
	assert_true(cfs_map_locate(map, 1, &group));
	assert_true(group.dirty && group.holders[0].target == 2 && group.holders[1].target == 1);
	assert_false(cfs_map_locate(map, 2, &group));
	cfs_map_put(map);
}

/* The durable form, spelt out: nodes 5 and 6, and one group that moves from target 6 to 5. */
static const uint8_t golden_v2[305] = {
	9,	    [12] = 2,	 [16] = 1,    [20] = 1,	 [24] = 2,    [28] = 2,	  [32] = 1,
	[36] = 4,   [40] = 1,	 [44] = 1,    [72] = 5,	 [76] = 1,    [80] = 'a', ':',
	'1',	    [136] = 'r', [160] = 6,   [164] = 2, [168] = 'b', ':',	  '2',
	[248] = 77, [256] = 5,	 [260] = 100, [267] = 3, [272] = 78,  [280] = 6,  [284] = 50,
	[288] = 1,  [290] = 3,	 [298] = 1,   [303] = 1,
};

static void test_layout_v2(void **state)
{
	struct cfs_placement group;
	struct cfs_map *map;
	const char *why;

	(void)state;
	assert_int_equal(cfs_map_decode(golden_v2, sizeof(golden_v2), &map, &why), 0);
	assert_true(map->epoch == 9 && map->erasure && !map->legacy);
	assert_true(map->nodes[0].metadata && !map->nodes[1].metadata && map->nodes[1].leaving);
	assert_string_equal(map->nodes[0].rack, "r");
	assert_true(map->targets[0].up && map->targets[0].fixed_weight &&
		    map->targets[0].weight == 100);
	assert_true(map->targets[1].incarnation == 78 &&
		    map->targets[1].state == CFS_TARGET_REMOVED);
	assert_true(cfs_map_locate(map, 0, &group));
	assert_true(group.dirty && group.n_holders == 2 && group.holders[0].target == 5 &&
		    group.holders[1].target == 6);
	assert_int_equal(cfs_map_encode(map, out), sizeof(golden_v2));
	assert_memory_equal(out, golden_v2, sizeof(golden_v2));
	cfs_map_put(map);
}

static const char *rejection(const void *buf, size_t len)
{
	struct cfs_map *map = NULL;
	const char *why = NULL;

	assert_int_equal(cfs_map_decode(buf, len, &map, &why), -EPROTO);
	assert_null(map);
	return why;
}

static void test_wrong_length(void **state)
{
	const struct encoded e = valid();

	(void)state;
	for (size_t len = 1; len <= sizeof(e) + 1; len++) {
		uint8_t *exact = calloc(1, len); /* so that ASan sees an overrun */

		memcpy(exact, &e, cfs_min(len, sizeof(e)));
		if (len != sizeof(e))
			assert_non_null(rejection(exact, len));
		free(exact);
	}
}

static void test_bad_fields(void **state)
{
#define AT(field) offsetof(struct encoded, field)
	static const struct {
		size_t at;
		uint32_t value;
		const char *why;
	} cases[] = {
		{ AT(rep.epoch), 0, "epoch or shards" },
		{ AT(rep.shards), 0, "epoch or shards" },
		{ AT(rep.n_targets), CFS_SMALL_MAP_TARGETS_MAX + 1, "number of targets" },
		{ AT(rep.n_pgs), 0, "number of groups or replicas" },
		{ AT(rep.n_pgs), CFS_MAP_PGS_MAX + 1, "number of groups or replicas" },
		{ AT(rep.replicas), 0, "number of groups or replicas" },
		{ AT(rep.replicas), CFS_MAP_REPLICAS_MAX + 1, "number of groups or replicas" },
		{ AT(targets[1].id), 1, "group on a target that is not there" },
		{ AT(targets[1].state), 4, "state of a target" },
		{ AT(targets[1].addr), 0, "address of a target" },
		{ AT(pgs[1][1]), 3, "group on a target that is not there" },
	};
	struct encoded e;

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(cases); i++) {
		const cfs_le32 value = cfs_cpu_to_le32(cases[i].value);

		e = valid();
		memcpy((uint8_t *)&e + cases[i].at, &value, sizeof(value));
		assert_string_equal(rejection(&e, sizeof(e)), cases[i].why);
	}
	e = valid();
	memset(e.targets[0].addr, 'x', sizeof(e.targets[0].addr));
	assert_string_equal(rejection(&e, sizeof(e)), "address of a target");
}

static void test_bad_fields_v2(void **state)
{
	static const struct {
		size_t at;
		uint8_t value;
		const char *why;
	} cases[] = {
		{ 12, 4, "version" },
		{ 24, 0, "number of nodes" },
		{ 34, 1, "number of moves" },
		{ 48, 1, "number of groups or replicas" },
		{ 80, 0, "address of a node" },
		{ 136, '\n', "rack of a node" },
		{ 160, 5, "node named twice" },
		{ 280, 5, "target named twice" },
		{ 288, 2, "node of a target" },
		{ 290, 5, "state of a target" },
		{ 296, 2, "group on a target that is not there" },
		{ 298, 0, "a move" },
		{ 299, 1, "a move" },
		{ 301, 1, "a move" },
		{ 303, 2, "a move" },
	};

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(cases); i++) {
		memcpy(out, golden_v2, sizeof(golden_v2));
		out[cases[i].at] = cases[i].value;
		assert_string_equal(rejection(out, sizeof(golden_v2)), cases[i].why);
	}
	for (size_t len = 1; len < sizeof(golden_v2); len++)
		assert_non_null(rejection(golden_v2, len));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_layout),	      cmocka_unit_test(test_wrong_length),
		cmocka_unit_test(test_bad_fields),    cmocka_unit_test(test_layout_v2),
		cmocka_unit_test(test_bad_fields_v2),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
