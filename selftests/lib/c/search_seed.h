/* SPDX-License-Identifier: MIT */
/*
 * search_seed.h - makes a unit test's random model a part of the metadata search.
 *
 * With the arguments `--seed N`, the program runs only that test, once, under shrunk limits and with
 * all assertions. Include it after cmocka.h.
 */
#ifndef CFS_SELFTESTS_LIB_SEARCH_SEED_H
#define CFS_SELFTESTS_LIB_SEARCH_SEED_H

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/test_assert.h"
#include "selftests/lib/sim/small_limits.h"

static uint64_t search_seed; /* 0 without those arguments */

/* Precedes cmocka_run_group_tests(). */
static inline void search_select(int argc, char **argv, const char *test)
{
	if (argc != 3 || strcmp(argv[1], "--seed") != 0)
		return;
	search_seed = strtoull(argv[2], nullptr, 10);
	cmocka_set_test_filter(test);
	cfs_test_asserts = true;
	cfs_limits_shrink(search_seed);
	cfs_limits_print();
}

/* The search's seed, or else the test's own. */
#define for_each_seed(seed, first, count)                                                      \
	for (uint64_t seed = search_seed ?: (first), left_ = search_seed ? 1 : (count); left_; \
	     (seed)++, left_--)

#endif
