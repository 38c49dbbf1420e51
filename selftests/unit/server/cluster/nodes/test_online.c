// SPDX-License-Identifier: MIT
/* lane: gate */
/* The encodings of maintenance, device names and remembered members. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "server/cluster/nodes/contacts.h"
#include "server/cluster/map/planner.h"
#include "rpc/codec.h"
#include "server/cluster/nodes/roster.h"

/* Older decoders ignore these four bytes, and nothing else in the map changes. */
static void maintenance_takes_the_last_bytes_of_a_target(void **state)
{
	static uint8_t plain[CFS_BODY_MAX], marked[CFS_BODY_MAX];
	static const uint8_t golden[] = { 0x04, 0x03, 0x02, 0x71 };
	const size_t offset = 72 + 88 + 20;
	struct cfs_map *map = cfs_map_new(1), *back = NULL;
	const char *why = NULL;
	uint32_t len;

	(void)state;
	map->epoch = 1;
	assert_int_equal(cfs_map_add_node(map, &(struct cfs_map_node){ .addr = "a:1" }), 0);
	assert_int_equal(cfs_map_add_target(map, &(struct cfs_target){ .weight = 1, .up = true }),
			 0);
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_REPLICATED), 0);
	len = cfs_map_encode(map, plain);
	map->nodes[0].maintenance_end_s = 0x71020304;
	assert_int_equal(cfs_map_encode(map, marked), len);
	memcpy(plain + offset, golden, sizeof(golden));
	assert_memory_equal(plain, marked, len);
	assert_int_equal(cfs_map_decode(marked, len, &back, &why), 0);
	assert_int_equal(back->nodes[0].maintenance_end_s, 0x71020304);
	cfs_map_put(back);
	cfs_map_put(map);
}

static void a_report_has_one_terminated_device_for_each_target(void **state)
{
	struct cfs_report report = { .head = { .n_targets = cfs_cpu_to_le32(2), .addr = "a:1" } };
	uint8_t bytes[sizeof(report)];
	struct cfs_report back;
	uint32_t len;

	(void)state;
	memset(report.facts.devices, 'x', sizeof(report.facts.devices));
	snprintf(report.facts.devices[0], CFS_DEVICE_NAME_BYTES, "/dev/a");
	cfs_notes_add(&report.notes, CFS_NOTE_WARNING, "note");
	len = cfs_report_encode(&report, bytes);
	assert_int_equal(cfs_report_decode(bytes, len, &back), 0);
	assert_string_equal(back.facts.devices[0], "/dev/a");
	assert_int_equal(strlen(back.facts.devices[1]), CFS_DEVICE_NAME_BYTES - 1);
	assert_string_equal(back.facts.devices[2], "");
	assert_string_equal(back.notes.items[0].text, "note");
	assert_int_equal(cfs_report_decode(bytes, cfs_report_bytes(&report), &back), 0);
	assert_string_equal(back.facts.devices[0], "");
}

/* Earlier releases refuse more than 16 targets, and skip the part of the facts that is new. */
static void a_report_of_64_targets_is_one_of_16_to_earlier_releases(void **state)
{
	static struct cfs_report report = { .head.addr = "a:1" }, back;
	static uint8_t bytes[sizeof(report)];
	const size_t facts_at = sizeof(report.head) + 16 * sizeof(report.targets[0]);
	uint32_t len;

	(void)state;
	report.head.n_targets = cfs_cpu_to_le32(64);
	for (uint32_t i = 0; i < 64; i++)
		report.targets[i].id = cfs_cpu_to_le32(100 + i);
	for (uint32_t i = 0; i < 48; i++)
		report.extra[i] = (struct cfs_extra_target){ report.targets[16 + i],
							     cfs_cpu_to_le64(i), "/dev/b" };
	cfs_notes_add(&report.notes, CFS_NOTE_WARNING, "note");
	len = cfs_report_encode(&report, bytes);
	assert_int_equal(cfs_get_le32(bytes + offsetof(struct cfs_node_report, n_targets)), 16);
	assert_int_equal(len,
			 facts_at + cfs_get_le32(bytes + facts_at) + sizeof(struct cfs_node_note));
	assert_int_equal(cfs_report_decode(bytes, len, &back), 0);
	assert_int_equal(cfs_report_targets(&back), 64);
	assert_memory_equal(back.targets, report.targets, sizeof(report.targets));
	assert_int_equal(cfs_report_inventory(&back, 63), 47);
	assert_string_equal(cfs_report_device(&back, 63), "/dev/b");
	assert_string_equal(back.notes.items[0].text, "note");
	assert_int_equal(cfs_report_decode(bytes, cfs_report_bytes(&report), &back), 0);
	assert_int_equal(cfs_report_targets(&back), 16);
}

static void only_whole_addresses_of_this_cluster_are_remembered(void **state)
{
	static const uint8_t ours[16] = { 0 }, theirs[16] = { 1 };
	char dir[32] = "members.XXXXXX", path[64];
	struct cfs_address_list list;
	FILE *file;

	(void)state;
	assert_non_null(mkdtemp(dir));
	assert_int_equal(cfs_contacts_read(dir, ours).count, 0);
	snprintf(path, sizeof(path), "%s/" CFS_CONTACTS_FILE, dir);
	file = fopen(path, "we");
	assert_non_null(file);
	fprintf(file, "00000000-0000-0000-0000-000000000000\na:1\n\nb c:2\n%060d:3\n[::1]:4\ncut:5",
		0);
	fclose(file);
	list = cfs_contacts_read(dir, ours);
	assert_int_equal(list.count, 2);
	assert_string_equal(list.items[0], "a:1");
	assert_string_equal(list.items[1], "[::1]:4");
	assert_int_equal(cfs_contacts_read(dir, theirs).count, 0);
	assert_int_equal(unlink(path), 0);
	assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(maintenance_takes_the_last_bytes_of_a_target),
		cmocka_unit_test(a_report_has_one_terminated_device_for_each_target),
		cmocka_unit_test(a_report_of_64_targets_is_one_of_16_to_earlier_releases),
		cmocka_unit_test(only_whole_addresses_of_this_cluster_are_remembered),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
