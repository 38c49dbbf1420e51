// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * A silent session loses only what another one needs, after the stated waits, and must learn that
 * before it is served again (docs/internals/silence.md). Client a is cut off, and b goes on.
 */
#include "silence_test.h"

static void unwanted_state_is_kept_for_15_minutes(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", CFS_MK_LEASE);
	struct losses losses;

	expect_wait_s(t,
		      client_send(t->b, CFS_OP_MKNODE, 0, t->buf,
				  body_mknode(t->buf, ROOT, "other", REG, 0)),
		      10);
	assert_int_equal(client_call(t->b, CFS_OP_UNLINK, 0, t->buf,
				     body_unlink(t->buf, ROOT, "f", false, file, false), NULL, 0),
			 0);
	run_s(t, 900);
	assert_int_equal(client_getattr(t->a, file, NULL), CFS_E_GRACE);
	losses = resume(t, file);
	assert_int_equal(losses.lock, 0);
	assert_int_equal(losses.orphan, file);
	assert_int_equal(losses.mode, CFS_LEASE_EXCL);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	run_s(t, 935);
	assert_true(cfs_shard_session_gone(t->w->shard, t->a->id));
}

static void dirty_data_is_awaited_for_a_minute(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", CFS_MK_LEASE);

	run_s(t, 20);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	assert_null(revoke_find_doubt(t->w->shard, ROOT));
	expect_wait_s(t, send_open(t, file), 50);
	assert_non_null(revoke_find_doubt(t->w->shard, ROOT));
	assert_int_equal(resume(t, file).mode, CFS_LEASE_NONE);
	assert_non_null(revoke_find_doubt(t->w->shard, ROOT));
	report_clean(t->a, 0);
	assert_null(revoke_find_doubt(t->w->shard, ROOT));
}

static uint64_t send_lock_wait(struct shard_test *t, uint64_t file)
{
	return client_send(t->b, CFS_OP_LOCK, 0, t->buf,
			   body_lock(t->buf, file, 1, 0, 9, CFS_LOCK_WRITE, true));
}

static void a_lock_on_a_clean_file_is_kept_as_long(void **state)
{
	struct shard_test *t = *state;

	expect_wait_s(t, send_lock_wait(t, locked_file(t, "f", 0)), 70);
}

static void a_lock_lease_is_kept_as_long(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, 0, NULL);
	const size_t len = body_lock(t->buf, file, 1, 20, 29, CFS_LOCK_WRITE, false);

	t->buf[offsetof(struct cfs_lock_req, flags)] = CFS_LF_LEASE;
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len, NULL, 0), 0);
	expect_wait_s(t, send_lock_wait(t, file), 70);
}

static void the_absence_of_the_waiter_does_not_count(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", 0);

	run_s(t, 35);
	for (unsigned i = 0; i < 4 * 40; i++) {
		fake_clock_advance_ms(&t->w->clock, 250);
		world_settle(t->w);
	}
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	client_heartbeat(t->b);
	expect_wait_s(t, send_lock_wait(t, file), 60);
}

static void the_time_without_a_leader_does_not_count(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", 0);

	run_s(t, 65);
	world_new_leader(t->w);
	run_s(t, 20);
	expect_wait_s(t, send_lock_wait(t, file), 40);
}

