// SPDX-License-Identifier: MIT
/* lane: gate */
/* When failed reads become errors, and which recovery point stands for several shards. */
#include "s3/status.h"
#include "server/s3/read/read_failures.h"
#include "server/s3/tier.h"

#include <jansson.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define AT(seconds) ((100 + (seconds)) * CFS_NSEC_PER_SEC)

static void one_slow_failure_is_final(void **unused)
{
	struct cfs_read_failures f = { 0 };
	char why[CFS_BUCKET_WHY_MAX];

	(void)unused;
	assert_true(cfs_read_failures_add(&f, 1, "slow", AT(0), AT(42)));
	assert_true(cfs_read_failures_refuse(&f, 1, AT(43)));
	assert_false(cfs_read_failures_refuse(&f, 2, AT(43)));
	assert_false(cfs_read_failures_refuse(&f, 1, AT(52)));
	assert_true(cfs_read_failures_cause(&f, AT(43), why));
	assert_string_equal(why, "slow");
	assert_false(cfs_read_failures_cause(&f, AT(102), why));
	assert_false(cfs_read_failures_add(&f, 1, "later", AT(200), AT(205)));
}

static void other_blobs_do_not_prolong_the_wait(void **unused)
{
	struct cfs_read_failures f = { 0 };
	char why[CFS_BUCKET_WHY_MAX];

	(void)unused;
	for (uint64_t s = 0; s < 30; s += 5) {
		assert_int_equal(cfs_read_failures_add(&f, 1, "", AT(s), AT(s + 5)), s == 25);
		cfs_read_failures_clear(&f, 2);
	}
	assert_false(cfs_read_failures_refuse(&f, 1, AT(30)));
	cfs_read_failures_clear(&f, 1);
	assert_false(cfs_read_failures_cause(&f, AT(30), why));
}

static json_t *shard(int time, bool current, json_t *complete)
{
	return json_pack("{s:s, s:{s:i, s:b, s:o}}", "state", "active", "recovery_point", "time",
			 time, "current", current, "complete", complete);
}

static void expect_merged(json_t *all, json_t *part, json_t *expected)
{
	cfs_tier_json_merge(all, part);
	assert_true(json_equal(all, expected));
	json_decref(all);
	json_decref(part);
	json_decref(expected);
}

static void shards_merge_their_points(void **unused)
{
	json_t *yes = json_true(), *unknown = json_null();

	(void)unused;
	expect_merged(shard(1, true, yes), shard(2, true, yes), shard(2, true, yes));
	expect_merged(shard(1, true, yes), shard(2, false, yes), shard(2, false, yes));
	expect_merged(shard(2, false, yes), shard(1, false, yes), shard(1, false, yes));
	expect_merged(shard(2, true, yes), shard(1, true, unknown), shard(2, true, unknown));
	expect_merged(shard(1, true, yes), NULL, shard(1, false, unknown));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(one_slow_failure_is_final),
		cmocka_unit_test(other_blobs_do_not_prolong_the_wait),
		cmocka_unit_test(shards_merge_their_points),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
