// SPDX-License-Identifier: MIT
/* lane: ci */
/*
 * A map that outgrows its named groups is split without moving an object, stays balanced, and spreads
 * a rebuild. It travels as deltas, or in bounded parts, and no older receiver gets it.
 */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#include "selftests/lib/c/big_map.h"
#include "placement/map_delta.h"
#include "placement/map_feed.h"
#include "server/member/shard_view.h"

#define DRIVES 24u
#define MIB 1000000u
#define RACKS 5u

static uint8_t reply[CFS_BODY_MAX];
static struct cfs_map *grown; /* 50 servers; no test changes it */

static struct cfs_map *cluster(uint32_t nodes, uint32_t drives)
{
	struct cfs_map *map = cfs_map_new(2);

	map->epoch = 1;
	while (map->n_nodes < nodes)
		big_map_add_node(map, drives, MIB, RACKS);
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_REPLICATED), 0);
	return map;
}

static void assert_same(const struct cfs_map *a, const struct cfs_map *b)
{
	assert_int_equal(a->epoch, b->epoch);
	assert_int_equal(a->n_targets, b->n_targets);
	assert_int_equal(a->n_nodes, b->n_nodes);
	assert_int_equal(a->n_moves, b->n_moves);
	assert_true(!a->n_moves || !memcmp(a->moves, b->moves, a->n_moves * sizeof(*a->moves)));
	for (uint32_t i = 0; i < a->n_targets; i++) {
		assert_int_equal(a->targets[i].id, b->targets[i].id);
		assert_int_equal(a->targets[i].up, b->targets[i].up);
		assert_string_equal(cfs_map_addr(a, i), cfs_map_addr(b, i));
	}
	for (unsigned i = 0; i < CFS_POOLS; i++) {
		const struct cfs_map_pool *x = &a->pools[i], *y = &b->pools[i];

		assert_true(x->n_pgs == y->n_pgs && x->width == y->width && x->split == y->split);
		if (!x->n_pgs)
			continue;
		assert_true(!memcmp(x->rows, y->rows, sizeof(*x->rows) * x->n_pgs * x->width));
		assert_true(!memcmp(x->dirty, y->dirty, x->n_pgs));
	}
}

/* Returns the delta's length. */
static uint32_t round_trip(const struct cfs_map *base, const struct cfs_map *map)
{
	struct cfs_map_bytes *bytes = cfs_map_pack(base, map);
	const uint32_t len = bytes->len;
	struct cfs_map *back;
	const char *why;

	assert_int_equal(cfs_map_apply(base, bytes->data, len, &back, &why), 0);
	assert_same(map, back);
	cfs_map_put(back);
	cfs_map_bytes_put(bytes);
	return len;
}

static struct cfs_map *successor(const struct cfs_map *map)
{
	struct cfs_map *next = cfs_map_copy(map);

	next->epoch++;
	return next;
}

static int grow(void **state)
{
	bool changed = true;

	(void)state;
	grown = cluster(5, DRIVES);
	while (big_map_step(grown))
		big_map_clean(grown);
	assert_false(grown->large);
	while (grown->n_nodes < 50) {
		big_map_add_node(grown, DRIVES, MIB, RACKS);
		grown->large |= cfs_plan_needs_large(grown, 0);
	}
	for (unsigned steps = 0; changed; steps++) {
		struct cfs_map *before = cfs_map_copy(grown);

		assert_in_range(steps, 0, 400);
		big_map_clean(grown);
		changed = big_map_step(grown);
		if (steps % 8 == 0 || before->pools[0].split != grown->pools[0].split)
			assert_in_range(round_trip(before, grown), 0, CFS_BODY_MAX / 2);
		cfs_map_put(before);
	}
	return 0;
}

static int release(void **state)
{
	(void)state;
	cfs_map_put(grown);
	return 0;
}

static struct cfs_oid object(uint32_t named, uint64_t i)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(1 + i % 7),
				 cfs_cpu_to_le64((uint64_t)named << CFS_OID_PG_SHIFT | i) };
}

