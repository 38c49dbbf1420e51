// SPDX-License-Identifier: MIT
/* test_assert.c - see test_assert.h. */
#include "base/test_assert.h"

#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
bool cfs_test_asserts = true;
#else
bool cfs_test_asserts;
#endif
