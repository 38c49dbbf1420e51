/* SPDX-License-Identifier: MIT */
/* test_assert.h - assertions that only the simulators and the sanitized builds evaluate. */
#ifndef CFS_BASE_TEST_ASSERT_H
#define CFS_BASE_TEST_ASSERT_H

#include "base/base.h"

extern bool cfs_test_asserts;

/*
 * For a rule that is expensive to check, and for code that applies log entries, where a wrong
 * assertion would stop every member at each replay. @expr must have no effect.
 */
#define CFS_TEST_ASSERT(expr) (cfs_unlikely(cfs_test_asserts) ? CFS_ASSERT(expr) : (void)0)

#endif
