// SPDX-License-Identifier: MIT
/* lane: gate */
/* A new generation ends all sessions, uses no number of the past again, and holds deletion. */
#include "state_test.h"

#include "server/meta/generation.h"
#include "server/meta/history.h"
#include "server/meta/level.h"

#define GENERATION 9u

static uint32_t log_accept(struct state *s)
{
	return state_apply(s, CFS_LOG_ACCEPT, 0, CFS_SLOT_NONE, 0, NULL, 0);
}

static void begin(struct state *s)
{
	const struct {
		struct cfs_map_rep rep;
		struct cfs_map_target target;
		cfs_le32 groups[2];
	} bytes = { .rep = { .epoch = cfs_cpu_to_le64(cfs_generation_start(GENERATION) + 1),
			     .n_targets = cfs_cpu_to_le32(1),
			     .n_pgs = cfs_cpu_to_le32(2),
			     .replicas = cfs_cpu_to_le32(1),
			     .shards = cfs_cpu_to_le32(1) },
		    .target = { .addr = "here:1" } };
	struct cfs_generation g = { .number = GENERATION,
				    .replaced = 3,
				    .time_ns = cfs_meta_time_ns(s->m) + 1 };
	struct cfs_map *map;
	const char *why;

	assert_int_equal(cfs_map_decode(&bytes, sizeof(bytes), &map, &why), 0);
	g.map = map;
	assert_int_equal(cfs_meta_begin_generation(s->m, &g), 0);
	cfs_map_put(map);
	s->index = cfs_meta_applied(s->m);
}

static void test_generation(void **arg)
{
	const uint64_t first = cfs_generation_first_number(GENERATION);
	uint64_t ino, old_session, changed;
	struct state s;

	(void)arg;
	state_log_version = CFS_LOG_VERSION_LEVEL_1;
	state_start(&s);
	old_session = s.session;
	ino = state_file(&s, CFS_INO_ROOT, "old");
	assert_false(cfs_meta_holds_deletion(s.m));
	assert_int_equal(cfs_meta_min_generation(s.m), 1);

	begin(&s);
	state_log_version = CFS_LOG_VERSION;
	assert_int_equal(cfs_meta_level(s.m), CFS_LEVEL_2);
	assert_int_equal(cfs_meta_applied(s.m), first);
	assert_int_equal(cfs_meta_min_generation(s.m), GENERATION + 1);
	assert_false(cfs_meta_session_exists(s.m, old_session));
	assert_int_equal(cfs_le64_to_cpu(state_attr(&s, ino).change),
			 cfs_generation_start(GENERATION));
	s.session = state_session(&s, "new");
	memset(s.seq, 0, sizeof(s.seq));
	assert_int_equal(s.session, first);
	assert_int_equal(state_file(&s, CFS_INO_ROOT, "new"), first / 16);

	assert_int_equal(cfs_meta_count_changed(s.m, 0, &changed), 0);
	assert_int_equal(changed, 3);
	assert_int_equal(cfs_meta_count_changed(s.m, cfs_meta_time_ns(s.m), &changed), 0);
	assert_int_equal(changed, 0);

	assert_int_equal(cfs_meta_replaced_generation(s.m), 3);
	assert_true(cfs_meta_holds_deletion(s.m));
	assert_int_equal(log_accept(&s), 0);
	assert_false(cfs_meta_holds_deletion(s.m));
	assert_int_equal(log_accept(&s), ENOENT);
	state_stop(&s);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_generation) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
