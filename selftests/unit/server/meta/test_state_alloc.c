/* SPDX-License-Identifier: MIT */
/* lane: gate */
/* Proves block counts, reservations and data versions of the state; state_stop() runs fsck. */
#include "selftests/unit/server/meta/state_test.h"

#include <linux/falloc.h>

#define PUNCH (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE)

static uint64_t blocks(struct state *s, uint64_t ino)
{
	return cfs_le64_to_cpu(state_attr(s, ino).alloc) / CFS_ALLOC_BLOCK;
}

static void put(struct state *s, uint64_t ino, uint64_t off, uint32_t len)
{
	static uint64_t seq;

	assert_int_equal(state_commit(s, ino, 0, 0,
				      &(struct ext){ .off = off, .len = len, .seq = ++seq }, 1),
			 0);
}

static void test_blocks(void **arg)
{
	struct state s;
	uint64_t f;

	(void)arg;
	state_start(&s);
	f = state_file(&s, CFS_INO_ROOT, "f");
	put(&s, f, 10, 1);
	put(&s, f, 3000, 1);
	assert_int_equal(blocks(&s, f), 1);
	put(&s, f, 12287, 2);
	assert_int_equal(blocks(&s, f), 3);
	assert_int_equal(state_fallocate(&s, f, PUNCH, 0, 4000), 0);
	assert_int_equal(blocks(&s, f), 3);
	assert_int_equal(state_fallocate(&s, f, PUNCH, 0, 4096), 0);
	assert_int_equal(blocks(&s, f), 2);
	assert_int_equal(state_truncate(&s, f, 9000), 0);
	assert_int_equal(blocks(&s, f), 1);
	state_stop(&s);
}

static void test_reservations(void **arg)
{
	struct state s;
	uint64_t f;

	(void)arg;
	state_start(&s);
	state_log_version = CFS_LOG_VERSION_SPACE - 1;
	f = state_file(&s, CFS_INO_ROOT, "f");
	assert_int_equal(state_fallocate(&s, f, 0, 0, 100000), 0);
	state_log_version = CFS_LOG_VERSION;
	assert_int_equal(cfs_meta_reserved(s.m), 0); /* an earlier release reserved nothing */
	assert_int_equal(state_fallocate(&s, f, 0, 10000, 50000), 0);
	assert_int_equal(cfs_meta_reserved(s.m), 50000);
	put(&s, f, 9000, 2000);
	assert_int_equal(state_fallocate(&s, f, PUNCH, 20000, 9000), 0);
	cfs_meta_close(s.m);
	s.m = state_open_at(s.dir, 1 << 20);
	assert_int_equal(cfs_meta_reserved(s.m), 40000);
	state_check(&s);
	assert_int_equal(state_remove(&s, CFS_INO_ROOT, "f", false), 0);
	assert_int_equal(cfs_meta_reserved(s.m), 0);
	state_stop(&s);
}

static void test_data_version(void **arg)
{
	struct state s;
	uint64_t f;

	(void)arg;
	state_start(&s);
	f = state_file(&s, CFS_INO_ROOT, "f");
	put(&s, f, 0, 10);
	assert_int_equal(state_chmod(&s, f, 0600), 0);
	assert_int_equal(state_link(&s, f, CFS_INO_ROOT, "g"), 0);
	assert_int_equal(cfs_data_version(cfs_le64_to_cpu(state_attr(&s, f).change)), 1);
	assert_int_equal(state_truncate(&s, f, 5), 0);
	assert_int_equal(state_fallocate(&s, f, PUNCH, 0, 1), 0);
	assert_int_equal(cfs_data_version(cfs_le64_to_cpu(state_attr(&s, f).change)), 3);
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_blocks),
		cmocka_unit_test(test_reservations),
		cmocka_unit_test(test_data_version),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
