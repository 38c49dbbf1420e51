// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves: a holder that declines a recall writes first, and delays the others only within bounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/leader/lease.h"

#include <sys/stat.h>

static uint64_t file;

static uint32_t open_now(struct client *c, enum cfs_lease_mode want)
{
	struct cfs_open_rep rep;

	return client_open(c, file, want, CFS_OPEN_KEEP, &rep);
}

static uint64_t ask(struct shard_test *t, struct client *c, enum cfs_lease_mode want,
		    uint32_t flags)
{
	return client_send(c, CFS_OP_OPEN, -1, t->buf, body_open(t->buf, file, want, flags));
}

/* Every client answers its recalls with @how. Returns the status of the request. */
static uint32_t finish(struct client *c, uint64_t tag, uint8_t how)
{
	world_answer_all(c->w, how | CFS_BRKR_OPEN);
	return client_reply(c, tag, NULL);
}

static void end_respite(struct shard_test *t)
{
	fake_clock_advance_ms(&t->w->clock, CFS_RESPITE_NS / CFS_NSEC_PER_MSEC);
}

static uint32_t try_writing(struct shard_test *t, uint32_t flags, uint8_t how)
{
	end_respite(t);
	return finish(t->b, ask(t, t->b, CFS_LEASE_EXCL, flags), how);
}

static int setup(void **state)
{
	const int rc = shard_test_setup(state);
	struct shard_test *t = *state;

	file = client_create(t->c, CFS_INO_ROOT, "file", S_IFREG | 0644, 0, NULL);
	assert_int_equal(open_now(t->a, CFS_LEASE_SHARED), 0);
	return rc;
}

static void decline_and_take_lease(struct shard_test *t)
{
	const uint64_t writer = ask(t, t->b, CFS_LEASE_EXCL, 0);
	const uint64_t holder = ask(t, t->a, CFS_LEASE_EXCL, CFS_OPEN_MAPPED);

	assert_int_equal(finish(t->b, writer, CFS_BRKR_DECLINED), CFS_E_GRACE);
	assert_int_equal(finish(t->a, holder, 0), 0);
}

static void the_writer_comes_before_readers(void **state)
{
	struct shard_test *t = *state;

	decline_and_take_lease(t);
	assert_int_equal(open_now(t->c, CFS_LEASE_SHARED), CFS_E_GRACE);
	assert_int_equal(open_now(t->a, CFS_LEASE_SHARED), 0);
	assert_int_equal(try_writing(t, 0, 0), 0);
	assert_int_equal(finish(t->c, ask(t, t->c, CFS_LEASE_SHARED, 0), 0), 0);
}

static void a_recalled_writer_starts_another_open(void **state)
{
	struct shard_test *t = *state;
	struct cfs_open_rep rep;

	assert_int_equal(open_now(t->b, CFS_LEASE_SHARED), 0);
	decline_and_take_lease(t);
	assert_int_equal(client_open(t->b, file, CFS_LEASE_EXCL, CFS_OPEN_KEEP, &rep), 0);
	assert_int_equal(cfs_le32_to_cpu(rep.lease), CFS_LEASE_NONE);
	client_no_break(t->a);
	end_respite(t);
	ask(t, t->b, CFS_LEASE_EXCL, 0);
	client_no_reply(t->b);
	shard_test_yield(t->a, CFS_BRK_DATA | CFS_BRK_ATTR, 0);
}

static void readers_go_on_if_the_writer_has_left(void **state)
{
	struct shard_test *t = *state;

	decline_and_take_lease(t);
	fake_clock_advance_ms(&t->w->clock, CFS_DECLINED_NS / CFS_NSEC_PER_MSEC);
	assert_int_equal(finish(t->c, ask(t, t->c, CFS_LEASE_SHARED, 0), 0), 0);
}

static void a_truncation_is_applied_only_when_repeated(void **state)
{
	struct shard_test *t = *state;
	const size_t len = body_truncate(t->buf, file, 7);
	uint64_t tag = client_send(t->b, CFS_OP_SETATTR, 0, t->buf, len);
	struct cfs_attr_rep rep;

	assert_int_equal(finish(t->b, tag, CFS_BRKR_DECLINED), CFS_E_GRACE);
	assert_int_equal(client_getattr(t->c, file, &rep), 0);
	assert_int_equal(cfs_le64_to_cpu(rep.attr.size), 0);
	end_respite(t);
	tag = client_repeat(t->b, CFS_OP_SETATTR, 0, t->buf, len);
	client_no_reply(t->b);
	assert_int_equal(finish(t->b, tag, 0), 0);
	assert_int_equal(client_getattr(t->c, file, &rep), 0);
	assert_int_equal(cfs_le64_to_cpu(rep.attr.size), 7);
}

