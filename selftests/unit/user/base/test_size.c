/* SPDX-License-Identifier: MIT */
/* lane: gate */
/* Proves: every size form converts exactly, and malformed or oversized input changes nothing. */
#include <errno.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/base.h"
#include "base/size.h"

#define UNTOUCHED 4711

static void expect(const char *text, int want_rc, uint64_t want_bytes)
{
	uint64_t bytes = UNTOUCHED;
	int rc = cfs_size_parse(text, &bytes);

	if (rc != want_rc || bytes != want_bytes)
		fail_msg("'%s' returns %d and %llu bytes", text, rc, (unsigned long long)bytes);
}

static void test_forms(void **state)
{
	static const char *const forms[] = { "16777216", "16777216B", "16384k", "16M",	   "16m",
					     "16MB",	 "16mb",      "16Mi",	"16MiB",   "16MIB",
					     "16 MiB",	 " +016M ",   "16.0M",	".015625G" };

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(forms); i++)
		expect(forms[i], 0, 16 * CFS_MIB);
	expect("0", 0, 0);
	expect("1.5T", 0, 1536 * CFS_GIB);
	expect("2p", 0, 1ull << 51);
	expect("0.1K", 0, 102);
}

static void test_limits(void **state)
{
	(void)state;
	expect("18446744073709551615", 0, UINT64_MAX);
	expect("15.99999999999999999999999999E", 0, UINT64_MAX);
	expect("18446744073709551616", -ERANGE, UNTOUCHED);
	expect("99999999999999999999999", -ERANGE, UNTOUCHED);
	expect("16777216T", -ERANGE, UNTOUCHED);
	expect("16E", -ERANGE, UNTOUCHED);
}

static void test_malformed(void **state)
{
	static const char *const forms[] = { "",     " ",   "M",     "-1",   " -1M",   "1.5",
					     "1.5B", "1.M", ".",     "1,5G", "1e3",    "0x10",
					     "1iB",  "1MM", "1MiBs", "1 2",  "1.2.3G", "1X" };

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(forms); i++)
		expect(forms[i], -EINVAL, UNTOUCHED);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_forms),
		cmocka_unit_test(test_limits),
		cmocka_unit_test(test_malformed),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
