/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * test_balance.c - proves when objects move to other groups of targets, and to which: not while all are about as full; from full to empty, and
 * never to or from a target that is away or leaves.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "server/cluster/balance.h"

#include "base/base.h"

#include <stdio.h>

#define TARGETS 4u

static struct cfs_map *map;
static struct cfs_target_info info[TARGETS];
static struct cfs_balance b;

/* per cent in use */
static void fill(unsigned target, unsigned pct)
{
	info[target].total_bytes = cfs_cpu_to_le64(1000 * CFS_MIB);
	info[target].free_bytes = cfs_cpu_to_le64((1000 - 10 * pct) * CFS_MIB);
}

static void look(unsigned p0, unsigned p1, unsigned p2, unsigned p3)
{
	fill(0, p0);
	fill(1, p1);
	fill(2, p2);
	fill(3, p3);
	cfs_balance_look(map, info, &b);
}

static int setup(void **state)
{
	uint32_t pgs[TARGETS] = { 8, 8, 8, 8 };
	struct cfs_map_target t[TARGETS] = { 0 };

	(void)state;
	for (unsigned i = 0; i < TARGETS; i++) {
		t[i].id = cfs_cpu_to_le32(i + 1);
		t[i].state = cfs_cpu_to_le32(CFS_TARGET_UP);
		snprintf(t[i].addr, sizeof(t[i].addr), "server:%u", i);
	}
	return cfs_map_create(t, TARGETS, pgs, 2, &map);
}

static int teardown(void **state)
{
	(void)state;
	cfs_map_free(map);
	return 0;
}

static struct cfs_oid object_in(uint32_t pg)
{
	return (struct cfs_oid){ .owner = cfs_cpu_to_le64(1),
				 .seq = cfs_cpu_to_le64((uint64_t)pg << CFS_OID_PG_SHIFT | 7) };
}

static bool has(uint32_t pg, uint32_t id)
{
	return map->pgs[2 * pg] == id || map->pgs[2 * pg + 1] == id;
}

static void test_even(void **state)
{
	(void)state;
	look(50, 50, 50, 50);
	assert_false(cfs_balance_is_due(&b));
	look(50, 52, 55, 59);
	assert_false(cfs_balance_is_due(&b));
	look(0, 0, 0, 0);
	assert_false(cfs_balance_is_due(&b));
	look(100, 100, 100, 100);
	assert_false(cfs_balance_is_due(&b));
}

static void test_new_target(void **state)
{
	unsigned moving = 0;

	(void)state;
	look(40, 40, 40, 0);
	assert_true(cfs_balance_is_due(&b));
	/* 40 % of three are 30 % of four: 100 MiB too much on each */
	assert_in_range(b.excess_bytes, 299 * CFS_MIB, 301 * CFS_MIB);
	for (uint32_t pg = 0; pg < map->n_pgs; pg++) {
		struct cfs_oid oid = object_in(pg);

		assert_int_equal(cfs_balance_moves(&b, &oid), !has(pg, 4));
		moving += !has(pg, 4);
		assert_true(has(cfs_balance_group(&b, pg * 12345), 4));
	}
	assert_true(moving > 0);
}

static void test_away(void **state)
{
	(void)state;
	map->targets[3].state = 0;
	look(40, 40, 10, 0);
	assert_true(cfs_balance_is_due(&b));
	for (uint32_t pg = 0; pg < map->n_pgs; pg++) {
		struct cfs_oid oid = object_in(pg);

		assert_false(cfs_balance_moves(&b, &oid) && (has(pg, 4) || has(pg, 3)));
		assert_true(has(cfs_balance_group(&b, pg), 3) &&
			    !has(cfs_balance_group(&b, pg), 4));
	}
	/* nothing may be written anywhere */
	for (unsigned i = 0; i < 3; i++)
		map->targets[i].state = cfs_cpu_to_le32(CFS_TARGET_UP | CFS_TARGET_LEAVING);
	look(40, 40, 10, 0);
	assert_false(cfs_balance_is_due(&b));
}

static void test_unknown(void **state)
{
	struct cfs_oid nowhere = object_in(CFS_MAP_PGS_MAX + 5);

	(void)state;
	look(40, 40, 40, 0);
	assert_false(cfs_balance_moves(&b, &nowhere));
	info[3].total_bytes = 0;
	cfs_balance_look(map, info, &b);
	assert_false(cfs_balance_is_due(&b));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_even, setup, teardown),
		cmocka_unit_test_setup_teardown(test_new_target, setup, teardown),
		cmocka_unit_test_setup_teardown(test_away, setup, teardown),
		cmocka_unit_test_setup_teardown(test_unknown, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
