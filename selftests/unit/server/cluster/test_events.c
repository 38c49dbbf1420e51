// SPDX-License-Identifier: MIT
/* lane: gate */
/* An event has the bytes of selftests/golden/event-v1.hex, and a finding outlasts its measurements. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/escape.h"
#include "server/cluster/event_log.h"
#include "server/cluster/events/finding.h"

static uint64_t fixed_time(struct cfs_clock *clock)
{
	(void)clock;
	return 1800000000 * CFS_NSEC_PER_SEC;
}

static const struct cfs_clock_ops clock_ops = { .real_ns = fixed_time };
static struct cfs_clock fixed_clock = { .ops = &clock_ops };
static const struct cfs_host host = { .p.clock = &fixed_clock,
				      .advertise = (char[]){ "10.0.0.1:9510" },
				      .cluster = { 1, 2, 3 } };
static struct cfs_event page[CFS_EVENTS_PAGE_MAX];

static void read_golden(struct cfs_event *ret_event)
{
	char path[512], line[64];
	uint8_t *byte = (uint8_t *)ret_event;
	FILE *file;

	snprintf(path, sizeof(path), "%s/selftests/golden/event-v1.hex", getenv("T_TOP") ?: ".");
	file = fopen(path, "re");
	assert_non_null(file);
	for (size_t at = 0; at < sizeof(*ret_event); at += 16) {
		assert_non_null(fgets(line, sizeof(line), file));
		for (size_t i = 0; i < 16; i++)
			byte[at + i] = (uint8_t)strtoul(line + 3 * i, NULL, 16);
	}
	fclose(file);
}

static void test_golden(void **state)
{
	const struct cfs_event draft = { .kind = cfs_cpu_to_le32(CFS_EVENT_COMMAND),
					 .by = "admin at 10.0.0.9",
					 .outcome = "ok",
					 .text = "node drain store2" };
	struct cfs_event_log *log = cfs_event_log_new(NULL, NULL, 7);
	struct cfs_event golden;

	(void)state;
	read_golden(&golden);
	cfs_event_record((struct cfs_event_source){ log, &host }, &draft);
	assert_true(cfs_event_log_merge(log, host.cluster, &golden));
	assert_int_equal(cfs_event_log_read(log, &(uint64_t){ 0 }, page), 1);
	assert_memory_equal(page, &golden, sizeof(golden));
	assert_false(cfs_event_log_merge(log, (const uint8_t[16]){ 9 }, &golden));
	golden.text[0] ^= 1;
	assert_false(cfs_event_log_merge(log, host.cluster, &golden));
	cfs_event_log_free(log);
}

/* U+009B starts a terminal's control sequence. */
static void test_controls(void **state)
{
	static const char text[] = "\302\2332J \302\251 \304\233";
	struct cfs_event_log *log = cfs_event_log_new(NULL, NULL, 7);
	char escaped[64];

	(void)state;
	cfs_event((struct cfs_event_source){ log, &host }, CFS_EVENT_VOLUME, "%s", text);
	assert_int_equal(cfs_event_log_read(log, &(uint64_t){ 0 }, page), 1);
	assert_string_equal(page[0].text, "??2J \302\251 \304\233");
	assert_string_equal(cfs_escape(text, escaped, sizeof(escaped)),
			    "\\xc2\\x9b2J \302\251 \304\233");
	/* U+202E would reverse the rest of the line, and U+202C ends that. */
	assert_string_equal(cfs_escape("\342\200\256a\342\200\254\342\202\254", escaped,
				       sizeof(escaped)),
			    "\\xe2\\x80\\xaea\\xe2\\x80\\xac\342\202\254");
	cfs_event_log_free(log);
}

static bool is_same(const char *a, const char *b)
{
	char first[CFS_FINDING_KEY_BYTES], second[CFS_FINDING_KEY_BYTES];

	cfs_finding_key(a, first);
	cfs_finding_key(b, second);
	return !strcmp(first, second);
}

static void test_findings(void **state)
{
	char words[1000] = "";

	(void)state;
	assert_true(is_same("shown 2026-12-30 23:59 UTC", "shown 2026-12-31 00:00 UTC"));
	assert_true(is_same("until 2026-12-30T23:59:00Z", "until 2026-12-31T00:00:00Z"));
	assert_true(is_same("a is 80 s ahead", "a is 2 minutes ahead"));
	assert_true(is_same("900 KiB, (1.5%) for 90s", "1.2 MiB, (12%) for 2m"));
	assert_true(is_same("1 client(s), among them a, wait", "2 client(s), among them b, wait"));
	assert_false(is_same("target 1 is slow", "target 2 is slow"));
	assert_false(is_same("shard 1: 5 s", "shard 2: 5 s"));
	assert_false(is_same("a link of 10.0.0.1:9510", "a link of 10.0.0.2:9510"));
	assert_false(is_same("a link of [::1]:9510", "a link of [::1]:9511"));
	assert_false(is_same("a link of s1", "a link of s2"));
	assert_false(is_same("3 lost", "3 unreachable"));
	for (size_t i = 0; i < sizeof(words) - 1; i++)
		words[i] = i % 30 == 29 ? ' ' : 'w';
	assert_true(is_same(words, words + 30));
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_golden),
					    cmocka_unit_test(test_controls),
					    cmocka_unit_test(test_findings) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
