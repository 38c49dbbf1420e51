/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves of the cluster map: what is encoded comes back, placement covers all targets with distinct
 * copies, a target that joins later gets groups of its own and changes no other, a server that leaves is replaced in its groups and
 * nowhere else, more copies come to those that there are, and every cut or contradictory map is refused.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "server/cluster/map.h"

static const uint32_t shares[3] = { 22, 21, 21 };

static struct cfs_map *three(uint32_t replicas)
{
	static const char *const addrs[3] = { "a:1", "b:2", "c:3" };
	struct cfs_map_target t[3];
	struct cfs_map *map;

	memset(t, 0, sizeof(t));
	for (unsigned i = 0; i < 3; i++) {
		t[i].id = cfs_cpu_to_le32(10 + i);
		t[i].state = cfs_cpu_to_le32(1);
		strcpy(t[i].addr, addrs[i]);
	}
	assert_int_equal(cfs_map_create(t, 3, shares, replicas, &map), 0);
	return map;
}

static void round_trip(void **state)
{
	struct cfs_map *map = three(2), *back;
	size_t len = cfs_map_size(map);
	uint8_t *buf = malloc(len);
	const char *why = NULL;

	(void)state;
	map->epoch = 7;
	cfs_map_encode(map, buf);
	assert_int_equal(cfs_map_decode(buf, len, &back, &why), 0);
	assert_int_equal(back->epoch, 7);
	assert_int_equal(back->n_targets, 3);
	assert_int_equal(back->n_pgs, 64);
	assert_int_equal(back->replicas, 2);
	assert_memory_equal(back->targets, map->targets, 3 * sizeof(*map->targets));
	assert_memory_equal(back->pgs, map->pgs, 64 * 2 * sizeof(*map->pgs));
	cfs_map_free(back);
	for (size_t cut = 0; cut < len; cut++) {
		uint8_t *p = malloc(cut + 1);

		memcpy(p, buf, cut);
		why = NULL;
		assert_int_equal(cfs_map_decode(p, cut, &back, &why), -EPROTO);
		assert_non_null(why);
		free(p);
	}
	free(buf);
	cfs_map_free(map);
}

static void placement(void **state)
{
	struct cfs_map *map = three(2);
	unsigned on[3] = { 0 };

	(void)state;
	for (uint64_t pg = 0; pg < 64; pg++) {
		struct cfs_oid oid = { .owner = 5,
				       .seq = cfs_cpu_to_le64(pg << CFS_OID_PG_SHIFT | 99) };
		const uint32_t *row = cfs_map_pg(map, &oid);

		assert_non_null(row);
		assert_int_not_equal(row[0], row[1]);
		on[row[0] - 10]++;
		on[row[1] - 10]++;
	}
	for (unsigned i = 0; i < 3; i++)
		assert_true(on[i] >= 40 && on[i] <= 45);
	assert_null(cfs_map_pg(
		map, &(struct cfs_oid){ .seq = cfs_cpu_to_le64(64ull << CFS_OID_PG_SHIFT) }));
	assert_non_null(cfs_map_target(map, 12));
	assert_null(cfs_map_target(map, 13));
	cfs_map_free(map);
}

/* copies are on different servers as long as there are enough, and a server's loss is shared by all others */
static void servers(void **state)
{
	static const uint32_t pgs[5] = { 12, 12, 12, 6, 6 };
	struct cfs_map_target t[5];
	unsigned with[5] = { 0 };
	struct cfs_map *map;

	(void)state;
	memset(t, 0, sizeof(t));
	for (unsigned i = 0; i < 5; i++) {
		t[i].id = cfs_cpu_to_le32(i);
		snprintf(t[i].addr, sizeof(t[i].addr), "%c:1", "abcab"[i]);
	}
	assert_int_equal(cfs_map_create(t, 5, pgs, 2, &map), 0);
	for (unsigned pg = 0; pg < map->n_pgs; pg++) {
		const uint32_t *row = &map->pgs[2 * pg];

		assert_string_not_equal(t[row[0]].addr, t[row[1]].addr);
		if (row[0] == 0)
			with[row[1]]++;
	}
	assert_int_equal(with[3], 0);	/* on the same server */
	assert_true(with[1] >= 3 && with[2] >= 3 && with[4] >= 3);
	cfs_map_free(map);

	assert_int_equal(cfs_map_create(t, 5, pgs, 4, &map), 0);	/* three servers: two copies share one */
	for (unsigned pg = 0; pg < map->n_pgs; pg++)
		for (unsigned i = 0; i < 4; i++)
			for (unsigned k = 0; k < i; k++)
				assert_int_not_equal(map->pgs[4 * pg + i], map->pgs[4 * pg + k]);
	cfs_map_free(map);
}

