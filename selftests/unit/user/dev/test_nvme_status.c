// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_nvme_status.c - the meaning of NVMe status codes, with libnvme's constants as reference. */
#include "dev/nvme_i.h"

#include <errno.h>
#include <nvme/types.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static void expect(int32_t status, int err, const char *text)
{
	const struct cfs_nvme_limits limits = { 0 };
	char buf[128];

	assert_string_equal(cfs_nvme_status_text(status, buf, sizeof(buf)), text);
	assert_int_equal(cfs_nvme_judge(status | CFS_NVME_DNR, true, &limits).err, -err);
}

static void only_a_running_sanitize_is_temporary(void **state)
{
	(void)state;
	expect(NVME_SC_SANITIZE_FAILED, EIO, "sanitize failed (status 0x1c)");
	expect(NVME_SC_SANITIZE_IN_PROGRESS, EBUSY, "sanitize in progress (status 0x1d)");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_a_running_sanitize_is_temporary),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
