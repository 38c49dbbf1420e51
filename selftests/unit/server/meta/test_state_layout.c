// SPDX-License-Identifier: MIT
/* lane: gate */
/* The state machine validates CFS_SA_LAYOUT, and new files and directories inherit the layout. */
#include "selftests/unit/server/meta/state_test.h"

#include "placement/erasure.h"

static uint32_t set_layout(struct state *s, uint64_t ino, uint32_t pool)
{
	return state_setattr(s, ino, CFS_SA_LAYOUT,
			     &(struct cfs_setattr_req){ .mode = cfs_cpu_to_le32(pool) });
}

static uint32_t layout_of(struct state *s, uint64_t ino)
{
	const struct cfs_attr attr = state_attr(s, ino);

	return cfs_attr_layout(&attr);
}

static void test_layout(void **unused)
{
	const struct cfs_setattr_req none = { .ino = 0 };
	const uint16_t version = state_log_version;
	static struct state s;
	uint64_t dir, fifo = 0;

	(void)unused;
	state_start(&s);
	dir = state_mkdir(&s, CFS_INO_ROOT, "d");
	state_log_version = 5;
	assert_int_equal(set_layout(&s, dir, CFS_POOL_EC_4_2), EINVAL);
	state_log_version = version;
	assert_int_equal(set_layout(&s, dir, CFS_POOLS), EINVAL);
	assert_int_equal(state_setattr(&s, dir, CFS_SA_LAYOUT | CFS_SA_MODE, &none), EINVAL);
	assert_int_equal(set_layout(&s, dir, CFS_POOL_EC_4_2), 0);

	assert_int_equal(layout_of(&s, state_file(&s, dir, "f")), CFS_POOL_EC_4_2);
	assert_int_equal(layout_of(&s, state_mkdir(&s, dir, "sub")), CFS_POOL_EC_4_2);
	assert_int_equal(state_mknode(&s, &(struct mk){ .dir = dir, .name = "p", .mode = S_IFIFO },
				      &fifo),
			 0);
	assert_int_equal(layout_of(&s, fifo), CFS_POOL_REPLICATED);
	assert_int_equal(set_layout(&s, fifo, CFS_POOL_EC_2_1), EINVAL);

	assert_int_equal(state_setattr(&s, dir, CFS_SA_IMMUTABLE, &none), 0);
	assert_int_equal(set_layout(&s, dir, CFS_POOL_EC_2_1), EPERM);
	assert_int_equal(layout_of(&s, dir), CFS_POOL_EC_4_2);
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_layout) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
