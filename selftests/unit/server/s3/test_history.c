// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_history.c - the memory of the read history follows its keys, and not the time. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/base.h"
#include "base/clock.h"
#include "server/s3/read/history.h"

#include <malloc.h>

#define HOUR_NS (3600 * CFS_NSEC_PER_SEC)
#define QUIET_HOURS 11u
#define KEYS 1000000u

static uint64_t key_of(uint64_t number)
{
	return (number + 1) * 0x9e3779b97f4a7c15ULL;
}

static void quiet_hours_take_little_and_a_burst_fits(void **state)
{
	struct cfs_history history = { 0 };
	size_t bytes = 0;

	(void)state;
	for (unsigned hour = 0; hour < QUIET_HOURS; hour++)
		cfs_history_add(&history, key_of(hour), hour * HOUR_NS);
	for (unsigned i = 0; i < CFS_HISTORY_TABLES; i++)
		bytes += malloc_usable_size(history.tables[i]);
	assert_in_range(bytes, 1, 7 << 20);

	for (unsigned i = QUIET_HOURS; i < KEYS; i++)
		cfs_history_add(&history, key_of(i), QUIET_HOURS * HOUR_NS);
	for (unsigned i = 0; i < KEYS; i++)
		assert_true(cfs_history_has(&history, key_of(i), QUIET_HOURS * HOUR_NS));
	assert_false(cfs_history_has(&history, key_of(KEYS), QUIET_HOURS * HOUR_NS));
	cfs_history_destroy(&history);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(quiet_hours_take_little_and_a_burst_fits),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