static void the_hash_of_a_name_never_changes(void **state)
{
	const struct cfs_oid coded = object(cfs_pg_make(CFS_POOL_EC_4_2, 9), 77);
	const struct cfs_oid fragment = cfs_oid_stored(&coded, 5);

	(void)state;
	assert_int_equal(cfs_oid_split_hash(&coded), UINT64_C(0x96b8111c661e11db));
	assert_int_equal(cfs_oid_split_hash(&fragment), cfs_oid_split_hash(&coded));
}

static void a_split_moves_no_object(void **state)
{
	struct cfs_map *map = cluster(8, 2), *split;

	(void)state;
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_EC_4_2), 0);
	map->targets[3].state = CFS_TARGET_DRAINED;
	assert_int_equal(cfs_plan(map, false), 1);
	split = successor(map);
	split->large = true;
	for (unsigned i = 0; i < 2; i++) {
		assert_int_equal(cfs_map_split(split, CFS_POOL_REPLICATED), 0);
		assert_int_equal(cfs_map_split(split, CFS_POOL_EC_4_2), 0);
	}
	assert_int_equal(split->n_moves, 4 * map->n_moves);
	round_trip(map, split);
	for (uint32_t i = 0; i < 4000; i++) {
		const enum cfs_pool_id pool = i % 2 ? CFS_POOL_EC_4_2 : CFS_POOL_REPLICATED;
		const struct cfs_oid oid =
			object(cfs_pg_make(pool, i / 2 % map->pools[pool].n_pgs), i);
		const uint32_t pg = cfs_map_group(split, &oid);
		struct cfs_placement was, is;

		assert_true(cfs_group_has(pg, &oid) &&
			    !cfs_group_has(pg ^ 1u << CFS_PG_PART_SHIFT, &oid));
		assert_false(cfs_map_locate(split, cfs_oid_pg(&oid), &is));
		assert_true(cfs_map_locate(map, cfs_map_group(map, &oid), &was));
		assert_true(cfs_map_locate(split, pg, &is));
		assert_true(was.n_holders == is.n_holders && was.dirty == is.dirty);
		assert_memory_equal(was.holders, is.holders, is.n_holders * sizeof(is.holders[0]));
	}
	cfs_map_put(map);
	cfs_map_put(split);
}

static void a_grown_cluster_is_balanced(void **state)
{
	const struct cfs_map_pool *pool = &grown->pools[0];
	const uint32_t share = pool->n_pgs * pool->width / grown->n_targets;
	static uint32_t load[CFS_MAP_TARGETS_MAX];

	(void)state;
	assert_in_range(share, CFS_PLAN_SLOTS, 2 * CFS_PLAN_SLOTS);
	for (const uint16_t *row = pool->rows; row < pool->rows + 2ul * pool->n_pgs; row += 2) {
		load[row[0]]++;
		load[row[1]]++;
		assert_int_not_equal(grown->targets[row[0]].node % RACKS,
				     grown->targets[row[1]].node % RACKS);
	}
	for (uint32_t i = 0; i < grown->n_targets; i++)
		assert_in_range(load[i], share * 95 / 100, share * 105 / 100);
}

/* An empty drive would attract all of it, and twins would have the same source. */
static void a_rebuild_is_spread_and_its_delta_small(void **state)
{
	struct cfs_map *base = cfs_map_copy(grown), *map;
	static uint8_t receives[CFS_MAP_TARGETS_MAX], supplies[CFS_MAP_TARGETS_MAX];

	(void)state;
	big_map_add_node(base, 1, MIB, RACKS);
	map = successor(base);
	map->targets[7].up = false;
	assert_in_range(round_trip(base, map), 0, 160);
	map->targets[7].state = CFS_TARGET_OUT;
	assert_int_equal(cfs_plan(map, false), 1);
	assert_int_equal(map->n_moves, cfs_map_uses(grown, 7));
	assert_in_range(round_trip(base, map), 0, 4096);
	for (const struct cfs_move *move = map->moves; move < map->moves + map->n_moves; move++) {
		struct cfs_placement group;

		assert_true(cfs_map_locate(map, move->pg, &group));
		assert_int_equal(++receives[group.holders[move->slot].index], 1);
		assert_in_range(++supplies[group.holders[!move->slot].index], 1, 3);
	}
	cfs_map_put(map);
	cfs_map_put(base);
}

