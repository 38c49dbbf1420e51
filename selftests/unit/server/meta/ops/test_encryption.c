// SPDX-License-Identifier: MIT
/* lane: gate */
/* The records about encryption have a fixed format, and need level 5. */
#include "selftests/unit/server/meta/state_test.h"

#include "server/meta/db/keys.h"
#include "server/meta/ops/encryption.h"
#include "server/meta/level.h"
#include "server/meta/objects.h"
#include "server/meta/tier/tier.h"

_Static_assert(CFS_KEY_DATA_KEY == 0xc0 && CFS_KEY_REQUIRED == 0xc1, "the keys' types");
_Static_assert(CFS_LOG_REQUIRE_ENCRYPTION == 0x1038 && CFS_TIER_DATA_KEY == 19, "the records");

static uint32_t apply(struct state *s, uint16_t opcode, const void *body, uint32_t len)
{
	return state_apply(s, opcode, 0, CFS_SLOT_NONE, 0, body, len);
}

static void test_requirement(void **arg)
{
	struct state s;

	(void)arg;
	state_log_version = cfs_level_log_version(CFS_LEVEL_4);
	state_start(&s);
	assert_int_equal(apply(&s, CFS_LOG_REQUIRE_ENCRYPTION, "", 0), EOPNOTSUPP);
	state_log_version = cfs_level_log_version(CFS_LEVEL_5);
	assert_int_equal(apply(&s, CFS_LOG_REQUIRE_ENCRYPTION, "x", 1), CFS_E_PROTO);
	assert_false(cfs_meta_requires_encryption(s.m));
	assert_int_equal(apply(&s, CFS_LOG_REQUIRE_ENCRYPTION, "", 0), 0);
	assert_true(cfs_meta_requires_encryption(s.m));
	state_stop(&s);
}

static void test_data_key(void **arg)
{
	struct {
		struct cfs_tier_log head;
		struct cfs_envelope envelope;
	} record = { .head.action = cfs_cpu_to_le32(CFS_TIER_LEAD) };
	const uint32_t len = sizeof(record.head) + sizeof(record.envelope);
	struct cfs_envelope stored;
	struct state s;

	(void)arg;
	state_log_version = cfs_level_log_version(CFS_LEVEL_4);
	state_start(&s);
	while (!cfs_meta_objects_ready(s.m))
		assert_int_equal(apply(&s, CFS_LOG_INDEX, "", 0), 0);
	assert_int_equal(apply(&s, CFS_LOG_TIER, &record, sizeof(record.head)), 0);
	record.head.action = cfs_cpu_to_le32(CFS_TIER_DATA_KEY);
	assert_int_equal(apply(&s, CFS_LOG_TIER, &record, len), CFS_E_PROTO);
	state_log_version = cfs_level_log_version(CFS_LEVEL_5);
	assert_int_equal(apply(&s, CFS_LOG_TIER, &record, sizeof(record.head)), CFS_E_PROTO);
	assert_int_equal(apply(&s, CFS_LOG_TIER, &record, len - 1), CFS_E_PROTO);
	assert_int_equal(cfs_meta_data_key(s.m, &stored), -ENOENT);
	for (int fill = 0; fill < 2; fill++) {
		memset(&record.envelope, fill, sizeof(record.envelope));
		assert_int_equal(apply(&s, CFS_LOG_TIER, &record, len), 0);
		assert_int_equal(cfs_meta_data_key(s.m, &stored), 0);
		assert_memory_equal(&stored, &record.envelope, sizeof(stored));
	}
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_requirement),
					    cmocka_unit_test(test_data_key) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