static void a_recall_waits_for_the_returning_writer(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	const uint64_t tag = send_open(t, file);

	run_s(t, 60);
	assert_int_equal(resume(t, file).mode, CFS_LEASE_EXCL);
	client_no_reply(t->b);
	connect_resumable(t->a);
	shard_test_yield(t->a, CFS_BRK_DATA, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
}

/* A refusal would make the writer answer the recall without storing its data. */
static void a_late_reclaim_keeps_a_recalled_lease(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	uint64_t item;
	size_t len;

	send_open(t, file);
	len = body_lease(t->buf, file, CFS_LEASE_EXCL, 1, CFS_RECLAIM_LAST);
	assert_int_equal(call_cb(t->a, CFS_OP_RECLAIM, t->buf, len, &item), 0);
	assert_int_equal((uint8_t)item, CFS_LEASE_EXCL);
	client_no_reply(t->b);
}

static void only_a_current_clean_report_shortens_the_wait(void **state)
{
	struct shard_test *t = *state;
	const uint64_t clean = client_create(t->a, ROOT, "clean", REG, CFS_MK_LEASE, NULL);
	const uint64_t again = client_create(t->a, ROOT, "again", REG, CFS_MK_LEASE, NULL);

	report_clean(t->a, clean);
	report_clean(t->a, again);
	assert_int_equal(client_open(t->a, again, CFS_LEASE_EXCL, 0, NULL), 0);
	report_clean(t->a, again); /* that OPEN has overtaken it */
	expect_wait_s(t, send_open(t, clean), 10);
	expect_wait_s(t, send_open(t, again), 59);
}

static void a_failover_keeps_the_silence_and_its_losses(void **state)
{
	struct shard_test *t = *state;
	const uint64_t wanted = locked_file(t, "wanted", 0), kept = locked_file(t, "kept", 0);
	struct losses losses;

	run_s(t, 71);
	assert_int_equal(try_lock(t, t->b, wanted), 0);
	assert_false(cfs_shard_retire(t->w->shard));
	world_new_leader(t->w);
	assert_int_equal(t->w->shard->n_absent, 1);
	losses = resume(t, kept); /* in the grace period */
	assert_int_equal(losses.lock, wanted);
	assert_int_equal(losses.mode, CFS_LEASE_NONE);
	run_s(t, 5);
	client_heartbeat(t->a);
	run_s(t, 7);
	assert_int_equal(try_lock(t, t->b, kept), EAGAIN);
	/* It may have sent this before it knew of the loss. */
	client_send(t->a, CFS_OP_UNLINK, 1, t->buf,
		    body_unlink(t->buf, ROOT, "kept", false, 0, false));
	assert_true(t->a->worker->closed);
	assert_int_equal(client_lookup(t->b, ROOT, "kept", NULL), 0);
}

static void failovers_do_not_prolong_a_silence(void **state)
{
	struct shard_test *t = *state;

	run_s(t, 600);
	world_new_leader(t->w);
	run_s(t, 310);
	assert_false(cfs_shard_session_gone(t->w->shard, t->a->id));
	run_s(t, 25);
	assert_true(cfs_shard_session_gone(t->w->shard, t->a->id));
}

static void a_loss_during_the_resumption_restarts_it(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", 0);

	run_s(t, 71);
	assert_int_equal(step(t->a, CFS_RESUME_LOCKS, NULL), 0);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	run_s(t, 11);
	assert_int_equal(try_lock(t, t->b, file), 0);
	assert_int_equal(step(t->a, CFS_RESUME_DONE, NULL), CFS_E_SILENT);
	assert_int_equal(resume(t, file).lock, file);
}

static void hang_up(struct client *c)
{
	cfs_shard_conn_hung_up(c->w->shard, &c->cb->conn);
	client_disconnect(c, CFS_ROLE_CALLBACK);
}

static void an_ended_process_is_evicted(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);

	hang_up(t->a);
	expect_wait_s(t, send_open(t, file), 10);
	assert_true(cfs_shard_session_gone(t->w->shard, t->a->id));
}

static void an_announced_close_is_awaited_until_an_eviction(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	uint64_t tag;

	assert_int_equal(step(t->a, CFS_RESUME_LATER, NULL), 0);
	hang_up(t->a);
	tag = send_open(t, file);
	run_s(t, 30);
	cfs_shard_evict(t->w->shard, t->a->id);
	expect_wait_s(t, tag, 1);
}

static enum cfs_lease_mode reclaim_lapsed(struct shard_test *t, uint64_t file, uint64_t epoch)
{
	const size_t len = body_lease(t->buf, file, CFS_LEASE_EXCL, 1, CFS_RECLAIM_LAPSED);
	uint64_t item;

	memcpy(t->buf + len, &(cfs_le64){ cfs_cpu_to_le64(epoch) }, sizeof(epoch));
	assert_int_equal(call_cb(t->b, CFS_OP_RECLAIM, t->buf, len + sizeof(epoch), &item), 0);
	return (uint8_t)item;
}

