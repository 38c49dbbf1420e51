// SPDX-License-Identifier: MIT
/* lane: gate */
/* A restore of a state with more objects than one transaction takes, and with name collisions. */
#include "selftests/unit/server/meta/state_test.h"

#include "server/meta/restore.h"

#define BLOCK 4096U
#define GROUPS 4U
#define OBJECTS (CFS_META_PURGE_MAX + 100U)
#define CODED_GROUP (CFS_POOL_EC_2_1 << CFS_PG_POOL_SHIFT | (GROUPS + 1))
#define EPOCH 9U

static const uint8_t new_cluster[16] = { 'c', 'l', 'a', 'u', 'd', 'e', 'f', 's',
					 '-', 'r', 'e', 's', 't', 'o', 'r', 'e' };
static const struct cfs_recovery_point point = { .id = 7, .index = 1, .time_ms = 1 };

static struct cfs_oid oid_of(const struct state *s, uint64_t group, uint64_t counter)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(s->session),
				 cfs_cpu_to_le64(group << CFS_OID_PG_SHIFT | counter) };
}

static void log_tier(struct state *s, enum cfs_tier_action action, uint64_t value)
{
	const struct cfs_tier_log log = { .action = cfs_cpu_to_le32(action),
					  .value = cfs_cpu_to_le64(value) };

	assert_int_equal(state_apply(s, CFS_LOG_TIER, 0, CFS_SLOT_NONE, 0, &log, sizeof(log)), 0);
}

static void start(struct state *s)
{
	const struct {
		struct cfs_map_rep rep;
		struct cfs_map_target target;
		cfs_le32 groups[GROUPS];
	} map = { .rep = { .epoch = cfs_cpu_to_le64(1),
			   .n_targets = cfs_cpu_to_le32(1),
			   .n_pgs = cfs_cpu_to_le32(GROUPS),
			   .replicas = cfs_cpu_to_le32(1),
			   .shards = cfs_cpu_to_le32(1) },
		  .target = { .addr = "here:1" } };

	state_start(s);
	assert_int_equal(state_apply(s, CFS_LOG_MAP, 0, CFS_SLOT_NONE, 0, &map, sizeof(map)), 0);
	log_tier(s, CFS_TIER_LEAD, 0);
	log_tier(s, CFS_TIER_ADOPT, 0);
}

/* One object for each block, with counters from @first on. */
static uint64_t make_file(struct state *s, const char *name, uint64_t group, uint64_t first,
			  unsigned blocks)
{
	const uint64_t ino = state_file(s, CFS_INO_ROOT, name);

	for (uint64_t i = 0; i < blocks; i++) {
		const struct ext e = { .off = i * BLOCK,
				       .len = BLOCK,
				       .seq = group << CFS_OID_PG_SHIFT | (first + i) };

		assert_int_equal(state_commit(s, ino, 0, 0, &e, 1), 0);
	}
	return ino;
}

static bool is_lost(struct state *s, uint64_t ino, uint64_t block)
{
	struct cfs_extent extent;

	assert_int_equal(cfs_meta_file_extents(s->m, ino, block * BLOCK, &extent, 1), 1);
	return cfs_meta_extent_is_lost(s->m, &extent);
}

static void only_named_files_remain(void **arg)
{
	static struct cfs_tier_placed placed[OBJECTS];
	struct cfs_restore_blob blob = { 2, OBJECTS * BLOCK, OBJECTS - 1000, placed, false };
	const struct cfs_s3_state *tier;
	struct cfs_tier_object object;
	struct cfs_blob twin;
	struct cfs_oid renamed;
	uint64_t ino, copied;
	struct state s;

	(void)arg;
	start(&s);
	tier = cfs_meta_tier(s.m);
	ino = make_file(&s, "coded", CODED_GROUP, 1, OBJECTS);
	assert_int_equal(state_copy(&s, ino, 0, state_file(&s, CFS_INO_ROOT, "shared"), 0, BLOCK,
				    &copied),
			 0);
	make_file(&s, "orphan", 0, 10000, OBJECTS);
	make_file(&s, "held", 0, 20000, 3);
	log_tier(&s, CFS_TIER_HOLD, UINT64_MAX);
	assert_int_equal(state_remove(&s, CFS_INO_ROOT, "held", false), 0);
	assert_int_equal(tier->queues[CFS_QUEUE_HELD].objects, 3);
	s.holders[s.n_holders++] = s.session;
	assert_int_equal(state_remove(&s, CFS_INO_ROOT, "orphan", false), 0);
	for (uint32_t i = 0; i < OBJECTS; i++)
		placed[i] = (struct cfs_tier_placed){ .oid = oid_of(&s, CODED_GROUP, i + 1),
						      .offset = cfs_cpu_to_le32(i * BLOCK) };

	assert_int_equal(cfs_meta_restore_begin(s.m, EPOCH), 0);
	assert_int_equal(cfs_meta_restore_blob(s.m, &blob), 0);
	blob.id = 1;
	assert_int_equal(cfs_meta_restore_blob(s.m, &blob), 0);
	assert_int_equal(cfs_meta_restore_finish(s.m, &point, new_cluster), 0);

	assert_int_equal(cfs_meta_blob(s.m, 1, &twin), -ENOENT);
	assert_int_equal(state_stat(&s).sessions + state_stat(&s).orphans + cfs_meta_dying(s.m), 0);
	assert_int_equal(tier->residences[CFS_EVICTED].objects, OBJECTS);
	assert_int_equal(tier->residences[CFS_LOCAL].objects, 0);
	assert_int_equal(tier->epoch, EPOCH);
	assert_int_equal(tier->min_groups, GROUPS);
	assert_int_equal(tier->points[0].id, point.id);
	assert_true(tier->changed_index > s.index);
	renamed = oid_of(&s, 1, 1);
	assert_int_equal(cfs_meta_tier_object(s.m, &renamed, &object), 0);
	assert_int_equal(object.blob, 2);
	assert_int_equal(cfs_meta_object_extents(s.m, &renamed), 2);
	assert_false(is_lost(&s, ino, blob.count - 1));
	assert_true(is_lost(&s, ino, blob.count));
	assert_true(is_lost(&s, ino, OBJECTS - 1));
	state_stop(&s);
}

static void collision_is_refused(void **arg)
{
	struct state s;

	(void)arg;
	start(&s);
	make_file(&s, "coded", CODED_GROUP, 1, 1);
	make_file(&s, "replicated", 1, 1, 1);
	assert_int_equal(cfs_meta_restore_begin(s.m, EPOCH), 0);
	assert_int_equal(cfs_meta_restore_finish(s.m, &point, new_cluster), -EEXIST);
	cfs_meta_close(s.m);
	state_rmdir(s.dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(only_named_files_remain),
		cmocka_unit_test(collision_is_refused),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