static void joins(void **state)
{
	struct cfs_map *map = three(2), *old = three(2);
	struct cfs_map_target t = { .id = cfs_cpu_to_le32(7), .state = cfs_cpu_to_le32(1), .addr = "c:3" };
	uint32_t total = 64;

	(void)state;
	assert_int_equal(cfs_map_add(map, &t, 100), 0);
	assert_int_equal(cfs_map_add(map, &t, 100), -EEXIST);
	assert_int_equal(map->n_targets, 4);
	assert_int_equal(map->n_pgs, 164);
	assert_int_equal(cfs_map_pgs_of(map, 7), 100);
	assert_memory_equal(map->pgs, old->pgs, 64 * 2 * sizeof(*map->pgs));	/* objects are named after them */
	for (uint32_t pg = 64; pg < 164; pg++)
		assert_true(cfs_map_target(map, map->pgs[2 * pg + 1]) && map->pgs[2 * pg + 1] != 7);
	cfs_map_free(map);
	/* however large they are, some groups are left for those after them */
	for (uint32_t i = 0; i < 12; i++) {
		t.id = cfs_cpu_to_le32(100 + i);
		assert_int_equal(cfs_map_add(old, &t, UINT32_MAX), 0);
		total += (CFS_MAP_PGS_MAX - total + 1) / 2;
		assert_int_equal(old->n_pgs, total);
	}
	assert_int_equal(total, CFS_MAP_PGS_MAX);
	t.id = cfs_cpu_to_le32(1);
	assert_int_equal(cfs_map_add(old, &t, 1), -ENOSPC);
	assert_int_equal(old->n_targets, 15);
	cfs_map_free(old);
}

static bool on(const struct cfs_map *map, uint32_t pg, uint32_t id)
{
	for (uint32_t k = 0; k < map->replicas; k++)
		if (map->pgs[pg * map->replicas + k] == id)
			return true;
	return false;
}

/* five servers, the last of which has two targets; one is away */
static struct cfs_map *five(uint32_t replicas)
{
	static const uint32_t pgs[6] = { 64, 64, 64, 32, 32, 32 };
	struct cfs_map_target t[6];
	struct cfs_map *map;

	memset(t, 0, sizeof(t));
	for (unsigned i = 0; i < 6; i++) {
		t[i].id = cfs_cpu_to_le32(i);
		t[i].state = cfs_cpu_to_le32(i != 2);
		snprintf(t[i].addr, sizeof(t[i].addr), "%c:1", "abcdee"[i]);
	}
	assert_int_equal(cfs_map_create(t, 6, pgs, replicas, &map), 0);
	return map;
}

