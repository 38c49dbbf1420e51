// SPDX-License-Identifier: MIT
/* lane: gate */
/* The format of spent target ids is fixed, needs level 5, and tells the highest below any limit. */
#include "selftests/unit/server/meta/state_test.h"

#include "server/meta/db/keys.h"
#include "server/meta/level.h"
#include "server/meta/ops/spent_ids.h"

static uint64_t end_below(const struct state *s, uint64_t limit)
{
	uint64_t end = 1;

	assert_int_equal(cfs_meta_spent_ids_end(s->m, limit, &end), 0);
	return end;
}

static void test_spending(void **arg)
{
	static const uint8_t ids[] = { 0x11, 0, 0, 0, 0x00, 0x01, 0, 0, 0xff, 0xff, 0xff, 0xff };
	const uint16_t opcode = 0x1034;
	struct cfs_key k;
	struct state s;

	(void)arg;
	cfs_key_u64(&k, CFS_KEY_SPENT_ID, 0x0102);
	assert_int_equal(k.len, 9);
	assert_memory_equal(k.b, "\xac\0\0\0\0\0\0\x01\x02", 9);

	state_log_version = cfs_level_log_version(CFS_LEVEL_4);
	state_start(&s);
	assert_int_equal(state_apply(&s, opcode, 0, CFS_SLOT_NONE, 0, ids, 4), EOPNOTSUPP);
	state_log_version = cfs_level_log_version(CFS_LEVEL_5);
	assert_int_equal(state_apply(&s, opcode, 0, CFS_SLOT_NONE, 0, ids, 0), CFS_E_PROTO);
	assert_int_equal(state_apply(&s, opcode, 0, CFS_SLOT_NONE, 0, ids, 5), CFS_E_PROTO);
	assert_int_equal(end_below(&s, UINT64_MAX), 0);
	assert_int_equal(state_apply(&s, opcode, 0, CFS_SLOT_NONE, 0, ids, sizeof(ids)), 0);
	assert_int_equal(end_below(&s, 0), 0);
	assert_int_equal(end_below(&s, 17), 0);
	assert_int_equal(end_below(&s, 18), 18);
	assert_int_equal(end_below(&s, UINT32_MAX), 257);
	assert_int_equal(end_below(&s, UINT64_MAX), (uint64_t)UINT32_MAX + 1);
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_spending) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
