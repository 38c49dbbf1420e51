// SPDX-License-Identifier: MIT
/* lane: gate */
/* A new leader knows what each session may have dirty (docs/internals/silence.md). */
#include "silence_test.h"

#include "server/leader/lease/marks.h"

static enum cfs_mark_kind stored_mark(struct shard_test *t, const struct client *c, uint64_t ino)
{
	enum cfs_mark_kind kind = CFS_MARK_NONE;
	uint64_t found = ino;

	return cfs_meta_next_mark(t->w->meta, c->id, &found, &kind) || found != ino ?
		       CFS_MARK_NONE :
		       kind;
}

static uint64_t entries(struct shard_test *t)
{
	return shard_test_stat(t).batches;
}

static uint64_t dirty_file(struct shard_test *t, const char *name)
{
	return client_create(t->a, ROOT, name, REG, CFS_MK_LEASE, NULL);
}

static uint64_t unleased_file(struct shard_test *t, const char *name)
{
	return client_create(t->a, ROOT, name, REG, 0, NULL);
}

/* Both clients go on. */
static void idle_s(struct shard_test *t, unsigned seconds)
{
	for (unsigned i = 0; i < seconds; i++) {
		run_s(t, 1);
		client_heartbeat(t->a);
	}
}

static enum cfs_lease_mode reclaim(struct shard_test *t, struct client *c, uint64_t ino,
				   enum cfs_lease_mode mode)
{
	uint64_t item;

	assert_int_equal(call_cb(c, CFS_OP_RECLAIM, t->buf,
				 body_lease(t->buf, ino, mode, 0, CFS_RECLAIM_LAST), &item),
			 0);
	return (uint8_t)item;
}

/* Only b returns. */
static void fail_over(struct shard_test *t)
{
	world_new_leader(t->w);
	reclaim(t, t->b, ROOT, CFS_LEASE_NONE);
}

static void a_create_is_marked_in_its_own_entry(void **state)
{
	struct shard_test *t = *state;
	const uint64_t before = entries(t), file = dirty_file(t, "f");

	assert_int_equal(stored_mark(t, t->a, file), CFS_MARK_LEASE);
	assert_int_equal(client_open(t->a, file, CFS_LEASE_EXCL, 0, NULL), 0);
	idle_s(t, 10);
	assert_int_equal(entries(t) - before, 1);
	assert_int_equal(stored_mark(t, t->a, file), CFS_MARK_LEASE);
}

static void clean_files_are_cleared_together_and_marked_before_a_rewrite(void **state)
{
	struct shard_test *t = *state;
	const uint64_t files[] = { dirty_file(t, "f"), dirty_file(t, "g") };
	uint64_t before = entries(t), tag;

	report_clean(t->a, files[0]);
	report_clean(t->a, files[1]);
	idle_s(t, 3);
	assert_int_equal(stored_mark(t, t->a, files[0]), CFS_MARK_NONE);
	assert_int_equal(stored_mark(t, t->a, files[1]), CFS_MARK_NONE);
	assert_int_equal(entries(t) - before, 1);

	t->w->manual = true;
	tag = client_send(t->a, CFS_OP_OPEN, -1, t->buf,
			  body_open(t->buf, files[0], CFS_LEASE_EXCL, 0));
	client_no_reply(t->a);
	fake_log_commit_all(&t->w->log);
	assert_int_equal(client_reply(t->a, tag, NULL), 0);
	assert_int_equal(stored_mark(t, t->a, files[0]), CFS_MARK_LEASE);
	assert_int_equal(entries(t) - before, 2);
}