static void a_plain_session_cannot_skip_a_leader(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->b, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	const uint64_t epoch = t->w->term;

	world_new_leader(t->w);
	world_new_leader(t->w);
	connect_resumable(t->b);
	assert_null(revoke_find_doubt(t->w->shard, file));
	assert_int_equal(reclaim_lapsed(t, file, epoch), CFS_LEASE_NONE);
	assert_non_null(revoke_find_doubt(t->w->shard, file));
	assert_int_equal(reclaim_lapsed(t, file, epoch + 1), CFS_LEASE_EXCL);
}

static bool sees_rival(struct client *c, uint64_t file)
{
	struct cfs_open_rep rep;

	assert_int_equal(client_open(c, file, CFS_LEASE_SHARED, CFS_OPEN_TEST_LOCKS, &rep), 0);
	return cfs_le32_to_cpu(rep.valid) & CFS_V_LOCKED;
}

static void an_open_reports_only_the_locks_of_others(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", 0);

	assert_false(sees_rival(t->a, file));
	assert_true(sees_rival(t->b, file));
}

static void balancing_waits_for_a_minute(void **state)
{
	struct shard_test *t = *state;

	client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	assert_false(cfs_shard_awaits_client(t->w->shard));
	run_s(t, 6);
	assert_true(cfs_shard_awaits_client(t->w->shard));
	run_s(t, 60);
	assert_true(cfs_shard_awaits_client(t->w->shard));
	run_s(t, 6);
	assert_false(cfs_shard_awaits_client(t->w->shard));
}

static void a_session_is_protected_before_its_first_heartbeat(void **state)
{
	const struct cfs_session_open_req req = { .nonce = "new", .slots = cfs_cpu_to_le32(1) };
	struct shard_test *t = *state;
	struct cfs_session_open_rep rep;

	t->c->id = 0;
	client_connect(t->c, CFS_ROLE_WORKER);
	cfs_shard_conn_hello(t->w->shard, &t->c->worker->conn, CFS_HELLO_RESUMES);
	assert_int_equal(client_call(t->c, CFS_OP_SESSION_OPEN, -1, &req, sizeof(req), &rep,
				     sizeof(rep)),
			 0);
	run_s(t, 100);
	assert_false(cfs_shard_session_gone(t->w->shard, cfs_le64_to_cpu(rep.session)));
}

/* After an outage, the first copy of a request can arrive behind its retransmission. */
static void a_delayed_copy_leaves_no_request_unanswered(void **state)
{
	struct shard_test *t = *state;
	struct fake_conn *current = t->b->worker;
	uint64_t tag;
	size_t len;

	client_create(t->a, ROOT, "f", REG, 0, NULL);
	len = body_mknode(t->buf, ROOT, "other", REG, 0);
	tag = client_send(t->b, CFS_OP_MKNODE, 0, t->buf, len);
	t->b->worker = NULL;
	client_connect(t->b, CFS_ROLE_WORKER);
	client_repeat(t->b, CFS_OP_MKNODE, 0, t->buf, len);
	client_disconnect(t->b, CFS_ROLE_WORKER);
	t->b->worker = current;
	assert_int_equal(client_reply(t->b, tag, NULL), CFS_E_GRACE);
}

#define STORY(test) cmocka_unit_test_setup_teardown(test, setup_silence, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STORY(unwanted_state_is_kept_for_15_minutes),
		STORY(dirty_data_is_awaited_for_a_minute),
		STORY(a_lock_on_a_clean_file_is_kept_as_long),
		STORY(a_lock_lease_is_kept_as_long),
		STORY(the_absence_of_the_waiter_does_not_count),
		STORY(the_time_without_a_leader_does_not_count),
		STORY(a_recall_waits_for_the_returning_writer),
		STORY(a_late_reclaim_keeps_a_recalled_lease),
		STORY(only_a_current_clean_report_shortens_the_wait),
		STORY(a_failover_keeps_the_silence_and_its_losses),
		STORY(failovers_do_not_prolong_a_silence),
		STORY(a_loss_during_the_resumption_restarts_it),
		STORY(an_ended_process_is_evicted),
		STORY(an_announced_close_is_awaited_until_an_eviction),
		STORY(a_plain_session_cannot_skip_a_leader),
		STORY(an_open_reports_only_the_locks_of_others),
		STORY(balancing_waits_for_a_minute),
		STORY(a_delayed_copy_leaves_no_request_unanswered),
		STORY(a_session_is_protected_before_its_first_heartbeat),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
