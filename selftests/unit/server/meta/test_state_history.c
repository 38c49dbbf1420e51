// SPDX-License-Identifier: MIT
/* lane: gate */
/* The state records the time between two leaders, from format level 2 on, and within a bound. */
#include "state_test.h"

#include "server/meta/history.h"

/* Returns a time in the gap. */
static uint64_t elect(struct state *s)
{
	s->now += 10;
	assert_int_equal(state_apply(s, CFS_LOG_NOOP, 0, CFS_SLOT_NONE, 0, NULL, 0), 0);
	return cfs_meta_time_ns(s->m) - 1;
}

static void test_gaps(void **arg)
{
	uint64_t before_ns, inside_ns;
	struct state s;

	(void)arg;
	state_log_version = CFS_LOG_VERSION_LEVEL_1;
	state_start(&s);
	inside_ns = elect(&s);
	assert_int_equal(cfs_meta_in_gap(s.m, inside_ns), 0);
	state_log_version = CFS_LOG_VERSION;
	state_session(&s, "second");
	before_ns = cfs_meta_time_ns(s.m);
	inside_ns = elect(&s);
	state_session(&s, "third");
	elect(&s);
	assert_int_equal(cfs_meta_in_gap(s.m, before_ns), 0);
	assert_int_equal(cfs_meta_in_gap(s.m, before_ns + 1), 1);
	assert_int_equal(cfs_meta_in_gap(s.m, inside_ns), 1);
	assert_int_equal(cfs_meta_in_gap(s.m, inside_ns + 1), 0);
	assert_int_equal(cfs_meta_in_gap(s.m, inside_ns + 2), 0);
	assert_int_equal(cfs_meta_in_gap(s.m, cfs_meta_time_ns(s.m) + 1), 0);
	state_stop(&s);
}

static void test_bound(void **arg)
{
	uint64_t first_ns, second_ns;
	struct state s;

	(void)arg;
	state_start(&s);
	first_ns = elect(&s);
	second_ns = elect(&s);
	for (unsigned i = 2; i < CFS_META_GAPS_MAX; i++)
		elect(&s);
	assert_int_equal(cfs_meta_in_gap(s.m, first_ns), 1);
	elect(&s);
	assert_int_equal(cfs_meta_in_gap(s.m, first_ns), 0);
	assert_int_equal(cfs_meta_in_gap(s.m, second_ns), 1);
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_gaps),
					    cmocka_unit_test(test_bound) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
