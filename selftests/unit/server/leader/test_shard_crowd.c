// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves: sessions get fair shares of the lease table, a slow recall evicts no live client, and a
 * planned stop leaves no dead session for the next leader to wait for.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/leader/admit/admit.h"

#include <stdio.h>
#include <sys/stat.h>

#define FILES 600u
#define TABLE 256u
#define GOAL (TABLE / 4 * 3)

static uint64_t files[FILES];

static uint64_t held(const struct client *c)
{
	return sess_find(c->w->shard, c->id)->leases.n;
}

static void make_files(struct shard_test *t)
{
	for (unsigned i = 0; i < FILES; i++) {
		char name[16];

		snprintf(name, sizeof(name), "f%u", i);
		files[i] = client_create(t->c, CFS_INO_ROOT, name, S_IFREG | 0644, 0, NULL);
	}
	t->w->shard->leases.max = TABLE;
}

/* Every client answers its recalls with @how. */
static void read_files(struct client *c, unsigned first, unsigned end, uint8_t how)
{
	for (unsigned i = first; i < end; i++) {
		struct cfs_open_rep rep;

		assert_int_equal(client_open(c, files[i], CFS_LEASE_SHARED, CFS_OPEN_KEEP, &rep),
				 0);
		assert_int_equal(cfs_le32_to_cpu(rep.lease), CFS_LEASE_SHARED);
		if (i % 16 == 0)
			fake_clock_advance_ms(&c->w->clock, 250);
		world_answer_all(c->w, how);
	}
}

static void test_shares(void **state)
{
	struct shard_test *t = *state;
	struct cfs_entry_rep entry;

	make_files(t);
	assert_int_equal(client_lookup(t->a, CFS_INO_ROOT, "f0", &entry), 0);
	read_files(t->a, 0, FILES, 0);
	assert_in_range(held(t->a), GOAL - 2 * CFS_BREAK_MAX, GOAL + CFS_BREAK_MAX);
	assert_null(cfs_lease_obj(&t->w->shard->leases, files[0]));
	assert_non_null(cfs_lease_get(&t->w->shard->leases,
				      &sess_find(t->w->shard, t->a->id)->leases, CFS_INO_ROOT));

	read_files(t->b, 0, 40, 0);
	assert_int_equal(held(t->b), 40);
	read_files(t->b, 40, FILES, 0);
	assert_in_range(held(t->a), GOAL / 2 - CFS_BREAK_MAX, GOAL / 2 + CFS_BREAK_MAX);
	assert_in_range(held(t->b), GOAL / 2 - CFS_BREAK_MAX, GOAL / 2 + CFS_BREAK_MAX);
	assert_int_equal(shard_test_stat(t).fenced, 0);
}

static void test_open_files_stay(void **state)
{
	struct shard_test *t = *state;
	const unsigned opened = GOAL + 16;

	make_files(t);
	read_files(t->a, 0, opened, CFS_BRKR_KEPT | CFS_BRKR_OPEN);
	assert_int_equal(shard_test_stat(t).file_leases, opened);
	assert_in_range(shard_test_stat(t).breaks_sent, 1, 8);
}

static void test_silent_holder_leaves_room(void **state)
{
	struct shard_test *t = *state;
	struct cfs_entry_rep entry;
	struct cfs_open_rep rep;
	unsigned opened = 0;

	make_files(t);
	while (!client_open(t->a, files[opened], CFS_LEASE_SHARED, CFS_OPEN_KEEP, &rep))
		opened++;
	assert_in_range(opened, GOAL, TABLE - TABLE / 8);
	assert_int_equal(client_open(t->a, files[opened], CFS_LEASE_SHARED, 0, &rep), CFS_E_GRACE);
	assert_int_equal(client_lookup(t->b, CFS_INO_ROOT, "f0", &entry), 0);
	assert_true(cfs_le32_to_cpu(entry.valid) & CFS_V_ENTRY);
	world_answer_all(t->w, 0);
	assert_int_equal(client_open(t->a, files[opened], CFS_LEASE_SHARED, 0, &rep), 0);
}

/* Whether the heartbeat is answered. */
static bool beat(struct client *c)
{
	client_send_cb(c, CFS_OP_HEARTBEAT, NULL, 0);
	if (!c->cb->n_sent)
		return false;
	fake_sent_free(fake_conn_take(c->cb));
	return true;
}

/* The seconds for which `a` stays alive while it owes `b` an answer. */
static unsigned stall(struct shard_test *t, uint32_t hello_flags)
{
	const uint64_t ino = client_create(t->a, CFS_INO_ROOT, "f", S_IFREG | 0644, 0, NULL);
	struct cfs_open_rep rep;
	unsigned seconds = 0;
	struct brk recall;
	uint64_t tag;

	cfs_shard_conn_hello(t->w->shard, &t->a->cb->conn, hello_flags);
	assert_int_equal(client_open(t->a, ino, CFS_LEASE_SHARED, 0, &rep), 0);
	tag = client_send(t->b, CFS_OP_OPEN, -1, t->buf, body_open(t->buf, ino, CFS_LEASE_EXCL, 0));
	client_break(t->a, &recall);
	for (; !shard_test_stat(t).fenced; seconds++) {
		client_no_reply(t->b);
		beat(t->a);
		assert_true(beat(t->b) && beat(t->c));
		fake_clock_advance_ms(&t->w->clock, 1000);
		world_settle(t->w);
	}
	fake_sent_free(recall.msg);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
	return seconds;
}

static void test_slow_recall(void **state)
{
	assert_in_range(stall(*state, CFS_HELLO_ANSWERS), 600, 612);
}

static void test_slow_recall_of_released_client(void **state)
{
	assert_in_range(stall(*state, 0), 10, 17);
}

static void test_planned_stop_closes_expired_sessions(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = client_create(t->a, CFS_INO_ROOT, "f", S_IFREG | 0644, 0, NULL);
	const uint64_t alive = t->a->id, locker = t->b->id, dead = t->c->id;
	const size_t len = body_lock(t->buf, ino, 1, 0, 10, CFS_LOCK_WRITE, false);

	assert_int_equal(client_reply(t->b, client_send(t->b, CFS_OP_LOCK, 0, t->buf, len), NULL),
			 0);
	assert_false(cfs_shard_retire(t->w->shard));
	for (unsigned seconds = 0; seconds < 20; seconds++) {
		assert_true(beat(t->a));
		fake_clock_advance_ms(&t->w->clock, 1000);
		world_settle(t->w);
	}
	assert_int_equal(shard_test_stat(t).fenced, 0);
	assert_true(cfs_shard_retire(t->w->shard));
	world_settle(t->w);
	assert_false(cfs_shard_retire(t->w->shard));
	assert_non_null(sess_find(t->w->shard, alive));
	assert_non_null(sess_find(t->w->shard, locker));
	assert_null(sess_find(t->w->shard, dead));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, shard_test_setup, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(test_shares),	    TEST(test_planned_stop_closes_expired_sessions),
		TEST(test_open_files_stay), TEST(test_silent_holder_leaves_room),
		TEST(test_slow_recall),	    TEST(test_slow_recall_of_released_client)
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
