// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves that jobs are named from cgroups, and that bounded accounts and reports lose no count. */
#include "client/core/usage/accounts.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "base/base.h"
#include "client/core/usage/job_name.h"

#include <stdio.h>
#include <string.h>

static void names(void **state)
{
	static const char *const cases[][2] = {
		{ "", "" },
		{ "0::/\n", "" },
		{ "0::/batch/one\n", "/batch/one" },
		{ "0::/system.slice/slurmstepd.scope/job_17/step_0/user/task_0\n", "slurm:17" },
		{ "0::/system.slice/slurmstepd.scope/system\n", "slurmstepd.scope" },
		{ "0::/system.slice/slurmstepd.scope/s5K1KKYAYG5D00/step_0\n",
		  "slurm:s5K1KKYAYG5D00" },
		{ "0::/system.slice/node1_slurmstepd.scope/job_3/step_batch\n", "slurm:3" },
		{ "3:memory:/slurm_node1/uid_5/job_4/step_0/task_0\n", "slurm:4" },
		{ "13:devices:/user.slice\n12:cpuset:/\n0::/user.slice/session-1.scope\n",
		  "session-1.scope" },
		{ "4:freezer:/slurm/uid_5/job_9/step_0\n1:name=systemd:/slurmd.service\n",
		  "slurm:9" },
		{ "0::/../kubepods-burstable-pod0b5f7a6e_3c1d_4e8a_9f20_5d6c7b8a9e01.slice/a.scope",
		  "pod:0b5f7a6e-3c1d-4e8a-9f20-5d6c7b8a9e01" },
		{ "0::/user.slice/user@5.service/app.slice/train.service/worker\n",
		  "train.service" },
	};
	char text[512], job[CFS_USAGE_JOB_BYTES];

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(cases); i++) {
		snprintf(text, sizeof(text), "%s", cases[i][0]);
		cfs_job_name_parse(text, job);
		assert_string_equal(job, cases[i][1]);
	}
	snprintf(text, sizeof(text), "0::/%0400d", 7);
	cfs_job_name_parse(text, job);
	assert_string_equal(job + sizeof(job) - 3, "07");
}

static struct cfs_payer create_as(struct cfs_accounts *all, uint32_t uid)
{
	const struct cfs_payer payer =
		cfs_accounts_identify(all, (struct cfs_usage_caller){ .uid = uid });

	cfs_payer_charge(payer, CFS_USAGE_CREATES, uid);
	return payer;
}

static void long_names_keep_whole_characters(void **state)
{
	char text[256] = "0::/", job[CFS_USAGE_JOB_BYTES];
	char *name = text + strlen(text), *end = name;
	struct cfs_usage_report report;
	struct cfs_accounts *all;

	(void)state;
	for (unsigned i = 0; i < CFS_USAGE_JOB_BYTES; i++)
		end = stpcpy(end, "\xc3\xa9");
	all = cfs_accounts_new(name);
	create_as(all, 1);
	assert_true(cfs_accounts_report(all, &report));
	cfs_job_name_parse(text, job);
	assert_int_equal(strlen(job), CFS_USAGE_JOB_BYTES - 2);
	assert_string_equal(report.rows[0].job, job);
	cfs_accounts_free(all);
}

static void more_users_than_accounts(void **state)
{
	const uint32_t users = 2 * CFS_ACCOUNTS_MAX, created = users * (users + 1) / 2;
	struct cfs_accounts *all = cfs_accounts_new("label");
	const struct cfs_payer first = create_as(all, 1);
	struct cfs_usage_report report;
	uint64_t total = 0, in_rows = 0;

	(void)state;
	for (uint32_t uid = 2; uid <= users; uid++)
		create_as(all, uid);
	while (cfs_accounts_report(all, &report)) {
		total += cfs_le64_to_cpu(report.counts[CFS_USAGE_CREATES]);
		assert_int_equal(total, created);
		assert_string_equal(report.rows[1].job, "label");
		if (!in_rows)
			assert_int_equal(cfs_le32_to_cpu(report.rows[1].uid), CFS_ACCOUNTS_MAX - 1);
		for (uint32_t i = 0; i < cfs_le32_to_cpu(report.n_rows); i++)
			in_rows += cfs_le64_to_cpu(report.rows[i].counts[CFS_USAGE_CREATES]);
	}
	assert_int_equal(in_rows, created);

	/* A file that stays open is not charged to the next owner of its account. */
	for (uint32_t uid = users + 1; uid < users + CFS_ACCOUNTS_MAX; uid++)
		create_as(all, uid);
	cfs_payer_charge(first, CFS_USAGE_READ_BYTES, 1024 * CFS_MIB);
	assert_true(cfs_accounts_report(all, &report));
	assert_int_equal(cfs_le32_to_cpu(report.rows[0].uid), CFS_USAGE_NO_USER);
	cfs_accounts_free(all);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names),
		cmocka_unit_test(long_names_keep_whole_characters),
		cmocka_unit_test(more_users_than_accounts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
