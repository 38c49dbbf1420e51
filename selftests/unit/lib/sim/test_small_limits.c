// SPDX-License-Identifier: MIT
/* lane: gate */
/* Seeds shrink limits within their ranges, repeatably and independently. SIM_LIMITS overrides them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "base/limit.h"
#include "selftests/lib/sim/small_limits.h"

CFS_LIMIT(ENTRIES, 1000u, 2);
CFS_LIMIT(BYTES, 1ull << 40, 4096);

static void test_seeds(void **)
{
	unsigned n_least = 0, n_between = 0, n_full = 0, n_one_of_two = 0;

	for (uint64_t seed = 1; seed <= 1000; seed++) {
		cfs_limits_shrink(seed);
		const uint64_t entries = ENTRIES, bytes = BYTES;

		assert_in_range(entries, 2, 1000);
		assert_in_range(bytes, 4096, 1ull << 40);
		n_least += entries == 2;
		n_between += entries > 2 && entries < ENTRIES_FULL;
		n_full += entries == ENTRIES_FULL;
		n_one_of_two += entries == ENTRIES_FULL && bytes < BYTES_FULL;
		cfs_limits_shrink(seed + 1);
		cfs_limits_shrink(seed);
		assert_int_equal(ENTRIES, entries);
		assert_int_equal(BYTES, bytes);
	}
	assert_true(n_least > 100 && n_between > 100 && n_full > 100 && n_one_of_two > 50);
	cfs_limits_restore();
	assert_int_equal(ENTRIES, 1000);
	assert_int_equal(BYTES, 1ull << 40);
}

static void test_list(void **)
{
	assert_int_equal(setenv("SIM_LIMITS", "test_small_limits.c:ENTRIES=7", 1), 0);
	for (uint64_t seed = 1; seed <= 20; seed++) {
		cfs_limits_shrink(seed);
		assert_int_equal(ENTRIES, 7);
		assert_int_equal(BYTES, BYTES_FULL);
	}
	assert_int_equal(unsetenv("SIM_LIMITS"), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_seeds),
		cmocka_unit_test(test_list),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
