/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * The cluster map decoder reads the wire layout at any alignment, accepts a map at every limit, and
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

static const uint32_t *group(const struct cfs_map *map, uint64_t pg)
{
	return cfs_map_pg(map, &(struct cfs_oid){ .seq = cfs_cpu_to_le64(pg << CFS_OID_PG_SHIFT) });
}

static void test_layout(void **state)
{
	const struct encoded e = valid();
	uint8_t unaligned[sizeof(e) + 1];
	struct cfs_map *map;
	const char *why;

	(void)state;
	memcpy(unaligned + 1, &e, sizeof(e));
	assert_int_equal(cfs_map_decode(unaligned + 1, sizeof(e), &map, &why), 0);
	assert_int_equal(map->epoch, 7);
	assert_true(cfs_map_is_up(cfs_map_target(map, 1)));
	assert_false(cfs_map_is_up(cfs_map_target(map, 2)));
	assert_string_equal(cfs_map_target(map, 2)->addr, "b:2");
	assert_null(cfs_map_target(map, 3));
	assert_memory_equal(group(map, 1), ((uint32_t[]){ 2, 1 }), 2 * sizeof(uint32_t));
	assert_null(group(map, 2));
	assert_int_equal(cfs_map_size(map), sizeof(e));
	cfs_map_encode(map, unaligned);
	assert_memory_equal(unaligned, &e, sizeof(e));
	cfs_map_free(map);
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
		{ AT(rep.n_targets), 0, "number of targets" },
		{ AT(rep.n_targets), CFS_MAP_TARGETS_MAX + 1, "number of targets" },
		{ AT(rep.n_pgs), 0, "number of groups" },
		{ AT(rep.n_pgs), CFS_MAP_PGS_MAX + 1, "number of groups" },
		{ AT(rep.replicas), 0, "number of replicas" },
		{ AT(rep.replicas), CFS_MAP_REPLICAS_MAX + 1, "number of replicas" },
		{ AT(targets[1].id), 1, "target named twice" },
		{ AT(targets[1].state), 4, "state of a target" },
		{ AT(targets[1].addr), 0, "address of a target" },
		{ AT(targets[1].state), CFS_TARGET_LEAVING, "group on a target that is not there" },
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

static void test_largest(void **state)
{
	struct cfs_map *map =
		cfs_map_alloc(CFS_MAP_TARGETS_MAX, CFS_MAP_PGS_MAX, CFS_MAP_REPLICAS_MAX);
	uint8_t *body = malloc(CFS_BODY_MAX);
	struct cfs_map *back;
	const char *why;

	(void)state;
	map->epoch = map->shards = 1;
	for (uint32_t i = 0; i < map->n_targets; i++)
		map->targets[i] =
			(struct cfs_map_target){ .id = cfs_cpu_to_le32(i), .addr = "a:1" };
	for (uint32_t i = 0; i < map->n_pgs * map->replicas; i++)
		map->pgs[i] = i % CFS_MAP_TARGETS_MAX;
	assert_true(cfs_map_size(map) <= CFS_BODY_MAX);
	cfs_map_encode(map, body);
	assert_int_equal(cfs_map_decode(body, cfs_map_size(map), &back, &why), 0);
	assert_int_equal(group(back, CFS_MAP_PGS_MAX - 1)[CFS_MAP_REPLICAS_MAX - 1],
			 CFS_MAP_TARGETS_MAX - 1);
	cfs_map_free(back);
	cfs_map_free(map);
	free(body);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_layout),
		cmocka_unit_test(test_wrong_length),
		cmocka_unit_test(test_bad_fields),
		cmocka_unit_test(test_largest),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
