/* SPDX-License-Identifier: MIT */
/* lane: gate */
/* Proves that free space which cannot hold all replicas on different servers is not counted. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "server/cluster/nodes/capacity.h"

static void test_capacity(void **state)
{
	static const uint16_t single[] = { 1, 2, 4 }, pairs[] = { 5, 6, 3 }, all[] = { 7 };

	(void)state;
	assert_int_equal(cfs_capacity((uint64_t[]){ 10, 20, 900 }, single, 3), 930);
	assert_int_equal(cfs_capacity((uint64_t[]){ 100, 100, 100 }, pairs, 3), 150);
	assert_int_equal(cfs_capacity((uint64_t[]){ 10, 20, 900 }, pairs, 2), 30);
	assert_int_equal(cfs_capacity((uint64_t[]){ 10, 20, 900 }, pairs, 3), 25);
	assert_int_equal(cfs_capacity((uint64_t[]){ 20, 900, 10 }, all, 1), 10);
	assert_int_equal(cfs_capacity((uint64_t[]){ 0, 900, 0 }, pairs, 3), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_capacity) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
