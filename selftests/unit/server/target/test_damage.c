// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_damage.c - a dead drive's endless read errors do not restart the leader's repairs for ever. */
#include "server/target/service_i.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static uint64_t stopped_ns(struct cfs_clock *clock)
{
	(void)clock;
	return 0;
}

static void test_full_list(void **state)
{
	static const struct cfs_clock_ops ops = { .real_ns = stopped_ns };
	static struct cfs_clock clock = { .ops = &ops };
	static struct cfs_reactor home = { .clock = &clock };
	static struct cfs_local_target target = { .home = &home };

	(void)state;
	for (uint64_t n = 0; n < UINT64_C(3) * CFS_CORRUPT_MAX; n++)
		cfs_damage_add(&target, &(const struct cfs_oid){ .seq = cfs_cpu_to_le64(n) });
	assert_int_equal(target.damage.generation, CFS_CORRUPT_MAX);
	assert_int_not_equal(target.damage.untracked_passes, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_full_list) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
