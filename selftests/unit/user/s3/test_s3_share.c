// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: requests share the connections and a throttled rate, and none is starved of either. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "base/base.h"
#include "s3/pace.h"
#include "s3/queue.h"

#define MS CFS_NSEC_PER_MSEC
#define LATENCY_MS 50u

static struct cfs_s3_queue queue;
static struct cfs_list backlog[CFS_S3_LINES];

/* From now on it always has a request waiting. */
static struct cfs_s3_line *flood(enum cfs_bucket_purpose purpose, bool urgent)
{
	struct cfs_s3_line *line = cfs_s3_queue_line(&queue, purpose, urgent);

	cfs_list_add_tail(&line->waiting, &backlog[line - queue.lines]);
	return line;
}

static void start_all(void)
{
	struct cfs_s3_line *line;

	while ((line = cfs_s3_queue_next(&queue)))
		cfs_s3_queue_started(&queue, line);
}

static void test_stalled_purposes_leave_connections(void **state)
{
	static const enum cfs_bucket_purpose others[] = { CFS_BUCKET_FOR_REPACK,
							  CFS_BUCKET_FOR_POINT,
							  CFS_BUCKET_FOR_AUDIT,
							  CFS_BUCKET_FOR_DELETION };
	struct cfs_s3_line *line;

	(void)state;
	for (unsigned reads_first = 0; reads_first < 2; reads_first++) {
		cfs_s3_queue_init(&queue, 32);
		line = flood(reads_first ? CFS_BUCKET_FOR_READ : CFS_BUCKET_FOR_UPLOAD,
			     reads_first);
		start_all();
		assert_int_equal(line->running, reads_first ? 28 : 20);
		for (size_t i = 0; i < CFS_ARRAY_SIZE(others); i++) {
			line = flood(others[i], false);
			start_all();
			assert_int_equal(line->running, 1);
		}
	}
	cfs_s3_queue_init(&queue, 32);
	for (enum cfs_bucket_purpose purpose = 0; purpose < CFS_BUCKET_PURPOSES; purpose++) {
		flood(purpose, false);
		start_all();
	}
	line = flood(CFS_BUCKET_FOR_READ, true);
	start_all();
	assert_int_equal(line->running, 8);
}

static void test_turns(void **state)
{
	struct cfs_s3_line *reads, *uploads;
	unsigned n_reads = 0, n_uploads = 0;

	(void)state;
	cfs_s3_queue_init(&queue, 32);
	reads = flood(CFS_BUCKET_FOR_READ, true);
	uploads = flood(CFS_BUCKET_FOR_UPLOAD, false);
	flood(CFS_BUCKET_FOR_AUDIT, false);
	for (unsigned i = 0; i < 1000; i++) {
		struct cfs_s3_line *line = cfs_s3_queue_next(&queue);

		n_reads += line == reads;
		n_uploads += line == uploads;
		cfs_s3_queue_started(&queue, line);
		cfs_s3_queue_stopped(&queue, line);
	}
	assert_in_range(n_reads, 780, 820);
	assert_in_range(n_uploads, 90, 110);
}

/* A client with 32 connections that always has work, and a store that admits a rate. */
static struct model {
	struct cfs_s3_pace pace;
	uint64_t now_ms;
	double tokens;
	unsigned running, accepted, throttled;
	struct {
		unsigned accepted, throttled;
	} replies[LATENCY_MS];
} m;

static void run(unsigned seconds, double store_rate)
{
	m.accepted = m.throttled = 0;
	for (unsigned left = seconds * 1000; left; left--) {
		const uint64_t now_ns = (10000 + m.now_ms) * MS;
		__auto_type due = &m.replies[m.now_ms++ % LATENCY_MS];

		m.running -= due->accepted + due->throttled;
		for (; due->accepted; due->accepted--, m.accepted++)
			cfs_s3_pace_accepted(&m.pace, now_ns);
		for (; due->throttled; due->throttled--, m.throttled++)
			cfs_s3_pace_throttled(&m.pace, now_ns - LATENCY_MS * MS, now_ns);
		m.tokens = cfs_min(m.tokens + store_rate / 1000, store_rate);
		for (; m.running < 32 && cfs_s3_pace_next_ns(&m.pace, now_ns) <= now_ns;
		     m.running++) {
			const bool admitted = m.tokens >= 1;

			cfs_s3_pace_started(&m.pace, now_ns);
			m.tokens -= admitted;
			++*(admitted ? &due->accepted : &due->throttled);
		}
	}
}

static void test_rate_follows_the_store(void **state)
{
	static const unsigned rates[] = { 300, 25, 5, 100 };

	(void)state;
	m = (struct model){ .now_ms = 0 };
	for (size_t i = 0; i < CFS_ARRAY_SIZE(rates); i++) {
		run(10, rates[i]);
		run(60, rates[i]);
		assert_in_range(m.accepted, 54 * rates[i], 61 * rates[i]);
		assert_in_range(m.throttled, 1, m.accepted / (rates[i] < 20 ? 2 : 8));
	}
	run(10, 10000);
	run(1, 10000);
	assert_in_range(m.accepted, 600, 700);
}

static void test_outage_is_not_paced(void **state)
{
	(void)state;
	m = (struct model){ .now_ms = 0 };
	run(10, 25);
	run(5, 0);
	run(1, 0);
	assert_in_range(m.throttled, 600, 700);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_stalled_purposes_leave_connections),
		cmocka_unit_test(test_turns),
		cmocka_unit_test(test_rate_follows_the_store),
		cmocka_unit_test(test_outage_is_not_paced),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