static void renumbering_and_widening_stay_deltas(void **state)
{
	struct cfs_map *base = cfs_map_copy(grown), *map;

	(void)state;
	for (uint32_t i = 0; i < DRIVES; i++)
		base->targets[i].state = CFS_TARGET_REMOVED;
	while (cfs_plan(base, false))
		big_map_clean(base);
	map = successor(base);
	for (uint32_t i = 0; i < DRIVES; i++)
		cfs_map_drop_target(map, 0);
	cfs_map_drop_node(map, 0);
	assert_in_range(round_trip(base, map), 0, 32 * map->n_targets + 96 * map->n_nodes);
	cfs_map_put(map);
	map = successor(base);
	assert_int_equal(cfs_plan_replicas(map, 3), 0);
	assert_in_range(round_trip(base, map), 0, 5 * map->pools[0].n_pgs / 2);
	cfs_map_put(map);
	cfs_map_put(base);
}

static void a_damaged_delta_is_refused(void **state)
{
	struct cfs_map *base = cluster(4, 1), *map, *back;
	struct cfs_map_bytes *bytes;
	const char *why;

	(void)state;
	map = successor(base);
	map->large = true;
	big_map_add_node(map, 1, MIB, RACKS);
	assert_int_equal(cfs_map_split(map, CFS_POOL_REPLICATED), 0);
	assert_int_equal(cfs_map_move(map, cfs_map_pg(map, 0, 300), 1, 4), 0);
	bytes = cfs_map_pack(base, map);
	assert_int_equal(cfs_map_apply(map, bytes->data, bytes->len, &back, &why), -ESTALE);
	assert_int_equal(cfs_map_decode(bytes->data, bytes->len, &back, &why), -EPROTO);
	for (uint32_t i = offsetof(struct cfs_map_head, n_nodes); i < bytes->len; i++) {
		bytes->data[i] ^= 1;
		if (!cfs_map_apply(base, bytes->data, bytes->len, &back, &why)) {
			assert_same(map, back); /* padding */
			cfs_map_put(back);
		}
		bytes->data[i] ^= 1;
		assert_int_equal(cfs_map_apply(base, bytes->data, i, &back, &why), -EPROTO);
	}
	cfs_map_bytes_put(bytes);
	cfs_map_put(map);
	cfs_map_put(base);
}

struct server {
	struct cfs_map *map;
	bool changes; /* before each reply */
	uint32_t replies, bytes;
};

static void advance(struct server *s)
{
	struct cfs_map *next = successor(s->map);

	next->targets[next->epoch % next->n_targets].incarnation++;
	assert_int_equal(cfs_map_feed_init(next, s->map), 0);
	cfs_map_put(s->map);
	s->map = next;
}

static int call(void *server, const void *request, uint32_t len, void *buf, uint32_t *ret_len)
{
	struct server *s = server;
	uint32_t status;

	if (s->changes)
		advance(s);
	status = cfs_map_serve(s->map, request, len, buf, ret_len);
	assert_in_range(*ret_len, 0, CFS_BODY_MAX);
	s->replies++;
	s->bytes += *ret_len;
	return (int)status;
}

static struct cfs_map *fetch(struct server *s, struct cfs_map *known)
{
	struct cfs_map *map;
	const char *why;

	s->replies = s->bytes = 0;
	assert_int_equal(cfs_map_fetch(known, call, s, &map, &why), 0);
	assert_same(s->map, map);
	cfs_map_put(known);
	return map;
}

static void a_receiver_gets_deltas_or_parts(void **state)
{
	struct server s = { .map = cfs_map_copy(grown), .changes = true };
	struct cfs_map *map = fetch(&s, NULL), *forked;

	(void)state;
	assert_int_equal(s.replies, 3); /* two parts, and the deltas since */
	s.changes = false;
	map = fetch(&s, map);
	assert_int_equal(s.bytes, sizeof(struct cfs_map_part));
	forked = cfs_map_copy(map);
	forked->targets[0].weight++;
	for (unsigned i = 0; i < 10; i++)
		advance(&s);
	map = fetch(&s, map);
	assert_true(s.replies == 1 && s.bytes < 2000);
	cfs_map_put(fetch(&s, forked));
	assert_true(s.bytes > CFS_BODY_MAX);
	cfs_map_put(map);
	cfs_map_put(s.map);
}

