// SPDX-License-Identifier: MIT
/* lane: gate */
/* The numbers that a mount reports, for every shard and snapshot slot. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <claudefs/st_ino.h>

static void check(uint64_t live, uint32_t slot)
{
	const uint64_t ino = cfs_ino_in_slot(live, slot);
	const uint64_t reported = cfs_st_ino(CFS_NUMBERING_COMPACT, ino);

	assert_int_equal(cfs_st_ino(CFS_NUMBERING_OWN, ino), ino);
	assert_int_equal(cfs_st_ino(CFS_NUMBERING_COMPACT, reported), ino); /* so none is shared */
	assert_int_equal(cfs_st_ino(CFS_NUMBERING_SNAPSHOT, ino),
			 cfs_st_ino(CFS_NUMBERING_COMPACT, live));
	assert_true(slot || reported < 1ull << 53);
	assert_true(reported == ino || cfs_shard_of(ino) > (slot < CFS_SLOT_FIRST));
}

static void test_all(void **state)
{
	(void)state;
	for (uint64_t shard = 0; shard < CFS_SHARDS_MAX; shard++) {
		for (uint32_t slot = 0; slot < CFS_SLOT_FIRST + CFS_SNAPSHOTS_MAX; slot++) {
			check(shard << CFS_INO_SHARD_SHIFT | 1, slot);
			check(shard << CFS_INO_SHARD_SHIFT | ((1ull << CFS_INO_VIEW_SHIFT) - 1),
			      slot);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_all) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
