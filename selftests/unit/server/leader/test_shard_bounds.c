// SPDX-License-Identifier: MIT
/* lane: gate */
/* Requests that use up one of the leader's bounds do not keep out what they are waiting for. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "selftests/lib/sim/small_limits.h"

#include <claudefs/wire_volume.h>
#include <sys/stat.h>

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0600, DIR = S_IFDIR | 0755, REQUESTS_MAX = 8 };

static int teardown(void **state)
{
	cfs_limits_restore();
	return shard_test_teardown(state);
}

static uint64_t send_lock(struct shard_test *t, struct client *c, int slot, uint64_t ino,
			  enum cfs_lock_kind kind)
{
	return client_send(c, CFS_OP_LOCK, slot, t->buf,
			   body_lock(t->buf, ino, slot + 1, 0, 9, kind, kind != CFS_LOCK_UNLOCK));
}

static void lock_waiters_leave_space_for_the_holder(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, 0, nullptr);

	cfs_limit_set("shard_i.h:SHARD_OPS_MAX", REQUESTS_MAX);
	assert_int_equal(client_reply(t->a, send_lock(t, t->a, 0, file, CFS_LOCK_WRITE), nullptr),
			 0);
	for (int slot = 0; slot < REQUESTS_MAX; slot++)
		send_lock(t, t->b, slot, file, CFS_LOCK_WRITE);
	assert_int_equal(client_call(t->a, CFS_OP_SETATTR, 1, t->buf,
				     body_chmod(t->buf, file, 0644), nullptr, 0),
			 0);
	assert_int_equal(client_reply(t->a, send_lock(t, t->a, 0, file, CFS_LOCK_UNLOCK), nullptr),
			 0);
}

static void a_recalled_writer_can_flush_into_a_full_table(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, nullptr);
	const size_t open_len = body_open(t->buf, file, CFS_LEASE_SHARED, 0);

	cfs_limit_set("shard_i.h:SHARD_OPS_MAX", REQUESTS_MAX);
	for (unsigned i = 0; i < REQUESTS_MAX; i++)
		client_send(t->b, CFS_OP_OPEN, -1, t->buf, open_len);
	assert_int_equal(client_call(t->c, CFS_OP_OPEN, -1, t->buf, open_len, nullptr, 0),
			 CFS_E_GRACE);
	assert_int_equal(client_call(t->a, CFS_OP_COMMIT, 0, t->buf, body_commit(t->buf, file, "x"),
				     nullptr, 0),
			 0);
}

static uint64_t send_snapshot(struct shard_test *t, struct client *c, uint64_t dir)
{
	return client_send(c, CFS_OP_MKNODE, 0, t->buf,
			   body_mknode(t->buf, cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR), "s", DIR,
				       0));
}

/* Each round has just enough steps to pass the cursors of the other barriers. */
static void barriers_do_not_overtake_each_other_for_ever(void **state)
{
	struct shard_test *t = *state;
	const uint64_t left = client_create(t->a, ROOT, "left", DIR, 0, nullptr);
	const uint64_t right = client_create(t->b, ROOT, "right", DIR, 0, nullptr);
	uint64_t first, second;

	cfs_limit_set("barrier.c:ROUND_SCAN", 1);
	first = send_snapshot(t, t->a, left);
	second = send_snapshot(t, t->b, right);
	for (unsigned turn = 0; turn < 4; turn++) {
		fake_clock_advance_ms(&t->w->clock, 1);
		world_answer_all(t->w, 0);
	}
	assert_int_equal(client_reply(t->a, first, nullptr), 0);
	assert_int_equal(client_reply(t->b, second, nullptr), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, shard_test_setup, teardown)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(lock_waiters_leave_space_for_the_holder),
		TEST(a_recalled_writer_can_flush_into_a_full_table),
		TEST(barriers_do_not_overtake_each_other_for_ever),
	};

	return cmocka_run_group_tests(tests, nullptr, nullptr);
}
