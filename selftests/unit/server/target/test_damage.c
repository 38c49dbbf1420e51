// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_damage.c - a target lists many corrupt replicas, reads them again, and withdraws them. */
#include "server/target/service_i.h"

#include "base/rng.h"

#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <string.h>

#include <cmocka.h>

#define MANY (UINT64_C(3) * CFS_CORRUPT_FEW_FULL)

static uint64_t now_s;
static struct cfs_local_target target;

static uint64_t now_ns(struct cfs_clock *clock)
{
	(void)clock;
	return now_s * CFS_NSEC_PER_SEC;
}

/* Valid until the next call. */
static const struct cfs_oid *oid(uint64_t number)
{
	static struct cfs_oid result;

	result.seq = cfs_cpu_to_le64(number);
	return &result;
}

static void begin(uint64_t corrupt)
{
	static const struct cfs_clock_ops ops = { .real_ns = now_ns, .boot_ns = now_ns };
	static struct cfs_clock clock = { .ops = &ops };
	static struct cfs_reactor home = { .clock = &clock };

	cfs_damage_free(&target.damage);
	memset(&target, 0, sizeof(target));
	target.home = &home;
	target.path = "disk";
	now_s = 0;
	for (uint64_t n = 0; n < corrupt; n++)
		cfs_damage_add(&target, oid(n));
}

/* A dead drive's endless read errors must not restart the leader's repairs for ever. */
static void test_long_list(void **state)
{
	(void)state;
	begin(MANY);
	assert_int_equal(target.damage.generation, CFS_CORRUPT_FEW);
	assert_true(target.damage.untold);
	for (uint64_t n = 0; n <= MANY; n++)
		assert_int_equal(cfs_damage_has(&target.damage, oid(n)), n < MANY);
}

static void test_full_list(void **state)
{
	(void)state;
	begin(CFS_CORRUPT_MAX + 1);
	assert_int_equal(target.damage.corrupt.count, CFS_CORRUPT_MAX);
	assert_int_not_equal(target.damage.untracked_passes, 0);
}

static unsigned count_rereads(uint64_t until_s)
{
	struct cfs_oid due;
	unsigned count = 0;

	for (; now_s < until_s; now_s++)
		while (cfs_damage_next_due(&target, &due))
			count++;
	return count;
}

static void test_rereads(void **state)
{
	(void)state;
	begin(1);
	assert_in_range(count_rereads(10), 5, 9);
	count_rereads(3600);
	assert_int_equal(count_rereads(7200), 12);
	cfs_damage_note_read(&target.damage, oid(0));
	assert_int_equal(count_rereads(7201), 1);

	cfs_damage_withdraw(&target, oid(0));
	assert_false(cfs_damage_has(&target.damage, oid(0)));
	assert_true(target.damage.untold);
	assert_int_equal(cfs_damage_groups(&target.damage), 1);
	assert_int_equal(count_rereads(9000), 0);
}

static unsigned count_reminders(uint64_t until_s, bool reads_fail)
{
	unsigned count = 0;

	for (; now_s < until_s; now_s++) {
		cfs_damage_touch(&target);
		if (reads_fail)
			cfs_damage_note_failure(&target, oid(0));
		cfs_damage_remind(&target);
		count += target.damage.untold;
	}
	return count;
}

/* The object may have been committed since the leader last looked. */
static void test_failed_reads_are_reported_again(void **state)
{
	(void)state;
	begin(1);
	assert_int_equal(count_reminders(100, false), 0);
	assert_int_equal(count_reminders(101, true), 1);
	assert_int_equal(count_reminders(400, true), 1);
	assert_int_equal(count_reminders(3400, true), 10);
	begin(MANY);
	assert_int_equal(count_reminders(400, true), 0);
}

/* A new leader learns only from the report that the deleted replica has not been written again. */
static void test_failed_replacement(void **state)
{
	(void)state;
	begin(0);
	target.damage.replacing = 2;
	cfs_damage_replaced(&target, oid(0), 0);
	assert_int_equal(cfs_damage_groups(&target.damage), 0);
	cfs_damage_replaced(&target, oid(0), -ENOSPC);
	assert_int_equal(cfs_damage_groups(&target.damage), 1);
	assert_true(target.damage.untold);
}

static void test_set_matches_model(void **state)
{
	struct cfs_oid_set set = { .count = 0 };
	bool members[120] = { false };
	struct cfs_rng rng;

	(void)state;
	cfs_rng_seed(&rng, 1);
	for (unsigned i = 0; i < 20000; i++) {
		const uint64_t n = cfs_rng_below(&rng, CFS_ARRAY_SIZE(members));
		const bool adds = cfs_rng_below(&rng, 2);

		assert_int_equal(cfs_oid_set_has(&set, oid(n)), members[n]);
		if (adds)
			assert_true(cfs_oid_set_add(&set, oid(n)));
		else
			assert_int_equal(cfs_oid_set_remove(&set, oid(n)), members[n]);
		members[n] = adds;
	}
	cfs_oid_set_clear(&set);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_long_list),
		cmocka_unit_test(test_full_list),
		cmocka_unit_test(test_rereads),
		cmocka_unit_test(test_failed_replacement),
		cmocka_unit_test(test_set_matches_model),
		cmocka_unit_test(test_failed_reads_are_reported_again),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