static void a_receiver_that_is_far_behind_gets_the_image(void **state)
{
	struct server s = { .map = cluster(4, 1) };
	struct cfs_map *map;

	(void)state;
	s.map->large = true;
	advance(&s);
	map = fetch(&s, NULL);
	for (unsigned i = 0; i < CFS_MAP_FEED_DELTAS; i++)
		advance(&s);
	map = fetch(&s, map);
	assert_int_equal(s.replies, 1);
	for (unsigned i = 0; i <= CFS_MAP_FEED_DELTAS; i++)
		advance(&s);
	map = fetch(&s, map);
	assert_int_equal(s.replies, 2);
	cfs_map_put(map);
	cfs_map_put(s.map);
}

static void older_receivers_are_refused(void **state)
{
	const cfs_le32 second = cfs_cpu_to_le32(CFS_MAP_VERSION);
	struct cfs_map *small = cluster(4, 1);
	struct cfs_map_fetch f;
	uint32_t len;

	(void)state;
	assert_int_equal(cfs_map_serve(grown, NULL, 0, reply, &len), CFS_E_VERSION);
	assert_int_equal(cfs_map_serve(grown, &second, sizeof(second), reply, &len), CFS_E_VERSION);
	cfs_map_fetch_begin(&f, small); /* an older server takes any longer request for version 1 */
	assert_int_equal(f.req_len, sizeof(second));
	assert_int_equal(cfs_map_serve(small, &f.req, f.req_len, reply, &len), 0);
	assert_false(cfs_map_is_large(reply, len));
	cfs_map_put(small);
}

static void the_most_targets_fit_the_map_and_a_view(void **state)
{
	const struct cfs_target extra = { .id = UINT32_MAX };
	struct cfs_map *map = cluster(CFS_SMALL_MAP_TARGETS_MAX / 64, 64);
	struct cfs_shard_view *view = cfs_shard_view_new(CFS_MAP_TARGETS_MAX), *back;
	static const struct cfs_shard_report leads = { .n_members = 1,
						       .members[0].phase = CFS_MEMBER_LEADING };

	(void)state;
	assert_int_equal(cfs_map_add_target(map, &extra), -ENOSPC);
	map->large = cfs_plan_needs_large(map, 0);
	while (map->n_targets < CFS_MAP_TARGETS_MAX)
		big_map_add_node(map, 64, MIB, RACKS);
	assert_int_equal(cfs_map_add_target(map, &extra), -ENOSPC);
	round_trip(NULL, map);
	view->targets[8000] =
		(struct cfs_target_report){ .id = 5, .total_bytes = 9, .free_bytes = 7 };
	back = cfs_shard_view_decode(reply, cfs_shard_view_encode(reply, view, &leads),
				     &view->table);
	assert_true(back->targets[8000].id == 5 && back->targets[8000].free_bytes == 7);
	assert_true(back->targets[8000].total_bytes && !back->targets[7999].total_bytes);
	cfs_shard_view_put(view);
	cfs_shard_view_put(back);
	cfs_map_put(map);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_hash_of_a_name_never_changes),
		cmocka_unit_test(a_split_moves_no_object),
		cmocka_unit_test(a_grown_cluster_is_balanced),
		cmocka_unit_test(a_rebuild_is_spread_and_its_delta_small),
		cmocka_unit_test(renumbering_and_widening_stay_deltas),
		cmocka_unit_test(a_damaged_delta_is_refused),
		cmocka_unit_test(a_receiver_gets_deltas_or_parts),
		cmocka_unit_test(a_receiver_that_is_far_behind_gets_the_image),
		cmocka_unit_test(older_receivers_are_refused),
		cmocka_unit_test(the_most_targets_fit_the_map_and_a_view),
	};

	return cmocka_run_group_tests(tests, grow, release);
}