static void a_new_writer_replaces_the_mark(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = dirty_file(t, "f");
	const uint64_t tag = client_send(t->b, CFS_OP_OPEN, -1, t->buf,
					 body_open(t->buf, file, CFS_LEASE_EXCL, 0));

	world_answer_all(t->w, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
	assert_int_equal(stored_mark(t, t->a, file), CFS_MARK_NONE);
	assert_int_equal(stored_mark(t, t->b, file), CFS_MARK_LEASE);
}

static void a_dirty_file_and_its_locks_outlast_failovers(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", CFS_MK_LEASE);
	uint64_t tag;

	fail_over(t);
	run_s(t, 20);
	fail_over(t);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	tag = send_open(t, file);
	run_s(t, 30);
	assert_int_equal(resume(t, file).mode, CFS_LEASE_EXCL);
	client_no_reply(t->b);
	connect_resumable(t->a);
	shard_test_yield(t->a, CFS_BRK_DATA, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
}

static void failovers_do_not_prolong_the_wait_and_undo_no_revocation(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = dirty_file(t, "f");

	run_s(t, 40);
	fail_over(t);
	expect_wait_s(t, send_open(t, file), 30);
	fail_over(t);
	assert_int_equal(resume(t, file).mode, CFS_LEASE_NONE);
}

static void a_long_silence_gets_a_last_lease_time(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = dirty_file(t, "f");

	run_s(t, 300);
	fail_over(t);
	expect_wait_s(t, send_open(t, file), 10);
}

static uint32_t delegate(struct client *c, uint64_t dir)
{
	const cfs_le64 ino = cfs_cpu_to_le64(dir);

	return client_call(c, CFS_OP_DELEGATE, -1, &ino, sizeof(ino), NULL, 0);
}

static void only_unmarked_inodes_are_read_in_the_grace_period(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dirty = dirty_file(t, "dirty"), clean = unleased_file(t, "clean");
	const uint64_t dir = client_create(t->a, ROOT, "d", S_IFDIR | 0755, 0, NULL);
	struct cfs_attr_rep rep;

	assert_int_equal(delegate(t->a, dir), 0);
	world_new_leader(t->w);
	assert_int_equal(client_getattr(t->b, clean, NULL), CFS_E_GRACE);
	reclaim(t, t->b, ROOT, CFS_LEASE_NONE);
	assert_true(shard_test_stat(t).grace);
	assert_int_equal(client_lookup(t->b, ROOT, "clean", NULL), 0);
	assert_int_equal(client_getattr(t->b, clean, &rep), 0);
	assert_int_equal(rep.valid, 0); /* a might still claim its exclusive lease */
	assert_int_equal(client_open(t->b, clean, CFS_LEASE_SHARED, 0, NULL), 0);

	assert_int_equal(client_open(t->b, clean, CFS_LEASE_EXCL, 0, NULL), CFS_E_GRACE);
	assert_int_equal(client_getattr(t->b, dirty, NULL), CFS_E_GRACE);
	assert_int_equal(client_open(t->b, dirty, CFS_LEASE_SHARED, 0, NULL), CFS_E_GRACE);
	assert_int_equal(client_lookup(t->b, dir, "pending", NULL), CFS_E_GRACE);
}

/* A refused lease would cost b the pages that it has stored to through a mapping. */
static void an_outdated_mark_refuses_no_claim(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = dirty_file(t, "f"), tag = send_open(t, file);

	shard_test_yield(t->a, CFS_BRK_DATA, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
	world_new_leader(t->w);
	assert_int_equal(stored_mark(t, t->a, file), CFS_MARK_LEASE);
	assert_int_equal(reclaim(t, t->b, file, CFS_LEASE_SHARED), CFS_LEASE_SHARED);
	assert_int_equal(stored_mark(t, t->a, file), CFS_MARK_NONE);
}

static void an_unclaimed_mark_leaves_no_lease(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = dirty_file(t, "f");

	fail_over(t);
	reclaim(t, t->a, file, CFS_LEASE_SHARED);
	assert_int_equal(client_open(t->b, file, CFS_LEASE_SHARED, 0, NULL), 0);
	client_no_break(t->a);
}

static void a_reclaimed_clean_file_stays_unmarked(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = dirty_file(t, "f");

	report_clean(t->a, file);
	idle_s(t, 3);
	fail_over(t);
	assert_int_equal(reclaim(t, t->a, file, CFS_LEASE_EXCL), CFS_LEASE_EXCL);
	expect_wait_s(t, send_open(t, file), 10);
}

static void rival_delegations_log_one_mark_each(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = client_create(t->a, ROOT, "d", S_IFDIR | 0755, 0, NULL);
	const size_t len = body_lease(t->buf, dir, CFS_LEASE_NONE, 0, 0);
	const cfs_le64 ino = cfs_cpu_to_le64(dir);
	uint64_t first, second;

	assert_int_equal(client_call(t->a, CFS_OP_LEASE_RETURN, -1, t->buf, len, NULL, 0), 0);
	t->w->manual = true;
	first = client_send(t->a, CFS_OP_DELEGATE, -1, &ino, sizeof(ino));
	second = client_send(t->b, CFS_OP_DELEGATE, -1, &ino, sizeof(ino));
	fake_log_commit_all(&t->w->log);
	assert_int_equal(client_reply(t->a, first, NULL), CFS_E_GRACE);
	assert_int_equal(client_reply(t->b, second, NULL), 0);
	assert_int_equal(stored_mark(t, t->a, dir), CFS_MARK_NONE);
	assert_int_equal(stored_mark(t, t->b, dir), CFS_MARK_LEASE);
}

static void marks_end_with_their_session(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = dirty_file(t, "f");

	assert_int_equal(client_call(t->a, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0), 0);
	assert_int_equal(stored_mark(t, t->a, file), CFS_MARK_NONE);
	assert_false(cfs_meta_marks_are_complete(t->w->meta, t->a->id));
	assert_int_equal(t->w->shard->marks.table.n, 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_silence, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(a_create_is_marked_in_its_own_entry),
		TEST(clean_files_are_cleared_together_and_marked_before_a_rewrite),
		TEST(a_new_writer_replaces_the_mark),
		TEST(a_dirty_file_and_its_locks_outlast_failovers),
		TEST(failovers_do_not_prolong_the_wait_and_undo_no_revocation),
		TEST(a_long_silence_gets_a_last_lease_time),
		TEST(only_unmarked_inodes_are_read_in_the_grace_period),
		TEST(an_outdated_mark_refuses_no_claim),
		TEST(an_unclaimed_mark_leaves_no_lease),
		TEST(a_reclaimed_clean_file_stays_unmarked),
		TEST(rival_delegations_log_one_mark_each),
		TEST(marks_end_with_their_session),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
