// SPDX-License-Identifier: MIT
/* lane: gate */
/* A request that the leader holds for long is listed with its cause, and a lock wait is not. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/leader/slow_ops.h"
#include "server/meta/meta_i.h"

#include <claudefs/wire_volume.h>
#include <sys/stat.h>

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0644, DIR = S_IFDIR | 0755 };

static struct cfs_slow_ops slow_after(struct shard_test *t, uint64_t ms)
{
	struct cfs_slow_ops slow;

	fake_clock_advance_ms(&t->w->clock, ms);
	cfs_shard_slow_ops(t->w->shard, &slow);
	return slow;
}

static uint64_t send_open(struct shard_test *t, struct client *c, uint64_t ino)
{
	return client_send(c, CFS_OP_OPEN, -1, t->buf, body_open(t->buf, ino, CFS_LEASE_EXCL, 0));
}

static uint64_t send_lock(struct shard_test *t, struct client *c, uint64_t ino, uint8_t kind)
{
	return client_send(c, CFS_OP_LOCK, 0, t->buf, body_lock(t->buf, ino, 1, 0, 9, kind, true));
}

static void assert_waits(const struct cfs_slow_op *op, const struct client *sender,
			 enum cfs_slow_cause cause, const struct client *holder, bool queued)
{
	assert_int_equal(op->client.session, sender->id);
	assert_int_equal(op->cause, cause);
	assert_int_equal(op->holder.session, holder ? holder->id : 0);
	assert_string_equal(op->holder.name, holder ? holder->name : "");
	assert_int_equal(op->queued, queued);
}

static void a_recall_names_its_holder(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	struct cfs_slow_ops slow;

	send_open(t, t->b, ino);
	assert_int_equal(slow_after(t, 1).count, 0);
	send_open(t, t->c, ino);
	assert_int_equal(slow_after(t, CFS_SLOW_OP_MS - 2).count, 0);
	assert_int_equal(slow_after(t, 1).count, 1);
	slow = slow_after(t, 1);
	assert_int_equal(slow.count, 2);
	assert_waits(&slow.listed[0], t->b, CFS_SLOW_RECALL, t->a, false);
	assert_waits(&slow.listed[1], t->c, CFS_SLOW_RECALL, t->a, true);
	assert_int_equal(slow.listed[0].opcode, CFS_OP_OPEN);
	assert_int_equal(slow.listed[0].ino, ino);
	for (unsigned i = 0; i < 4; i++)
		world_answer_all(t->w, 0);
	assert_int_equal(slow_after(t, 0).count, 0);
}

static void a_wait_for_a_key_has_the_cause_of_its_holder(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	struct cfs_slow_ops slow;

	client_send(t->b, CFS_OP_SETATTR, 0, t->buf, body_truncate(t->buf, ino, 0));
	slow_after(t, 1);
	client_send(t->c, CFS_OP_SETATTR, 0, t->buf, body_truncate(t->buf, ino, 1));
	slow = slow_after(t, CFS_SLOW_OP_MS);
	assert_int_equal(slow.count, 2);
	assert_waits(&slow.listed[1], t->c, CFS_SLOW_RECALL, t->a, true);
}

static void a_barrier_names_the_writer(void **state)
{
	struct shard_test *t = *state;
	struct cfs_slow_ops slow;
	uint64_t dir;

	dir = client_create(t->a, ROOT, "d", DIR, 0, NULL);
	client_create(t->a, dir, "f", REG, CFS_MK_LEASE, NULL);
	client_send(t->b, CFS_OP_MKNODE, 0, t->buf,
		    body_mknode(t->buf, cfs_ino_in_slot(dir, CFS_SLOT_SNAPDIR), "s", DIR, 0));
	slow = slow_after(t, CFS_SLOW_OP_MS);
	assert_int_equal(slow.count, 1);
	assert_waits(&slow.listed[0], t->b, CFS_SLOW_BARRIER, t->a, false);
}

static void a_stalled_log_is_counted_fully_and_listed_in_part(void **state)
{
	struct shard_test *t = *state;
	struct client *const senders[] = { t->c, t->a };
	struct cfs_slow_ops slow;
	uint64_t inos[2 * WORLD_SLOTS];

	for (unsigned i = 0; i < CFS_ARRAY_SIZE(inos); i++)
		inos[i] = client_create(senders[i % 2], ROOT, (char[]){ (char)('A' + i), 0 }, REG,
					CFS_MK_LEASE, NULL);
	t->w->manual = true;
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(inos); i++) {
		client_send(senders[i % 2], CFS_OP_COMMIT, (int)i / 2, t->buf,
			    body_commit(t->buf, inos[i], "data"));
		slow_after(t, 1);
	}
	slow = slow_after(t, CFS_SLOW_OP_MS);
	assert_int_equal(slow.count, CFS_ARRAY_SIZE(inos));
	assert_int_equal(slow.n_listed, CFS_SLOW_OPS_MAX);
	for (unsigned i = 0; i < slow.n_listed; i++) {
		assert_waits(&slow.listed[i], senders[i % 2], CFS_SLOW_COMMIT, NULL, false);
		assert_int_equal(slow.listed[i].age_ms, CFS_SLOW_OP_MS + CFS_ARRAY_SIZE(inos) - i);
	}
}

static void a_lock_wait_is_not_slow_even_when_it_ends(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = client_create(t->a, ROOT, "f", REG, 0, NULL);

	assert_int_equal(client_reply(t->a, send_lock(t, t->a, ino, CFS_LOCK_WRITE), NULL), 0);
	send_lock(t, t->b, ino, CFS_LOCK_WRITE);
	assert_int_equal(slow_after(t, CFS_SLOW_OP_MS).count, 0);
	t->w->manual = true;
	send_lock(t, t->a, ino, CFS_LOCK_UNLOCK);
	assert_true(fake_log_commit(&t->w->log));
	assert_int_equal(shard_test_stat(t).lock_waiters, 0);
	client_no_reply(t->b);
	assert_int_equal(slow_after(t, 0).count, 0);
}

static void a_new_leader_names_the_client_that_has_not_returned(void **state)
{
	struct shard_test *t = *state;
	struct cfs_slow_ops slow;

	world_new_leader(t->w);
	assert_int_equal(slow_after(t, CFS_SLOW_OP_MS - 1).count, 0);
	slow = slow_after(t, 1);
	assert_int_equal(slow.count, 1);
	assert_int_equal(slow.listed[0].cause, CFS_SLOW_GRACE);
	assert_int_equal(slow.listed[0].age_ms, CFS_SLOW_OP_MS);
	assert_int_equal(slow.listed[0].holder.session, t->a->id);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, shard_test_setup, shard_test_teardown)
	const struct CMUnitTest tests[] = {
		T(a_recall_names_its_holder),
		T(a_wait_for_a_key_has_the_cause_of_its_holder),
		T(a_barrier_names_the_writer),
		T(a_stalled_log_is_counted_fully_and_listed_in_part),
		T(a_new_leader_names_the_client_that_has_not_returned),
		T(a_lock_wait_is_not_slow_even_when_it_ends),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
