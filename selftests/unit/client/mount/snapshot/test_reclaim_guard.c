// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves that only kernels that are known to have the fix of the reclaim deadlock go unguarded. */
#include "client/mount/snapshot/reclaim_guard.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"

static void fixed_releases(void **state)
{
	static const char *const releases[] = { "6.6.120", "6.12.64+deb13-amd64", "6.18.3",
						"6.19.0-9-generic", "7.0" };

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(releases); i++)
		assert_true(cfs_reclaim_deadlock_is_fixed(releases[i]));
}

static void other_releases(void **state)
{
	static const char *const releases[] = { "5.14.0-570.el9.x86_64",
						"6.1.0-50-amd64",
						"6.6.119",
						"6.8.0-130-generic",
						"6.12.63",
						"6.17.13",
						"6.18.2",
						"6.18-rc7",
						"6",
						"" };

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(releases); i++)
		assert_false(cfs_reclaim_deadlock_is_fixed(releases[i]));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(fixed_releases),
		cmocka_unit_test(other_releases),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
