// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_mirror_repack.c - compaction in place changes no file, snapshot or difference. */
#include "selftests/unit/server/meta/mirror/mirror_test.h"
#include "server/meta/repack.h"
#include "selftests/lib/c/search_seed.h"

enum { BLOCK = 4096, BLOCKS = 64, RECORDS_MAX = 4096 };

static struct site *a, *b;
static uint64_t file, seed;

static uint32_t pick(uint32_t bound)
{
	return (uint32_t)(cfs_hash_u64(seed++) % bound);
}

static void write_blocks(uint32_t first, uint32_t count)
{
	const struct ext e = { .off = (uint64_t)first * BLOCK,
			       .len = count * BLOCK,
			       .seq = site_object(a, cfs_hash_u64(seed++)) };

	assert_int_equal(state_commit(&a->s, file, 0, 0, &e, 1), 0);
}

static int setup(UNUSED void **state)
{
	a = site_new(0);
	b = site_new(1);
	file = state_file(&a->s, a->root, "file");
	write_blocks(0, BLOCKS);
	round_run(a, b);
	return (int)state_apply(&a->s, CFS_LOG_MOVER, 0, CFS_SLOT_NONE, 0, "", 0);
}

static int teardown(UNUSED void **state)
{
	site_free(a);
	site_free(b);
	state_log_version = CFS_LOG_VERSION;
	return 0;
}

static unsigned list_records(struct cfs_extent ret[RECORDS_MAX])
{
	static struct cfs_map_cursor after[RECORDS_MAX];
	const int n = cfs_meta_map_extents(a->s.m, file, (struct cfs_map_cursor){ 0 }, ret, after,
					   RECORDS_MAX);

	assert_in_range(n, 0, RECORDS_MAX - 1);
	return (unsigned)n;
}

/* Copies the bytes of one record to a new object. */
static uint32_t relocate(const struct cfs_extent *x, uint32_t flags)
{
	const uint64_t seq = site_object(a, a->content[cfs_le64_to_cpu(x->oid.seq)] +
						    cfs_le32_to_cpu(x->obj_off));
	const struct {
		struct cfs_relocate head;
		struct cfs_relocate_piece piece;
	} body = { { .ino = cfs_cpu_to_le64(file),
		     .oid = { cfs_cpu_to_le64(cfs_meta_mover(a->s.m)), cfs_cpu_to_le64(seq) },
		     .len = x->len,
		     .n = cfs_cpu_to_le32(1 | flags) },
		   { x->file_off, x->len, x->obj_off, x->oid } };

	return state_apply(&a->s, CFS_LOG_RELOCATE, 0, CFS_SLOT_NONE, 0, &body, sizeof(body));
}

/* As the leader does it: records in order, of which the first covers those that overlap it. */
static void repack_object(struct cfs_oid oid)
{
	static struct cfs_extent x[RECORDS_MAX];

	for (unsigned i = 0; i < list_records(x); i++)
		if (x[i].obj_len && !memcmp(&x[i].oid, &oid, sizeof(oid)))
			assert_int_equal(relocate(&x[i], CFS_RELOCATE_IN_PLACE), 0);
}

static uint64_t snapshot_digest(const char *name)
{
	uint64_t top = 0;

	return state_lookup(&a->s, snapdir_of(a->root), name, &top) ? 0 : tree_digest(a, top);
}

static void repack_one(void)
{
	static struct cfs_extent x[RECORDS_MAX];
	const uint64_t before[] = { site_digest(a), snapshot_digest("0"), snapshot_digest("1") };
	const uint64_t dead = state_stat(&a->s).dead_objects;
	const struct cfs_extent chosen = x[pick(list_records(x))];

	if (!chosen.obj_len)
		return;
	repack_object(chosen.oid);
	assert_int_equal(state_stat(&a->s).dead_objects, dead + 1);
	assert_int_equal(site_digest(a), before[0]);
	assert_int_equal(snapshot_digest("0"), before[1]);
	assert_int_equal(snapshot_digest("1"), before[2]);
	state_check(&a->s);
}

static void rounds_send_only_what_was_written(UNUSED void **state)
{
	for (unsigned round = 0; round < 30; round++) {
		uint64_t written = 0;

		for (unsigned step = 0; step < 8; step++) {
			const uint32_t first = pick(BLOCKS - 8), count = 1 + pick(8);
			const char name[] = { (char)('0' + pick(2)), 0 };

			if (pick(2)) {
				write_blocks(first, count);
				written |= ((1ull << count) - 1) << first;
			} else if (pick(3)) {
				repack_one();
			} else if (state_remove(&a->s, snapdir_of(a->root), name, true)) {
				volume_snapshot(&a->s, a->root, name);
			}
		}
		assert_int_equal(round_begin(a, b), 0);
		repack_one();
		assert_int_equal(round_finish(a, b),
				 (uint64_t)__builtin_popcountll(written) * BLOCK);
		assert_int_equal(site_digest(b), site_digest(a));
		if (pick(2))
			volume_settle(&a->s);
	}
}

