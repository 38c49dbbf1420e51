// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: 10,000 sessions return at a steady rate within their lease, and a few return at once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/rng.h"
#include "client/core/crowd.h"

#define LEASE_MS 10000u
#define SESSIONS 10000u
#define SLOT_MS 100u

static void test_many(void **state)
{
	const uint32_t spread_ms = cfs_crowd_spread_ms(SESSIONS, LEASE_MS);
	unsigned arrivals[LEASE_MS / SLOT_MS] = { 0 };
	struct cfs_rng rng;

	(void)state;
	cfs_rng_seed(&rng, 1);
	for (unsigned i = 0; i < SESSIONS; i++) {
		const uint32_t ms = cfs_crowd_pause_ms(spread_ms, 0, (uint32_t)cfs_rng_next(&rng));

		assert_in_range(ms, CFS_CROWD_ELECTION_MS, LEASE_MS * 6 / 10);
		assert_in_range(++arrivals[ms / SLOT_MS], 1, 320);
	}
	assert_int_equal(cfs_crowd_pause_ms(spread_ms, 1, 1001), 0);
	assert_int_equal(cfs_crowd_pause_ms(spread_ms, 100, 2000), 2000);
	assert_int_equal(cfs_crowd_pause_ms(spread_ms, 100, 2001), 0);
	assert_int_equal(cfs_crowd_spread_ms(65536, LEASE_MS), spread_ms);
	assert_int_equal(SESSIONS * 1000 / cfs_crowd_ping_ms(SESSIONS), 4000);
}

static void test_few(void **state)
{
	const uint32_t spread_ms = cfs_crowd_spread_ms(20, LEASE_MS);

	(void)state;
	for (uint32_t random = 0; random < 100; random++) {
		assert_in_range(cfs_crowd_pause_ms(spread_ms, 0, random), 0, 12);
		assert_in_range(cfs_crowd_retry_ms(spread_ms, random), 0, 4);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_many),
					    cmocka_unit_test(test_few) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