static void each_lease_has_a_limit(void **state)
{
	struct shard_test *t = *state;

	for (unsigned lease = 0; lease < 2; lease++) {
		for (unsigned i = 0; i < CFS_DECLINES_MAX; i++)
			assert_int_equal(try_writing(t, 0, CFS_BRKR_DECLINED), CFS_E_GRACE);
		assert_int_equal(try_writing(t, 0, CFS_BRKR_DECLINED), 0);
		assert_int_equal(finish(t->a, ask(t, t->a, CFS_LEASE_SHARED, 0), 0), 0);
	}
}

static void queued_writers_share_one_decline(void **state)
{
	struct shard_test *t = *state;
	uint64_t writers[CFS_DECLINES_MAX + 1];

	for (size_t i = 0; i <= CFS_DECLINES_MAX; i++)
		writers[i] = ask(t, t->b, CFS_LEASE_EXCL, 0);
	for (size_t i = 0; i <= CFS_DECLINES_MAX; i++)
		assert_int_equal(finish(t->b, writers[i], CFS_BRKR_DECLINED), CFS_E_GRACE);
	assert_int_equal(try_writing(t, 0, CFS_BRKR_DECLINED), CFS_E_GRACE);
}

static void each_file_awaits_its_writer(void **state)
{
	struct shard_test *t = *state;
	const uint64_t first = file;

	decline_and_take_lease(t);
	file = client_create(t->c, CFS_INO_ROOT, "second", S_IFREG | 0644, 0, NULL);
	assert_int_equal(open_now(t->a, CFS_LEASE_SHARED), 0);
	decline_and_take_lease(t);
	file = first;
	assert_int_equal(open_now(t->c, CFS_LEASE_SHARED), CFS_E_GRACE);
}

static void another_mapping_is_not_put_off(void **state)
{
	struct shard_test *t = *state;

	assert_int_equal(try_writing(t, 0, CFS_BRKR_DECLINED), CFS_E_GRACE);
	assert_int_equal(try_writing(t, CFS_OPEN_MAPPED, CFS_BRKR_DECLINED), 0);
}

static void a_holder_that_has_declined_is_not_put_off(void **state)
{
	struct shard_test *t = *state;

	assert_int_equal(open_now(t->b, CFS_LEASE_SHARED), 0);
	assert_int_equal(try_writing(t, 0, CFS_BRKR_DECLINED), CFS_E_GRACE);
	assert_int_equal(finish(t->a, ask(t, t->a, CFS_LEASE_EXCL, 0), CFS_BRKR_DECLINED), 0);
}

static void a_recalled_holder_truncates_before_it_answers(void **state)
{
	struct shard_test *t = *state;
	const uint64_t other =
		client_send(t->b, CFS_OP_SETATTR, 0, t->buf, body_truncate(t->buf, file, 7));
	const uint64_t own =
		client_send(t->a, CFS_OP_SETATTR, 0, t->buf, body_truncate(t->buf, file, 9));

	for (unsigned i = 0; i < 2; i++) /* its creator has the attributes */
		shard_test_yield(t->c, CFS_BRK_ATTR, 0);
	assert_int_equal(client_reply(t->a, own, NULL), 0);
	client_no_reply(t->b);
	assert_int_equal(finish(t->b, other, 0), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_writer_comes_before_readers),
		TEST(a_recalled_writer_starts_another_open),
		TEST(readers_go_on_if_the_writer_has_left),
		TEST(a_truncation_is_applied_only_when_repeated),
		TEST(each_lease_has_a_limit),
		TEST(queued_writers_share_one_decline),
		TEST(each_file_awaits_its_writer),
		TEST(another_mapping_is_not_put_off),
		TEST(a_holder_that_has_declined_is_not_put_off),
		TEST(a_recalled_holder_truncates_before_it_answers),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
