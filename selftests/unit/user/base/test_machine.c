// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: the tightest cgroup limit above a process counts, in both versions of the hierarchy. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/machine.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static char top[] = "/tmp/test_machine.XXXXXX";

static void put(const char *path, const char *text)
{
	FILE *file = fopen(path, "we");

	assert_non_null(file);
	fputs(text, file);
	assert_int_equal(fclose(file), 0);
}

static void expect(const char *membership, uint64_t cores, uint64_t memory_bytes)
{
	struct cfs_cgroup_limits limits;

	put("membership", membership);
	limits = cfs_cgroup_limits("membership", top);
	assert_int_equal(limits.cores, cores);
	assert_int_equal(limits.memory_bytes, memory_bytes);
}

static void test_v2(void **state)
{
	(void)state;
	assert_int_equal(mkdir("slice", 0700) | mkdir("slice/unit", 0700), 0);
	put("slice/unit/cpu.max", "max 100000\n");
	put("slice/unit/memory.max", "max\n");
	expect("0::/slice/unit\n", UINT64_MAX, UINT64_MAX);
	put("slice/cpu.max", "250000 100000\n");
	put("slice/memory.max", "4096000\n");
	put("slice/unit/memory.high", "8192000\n");
	expect("0::/slice/unit\n", 3, 4096000);
	expect("0::/\n", UINT64_MAX, UINT64_MAX);
	expect("nonsense\n:\n", UINT64_MAX, UINT64_MAX);
}

static void test_v1_in_container(void **state)
{
	(void)state;
	assert_int_equal(mkdir("cpu,cpuacct", 0700) | mkdir("memory", 0700), 0);
	put("cpu,cpuacct/cpu.cfs_quota_us", "50000\n");
	put("cpu,cpuacct/cpu.cfs_period_us", "100000\n");
	put("memory/memory.limit_in_bytes", "536870912\n");
	expect("5:memory:/pod/box\n3:cpu,cpuacct:/pod/box\n", 1, 536870912);
}

static int enter(void **state)
{
	(void)state;
	return mkdtemp(top) ? chdir(top) : -1;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *walk)
{
	(void)st, (void)type, (void)walk;
	return remove(path);
}

static int leave(void **state)
{
	(void)state;
	return nftw(top, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_v2),
					    cmocka_unit_test(test_v1_in_container) };

	cmocka_set_message_output(CM_OUTPUT_TAP);
	return cmocka_run_group_tests(tests, enter, leave);
}
