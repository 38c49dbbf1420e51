// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves that the leader stages objects only while the targets have space for all of them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/meta/staged.h"

#include <errno.h>
#include <sys/stat.h>

#define TOTAL (6400 * CFS_MIB)
#define KEPT (TOTAL / 64)
#define NEEDED (2ull * CFS_META_STAGED_MAX * CFS_STAGE_MAX) /* at the worst-case cost */

static void set_pool(const struct shard_test *t, uint64_t bytes)
{
	t->w->space_total = TOTAL;
	t->w->space_free = KEPT + bytes;
	fake_clock_advance_ms(&t->w->clock, 1000); /* the leader samples once a second */
}

static uint32_t commit(struct client *c, uint64_t ino, bool stage)
{
	struct {
		struct cfs_commit_req req;
		struct cfs_commit_item item;
		struct cfs_extent extents[2];
	} body = {
		.req.n = cfs_cpu_to_le32(1),
		.item = { .ino = cfs_cpu_to_le64(ino), .n_extents = cfs_cpu_to_le32(1) },
	};
	const cfs_le32 len = cfs_cpu_to_le32(sizeof(body.extents[0]));

	/* A staged object precedes its extent, so it takes the place of the first one. */
	body.extents[stage] = (struct cfs_extent){
		.len = len,
		.obj_len = len,
		.oid = { cfs_cpu_to_le64(c->id), cfs_cpu_to_le64(c->tag) },
	};
	if (stage) {
		body.item.flags = cfs_cpu_to_le32(CFS_CI_STAGE);
		body.item.inline_len = len;
	}
	return client_call(c, CFS_OP_COMMIT, 1, &body,
			   sizeof(body) - (stage ? 0 : sizeof(body.extents[0])), NULL, 0);
}

static void test_nearly_full(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = client_create(t->a, CFS_INO_ROOT, "f", S_IFREG | 0644, 0, NULL);

	set_pool(t, NEEDED - 1);
	assert_int_equal(commit(t->a, ino, true), EMSGSIZE);
	assert_int_equal(commit(t->a, ino, false), 0);
	assert_int_equal(cfs_meta_staged_count(t->w->meta), 0);
	set_pool(t, NEEDED);
	assert_int_equal(commit(t->a, ino, true), 0);
	assert_int_equal(cfs_meta_staged_count(t->w->meta), 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_nearly_full, shard_test_setup,
						shard_test_teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
