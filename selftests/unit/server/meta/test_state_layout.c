// SPDX-License-Identifier: MIT
/* lane: gate */
/* The state machine validates CFS_SA_LAYOUT, and new files and directories inherit the layout. */
#include "selftests/unit/server/meta/state_test.h"

#include "placement/map.h"
#include "server/meta/repack.h"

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

static void write_object(struct state *s, uint64_t ino, enum cfs_pool_id pool, uint64_t seq)
{
	const struct ext e = { .len = 5000,
			       .seq = (uint64_t)cfs_pg_make(pool, 0) << CFS_OID_PG_SHIFT | seq };

	assert_int_equal(state_commit(s, ino, 0, e.len, &e, 1), 0);
}

static int files_due(struct state *s)
{
	struct cfs_worn worn[8];

	return cfs_meta_worn(s->m, 0, worn, CFS_ARRAY_SIZE(worn));
}

static void test_weaker_objects_make_a_file_due(void **unused)
{
	static struct state s;
	uint64_t dir, old;

	(void)unused;
	state_start(&s);
	dir = state_mkdir(&s, CFS_INO_ROOT, "d");
	old = state_file(&s, dir, "old");
	write_object(&s, old, CFS_POOL_REPLICATED, 1);
	assert_int_equal(set_layout(&s, old, CFS_POOL_EC_2_1), 0);
	assert_int_equal(set_layout(&s, dir, CFS_POOL_EC_4_2), 0);
	write_object(&s, state_file(&s, dir, "coded"), CFS_POOL_EC_4_2, 2);
	assert_int_equal(files_due(&s), 0);
	write_object(&s, state_file(&s, dir, "replicated"), CFS_POOL_REPLICATED, 3);
	assert_int_equal(files_due(&s), 1);
	assert_int_equal(set_layout(&s, old, CFS_POOL_EC_4_2), 0);
	assert_int_equal(files_due(&s), 2);
	state_stop(&s);
}

static void look_at(struct state *s, const struct cfs_worn *worn)
{
	assert_int_equal(state_apply(s, CFS_LOG_LOOKED, 0, CFS_SLOT_NONE, 0, worn, sizeof(*worn)),
			 0);
}

static void test_survey_finds_older_files(void **unused)
{
	static struct state s;
	struct cfs_worn worn;
	uint64_t old;

	(void)unused;
	state_start(&s);
	write_object(&s, state_file(&s, CFS_INO_ROOT, "replicated"), CFS_POOL_REPLICATED, 1);
	old = state_file(&s, CFS_INO_ROOT, "old");
	assert_int_equal(set_layout(&s, old, CFS_POOL_EC_8_3), 0);
	write_object(&s, old, CFS_POOL_REPLICATED, 2);
	assert_int_equal(cfs_meta_worn(s.m, 0, &worn, 1), 1);
	look_at(&s, &worn);
	assert_int_equal(files_due(&s), 0);

	assert_true(cfs_meta_survey_is_due(s.m));
	look_at(&s, &(struct cfs_worn){ .ino = cfs_cpu_to_le64(CFS_WORN_SURVEY) });
	assert_int_equal(files_due(&s), 1);
	assert_false(cfs_meta_survey_is_due(s.m));
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_layout),
		cmocka_unit_test(test_weaker_objects_make_a_file_due),
		cmocka_unit_test(test_survey_finds_older_files),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