/* Each snapshot has an object of its own at offset 0, so each piece examines all their records. */
static void a_relocation_moves_every_piece_that_it_takes(UNUSED void **state)
{
	enum { SNAPSHOTS = 160 };
	static struct cfs_extent x[RECORDS_MAX];
	static struct {
		struct cfs_relocate head;
		struct cfs_relocate_piece pieces[SNAPSHOTS];
	} body;
	uint32_t n = 0, work = 0;

	for (unsigned i = 0; i < SNAPSHOTS; i++) {
		char name[16];

		write_blocks(0, 1);
		snprintf(name, sizeof(name), "s%u", i);
		volume_snapshot(&a->s, a->root, name);
	}
	const unsigned n_records = list_records(x);
	const uint64_t dead = state_stat(&a->s).dead_objects;

	for (const struct cfs_extent *e = x; e < x + n_records; e++)
		if (cfs_le32_to_cpu(e->len) == BLOCK &&
		    cfs_meta_repack_takes(a->s.m, file, e, &work))
			body.pieces[n++] = (struct cfs_relocate_piece){ e->file_off, e->len,
									e->obj_off, e->oid };
	assert_in_range(n, 1, SNAPSHOTS - 1);
	body.head = (struct cfs_relocate){
		.ino = cfs_cpu_to_le64(file),
		.oid = { cfs_cpu_to_le64(cfs_meta_mover(a->s.m)),
			 cfs_cpu_to_le64(site_object(a, 0)) },
		.len = cfs_cpu_to_le32(n * BLOCK),
		.n = cfs_cpu_to_le32(n | CFS_RELOCATE_IN_PLACE),
	};
	assert_int_equal(state_apply(&a->s, CFS_LOG_RELOCATE, 0, CFS_SLOT_NONE, 0, &body,
				     sizeof(body.head) + n * sizeof(body.pieces[0])),
			 0);
	assert_int_equal(state_stat(&a->s).dead_objects, dead + n);
}

static bool is_marked(uint64_t map)
{
	struct cfs_worn w;

	return cfs_meta_worn(a->s.m, CFS_WORN_MAP | map, &w, 1) == 1 &&
	       cfs_le64_to_cpu(w.ino) == (CFS_WORN_MAP | map);
}

static void a_dropped_snapshot_or_a_shared_sliver_marks_the_map(UNUSED void **state)
{
	const uint64_t whole = state_file(&a->s, a->root, "whole");
	const uint64_t sliver = state_file(&a->s, a->root, "sliver");
	uint64_t copied;

	assert_int_equal(state_copy(&a->s, file, 0, whole, 0, (uint64_t)BLOCKS * BLOCK, &copied),
			 0);
	assert_int_equal(state_copy(&a->s, file, 0, sliver, 0, (uint64_t)2 * BLOCK, &copied), 0);
	assert_true(is_marked(sliver) && !is_marked(whole));
	write_blocks(1, BLOCKS - 1);
	assert_false(is_marked(file));
	round_run(a, b);
	volume_settle(&a->s);
	assert_true(is_marked(file));
}

static void an_ordinary_relocation_leaves_a_mirrored_file_alone(UNUSED void **state)
{
	static struct cfs_extent x[RECORDS_MAX];

	assert_int_equal(list_records(x), 1);
	assert_int_equal(relocate(x, 0), 0);
	assert_int_equal(list_records(x), 1);
	assert_true(is_marked(file));
}

static int setup_level_2(void **state)
{
	state_log_version = CFS_LOG_VERSION_LEVEL_2;
	return setup(state);
}

static void level_2_has_none_of_it(UNUSED void **state)
{
	static struct cfs_extent x[RECORDS_MAX];

	list_records(x);
	assert_int_equal(relocate(x, CFS_RELOCATE_IN_PLACE), CFS_E_PROTO);
	write_blocks(1, BLOCKS - 1);
	round_run(a, b);
	volume_settle(&a->s);
	assert_false(is_marked(file));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		TEST(rounds_send_only_what_was_written),
		TEST(a_relocation_moves_every_piece_that_it_takes),
		TEST(a_dropped_snapshot_or_a_shared_sliver_marks_the_map),
		TEST(an_ordinary_relocation_leaves_a_mirrored_file_alone),
		cmocka_unit_test_setup_teardown(level_2_has_none_of_it, setup_level_2, teardown),
	};

	search_select(argc, argv, "rounds_send_only_what_was_written");
	seed = search_seed << 32;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
