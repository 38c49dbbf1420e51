// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves that the ledger's rates are steady, its lists are bounded, and bad reports are refused. */
#include "server/cluster/usage/ledger.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include <jansson.h>
#include <string.h>

#define PERIOD_MS 2500u
#define PERIOD_NS (PERIOD_MS * CFS_NSEC_PER_MSEC)

/* The user creates as many files a second as twice its ID. */
static struct cfs_usage_report report_of(uint32_t uid)
{
	struct cfs_usage_report report = { .interval_ms = cfs_cpu_to_le32(PERIOD_MS),
					   .n_rows = cfs_cpu_to_le32(1) };

	report.counts[CFS_USAGE_CREATES] = cfs_cpu_to_le64(5ull * uid);
	memcpy(report.rows[0].counts, report.counts, sizeof(report.counts));
	report.rows[0].uid = cfs_cpu_to_le32(uid);
	memset(report.rows[0].job, 0xff, sizeof(report.rows[0].job));
	return report;
}

static void take(struct cfs_ledger *ledger, struct cfs_ledger_source from)
{
	const struct cfs_usage_report report = report_of((uint32_t)from.session);

	assert_int_equal(cfs_ledger_take(ledger, &from, &report, CFS_USAGE_REPORT_BYTES(1)), 0);
}

static void expect_first_job(struct cfs_ledger *ledger, uint64_t now_ns, const char *key, int value)
{
	json_t *doc = cfs_ledger_json(ledger, now_ns);
	const json_t *jobs = json_object_get(doc, "jobs");

	assert_in_range(json_array_size(jobs), 1, CFS_LEDGER_SHOWN);
	assert_float_equal(json_number_value(json_object_get(json_array_get(jobs, 0), key)), value,
			   0.01);
	json_decref(doc);
}

static void rates_are_steady_and_end(void **state)
{
	struct cfs_ledger *ledger = cfs_ledger_new(PERIOD_NS);

	(void)state;
	for (uint64_t tenth = 0; tenth < 100; tenth++) {
		if (tenth % 10 == 3)
			take(ledger,
			     (struct cfs_ledger_source){ 50, "client", tenth * PERIOD_NS / 10 });
		if (tenth >= 20)
			expect_first_job(ledger, tenth * PERIOD_NS / 10, "creates_per_s", 100);
	}
	expect_first_job(ledger, 12 * PERIOD_NS, "creates_per_s", 0);
	expect_first_job(ledger, 12 * PERIOD_NS, "creates", 2500);
	cfs_ledger_free(ledger);
}

static void oldest_entries_make_room(void **state)
{
	struct cfs_ledger *ledger = cfs_ledger_new(PERIOD_NS);

	(void)state;
	for (uint32_t uid = CFS_LEDGER_ENTRIES_MAX + 10; uid; uid--)
		take(ledger, (struct cfs_ledger_source){ uid, "client", PERIOD_NS });
	expect_first_job(ledger, 2 * PERIOD_NS, "uid", CFS_LEDGER_ENTRIES_MAX);
	cfs_ledger_free(ledger);
}

static void wrong_lengths_are_refused(void **state)
{
	const struct cfs_usage_report reports[2] = { report_of(1) };
	const struct cfs_ledger_source from = { 1, "client", 0 };
	struct cfs_ledger *ledger = cfs_ledger_new(PERIOD_NS);

	(void)state;
	for (uint32_t len = 0; len < 2 * sizeof(reports[0]); len++)
		assert_int_equal(cfs_ledger_take(ledger, &from, reports, len),
				 len == CFS_USAGE_REPORT_BYTES(1) ? 0 : CFS_E_PROTO);
	cfs_ledger_free(ledger);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(rates_are_steady_and_end),
		cmocka_unit_test(oldest_entries_make_room),
		cmocka_unit_test(wrong_lengths_are_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