static void leaves(void **state)
{
	struct cfs_map_target later = { .id = cfs_cpu_to_le32(9), .addr = "z:1" };	/* it is away */
	struct cfs_map *map = five(2), *old = five(2), *back;
	unsigned got[6] = { 0 };
	const char *why;
	uint8_t *buf;

	(void)state;
	assert_int_equal(cfs_map_leave(map, "e:1"), 0);
	assert_false(cfs_map_same_groups(map, old));
	for (uint32_t pg = 0; pg < map->n_pgs; pg++) {
		const uint32_t *row = &map->pgs[2 * pg], *was = &old->pgs[2 * pg];

		assert_string_not_equal(cfs_map_target(map, row[0])->addr, cfs_map_target(map, row[1])->addr);
		for (unsigned k = 0; k < 2; k++) {
			if (was[k] < 4)
				assert_int_equal(row[k], was[k]);
			else
				got[row[k]]++;
		}
	}
	assert_int_equal(got[2] + got[4] + got[5], 0);	/* it is away, and who leaves takes no other's place */
	assert_true(got[0] > got[3] && got[1] > got[3] && got[3] > 0);	/* by size */
	assert_int_equal(cfs_map_add(map, &later, 64), 0);
	for (uint32_t pg = old->n_pgs; pg < map->n_pgs; pg++)
		assert_false(on(map, pg, 4) || on(map, pg, 5));
	buf = malloc(cfs_map_size(map));
	cfs_map_encode(map, buf);
	assert_int_equal(cfs_map_decode(buf, cfs_map_size(map), &back, &why), 0);
	assert_true(cfs_map_same_groups(map, back));
	assert_true(cfs_map_is_leaving(cfs_map_target(back, 5)) && cfs_map_is_up(cfs_map_target(back, 5)));
	back->pgs[0] = 5;
	cfs_map_encode(back, buf);
	cfs_map_free(back);
	assert_int_equal(cfs_map_decode(buf, cfs_map_size(map), &back, &why), -EPROTO);	/* a group on one that leaves */
	free(buf);
	cfs_map_drop(map, "a:1");			/* which does not leave */
	assert_int_equal(map->n_targets, 7);
	cfs_map_drop(map, "e:1");
	assert_int_equal(map->n_targets, 5);
	assert_null(cfs_map_target(map, 4));
	assert_int_equal(cfs_map_leave(map, "a:1"), 0);
	cfs_map_drop(map, "a:1");
	assert_int_equal(cfs_map_leave(map, "b:1"), -ENOSPC);	/* of three, one is away */
	cfs_map_free(map);
	cfs_map_free(old);
}

static void widens(void **state)
{
	struct cfs_map *map = five(1), *old = five(1);

	(void)state;
	assert_int_equal(cfs_map_widen(map, 3), 0);
	assert_int_equal(map->replicas, 3);
	for (uint32_t pg = 0; pg < map->n_pgs; pg++) {
		assert_int_equal(map->pgs[3 * pg], old->pgs[pg]);
		assert_true(old->pgs[pg] == 2 || !on(map, pg, 2));
		assert_false(on(map, pg, 4) && on(map, pg, 5));
	}
	assert_int_equal(cfs_map_widen(old, 5), -ENOSPC);
	assert_int_equal(old->replicas, 1);
	cfs_map_free(map);
	cfs_map_free(old);
}

static void refused(void **state)
{
	struct cfs_map *map = three(1), *back;
	size_t len = cfs_map_size(map);
	struct cfs_map_target t = { 0 };
	uint8_t *buf = malloc(len);
	const char *why;

	(void)state;
	assert_int_equal(cfs_map_create(&t, 1, shares, 2, &back),
			 -EINVAL); /* more copies than targets */
	assert_int_equal(cfs_map_create(&t, 0, shares, 1, &back), -EINVAL);
	assert_int_equal(cfs_map_create(&t, 1, (const uint32_t[]){ 0 }, 1, &back), -EINVAL);
	map->pgs[3] = 99;
	cfs_map_encode(map, buf);
	assert_int_equal(cfs_map_decode(buf, len, &back, &why),
			 -EPROTO); /* a target that is not there */
	map->pgs[3] = 10;
	map->targets[1].id = map->targets[0].id;
	cfs_map_encode(map, buf);
	assert_int_equal(cfs_map_decode(buf, len, &back, &why), -EPROTO);	/* twice */
	map->targets[1].id = cfs_cpu_to_le32(11);
	memset(map->targets[1].addr, 'x', sizeof(map->targets[1].addr));
	cfs_map_encode(map, buf);
	assert_int_equal(cfs_map_decode(buf, len, &back, &why),
			 -EPROTO); /* an address without an end */
	free(buf);
	cfs_map_free(map);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(round_trip),
		cmocka_unit_test(placement),
		cmocka_unit_test(servers),
		cmocka_unit_test(joins),
		cmocka_unit_test(leaves),
		cmocka_unit_test(widens),
		cmocka_unit_test(refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
