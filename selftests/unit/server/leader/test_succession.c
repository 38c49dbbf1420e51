// SPDX-License-Identifier: MIT
/* lane: gate */
/* A gateway's locks reach its successor, and a single writer fences its predecessor. */
#include "silence_test.h"

#include "server/leader/session/session.h"
#include "server/meta/locks/proxy_locks.h"
#include "server/meta/writers.h"

enum { TAG = 7, OTHER_TAG = 8, LEASE_S = 10 };

static void close_session(struct client *c)
{
	assert_int_equal(client_call(c, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0), 0);
}

/* Opens another session for the client, as a new process with the same name would. */
static uint32_t reopen(struct client *c, const struct cfs_writer_claim *claim)
{
	static uint64_t n_opened;
	const size_t len = strlen(c->name);
	struct cfs_session_open_req req = { .slots = cfs_cpu_to_le32(WORLD_SLOTS),
					    .name_len = cfs_cpu_to_le32((uint32_t)len) };
	uint8_t body[sizeof(req) + sizeof(c->name) + sizeof(*claim)];
	struct cfs_session_open_rep rep;

	n_opened++;
	memcpy(req.nonce + sizeof(n_opened), &n_opened, sizeof(n_opened));
	memcpy(body, &req, sizeof(req));
	memcpy(body + sizeof(req), c->name, len);
	if (claim)
		memcpy(body + sizeof(req) + len, claim, sizeof(*claim));
	c->id = 0;
	memset(c->seq, 0, sizeof(c->seq));
	client_connect(c, CFS_ROLE_WORKER);
	assert_int_equal(client_call(c, CFS_OP_SESSION_OPEN, -1, body,
				     sizeof(req) + len + (claim ? sizeof(*claim) : 0), &rep,
				     sizeof(rep)),
			 0);
	c->id = cfs_le64_to_cpu(rep.session);
	connect_resumable(c);
	client_heartbeat(c);
	return cfs_le32_to_cpu(rep.flags);
}

static void fail_over(struct shard_test *t)
{
	world_new_leader(t->w);
	assert_int_equal(call_cb(t->b, CFS_OP_RECLAIM, t->buf,
				 body_lease(t->buf, 0, CFS_LEASE_NONE, 0, CFS_RECLAIM_LAST), NULL),
			 0);
}

/* ---- gateways ---- */

struct wish {
	uint64_t owner, start, end;
	enum cfs_lock_kind kind;
	uint32_t tag;
};

static const struct wish usual = { 1, 0, 9, CFS_LOCK_WRITE, TAG };

static uint32_t proxy_lock(struct client *c, uint64_t file, struct wish wish, uint8_t flags)
{
	struct cfs_lock_req req;

	body_lock(&req, file, wish.owner, wish.start, wish.end, wish.kind, false);
	req.pid = cfs_cpu_to_le32(CFS_PID_PROXY | wish.tag);
	req.flags = flags;
	return client_call(c, CFS_OP_LOCK, 0, &req, sizeof(req), NULL, 0);
}

static uint32_t reclaim(struct client *c, uint64_t file, struct wish wish)
{
	wish.owner += 100; /* The successor has other owners. */
	return proxy_lock(c, file, wish, CFS_LF_RECLAIM);
}

static uint64_t proxy_locked_file(struct shard_test *t, const char *name)
{
	const uint64_t file = client_create(t->a, ROOT, name, REG, 0, NULL);

	assert_int_equal(proxy_lock(t->a, file, usual, 0), 0);
	return file;
}

static void locks_pass_through_a_keeper(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = proxy_locked_file(t, "f"), plain = locked_file(t, "g", 0);

	close_session(t->a);
	assert_int_equal(try_lock(t, t->b, plain), 0);
	fail_over(t);
	assert_false(shard_test_stat(t).grace);
	run_s(t, 12 * LEASE_S);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	reopen(t->a, NULL);
	assert_int_equal(reclaim(t->a, file, (struct wish){ 1, 0, 9, CFS_LOCK_WRITE, OTHER_TAG }),
			 EAGAIN);
	assert_int_equal(reclaim(t->a, file, usual), 0);
	assert_int_equal(reclaim(t->a, file, usual), 0);
	run_s(t, 1);
	assert_int_equal(shard_test_stat(t).sessions, 2);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	assert_int_equal(proxy_lock(t->a, file, (struct wish){ 101, 0, 9, CFS_LOCK_UNLOCK, 0 }, 0),
			 0);
	assert_int_equal(try_lock(t, t->b, file), 0);
}

static void expect_held_for_s(struct shard_test *t, uint64_t file, unsigned seconds)
{
	const uint64_t tag = client_send(t->b, CFS_OP_LOCK, 0, t->buf,
					 body_lock(t->buf, file, 1, 0, 9, CFS_LOCK_WRITE, true));

	expect_wait_s(t, tag, seconds);
	assert_int_equal(client_call(t->b, CFS_OP_LOCK, 0, t->buf,
				     body_lock(t->buf, file, 1, 0, 9, CFS_LOCK_UNLOCK, false), NULL,
				     0),
			 0);
	reopen(t->a, NULL);
	assert_int_equal(reclaim(t->a, file, usual), ENOLCK);
}

/* ---- the kernel's NFS server ---- */

static uint32_t knfsd_lock(struct shard_test *t, uint64_t file, enum cfs_lock_kind kind)
{
	struct cfs_lock_req req;

	body_lock(&req, file, 1, 0, 9, kind, false);
	req.pid = cfs_cpu_to_le32(CFS_PID_KNFSD);
	return client_call(t->a, CFS_OP_LOCK, 0, &req, sizeof(req), NULL, 0);
}

static uint64_t send_lock(struct shard_test *t, uint64_t file, uint64_t start, bool waits)
{
	return client_send(t->b, CFS_OP_LOCK, 0, t->buf,
			   body_lock(t->buf, file, 1, start, start, CFS_LOCK_WRITE, waits));
}

static void a_kernel_server_is_asked_before_a_refusal(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, 0, NULL);
	struct brk wanted;

	assert_int_equal(knfsd_lock(t, file, CFS_LOCK_WRITE), 0);
	assert_int_equal(client_reply(t->b, send_lock(t, file, 10, false), NULL), 0);
	client_no_break(t->a);

	uint64_t tag = send_lock(t, file, 0, false);

	client_no_reply(t->b);
	shard_test_yield(t->a, CFS_BRK_WANTED, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), EAGAIN);

	tag = send_lock(t, file, 0, false);
	client_break(t->a, &wanted);
	assert_int_equal(knfsd_lock(t, file, CFS_LOCK_UNLOCK), 0);
	client_answer(t->a, &wanted, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
}

static void a_waiter_keeps_asking_a_kernel_server(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, 0, NULL);

	assert_int_equal(knfsd_lock(t, file, CFS_LOCK_WRITE), 0);
	const uint64_t tag = send_lock(t, file, 0, true);

	for (unsigned i = 0; i < 3; i++) {
		shard_test_yield(t->a, CFS_BRK_WANTED, 0);
		client_heartbeat(t->a);
		run_s(t, LEASE_S / 2 + 1);
	}
	client_no_reply(t->b);
	assert_int_equal(knfsd_lock(t, file, CFS_LOCK_UNLOCK), 0);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
}

/* ---- the hold ---- */

static void a_failover_does_not_prolong_the_hold(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = proxy_locked_file(t, "f");

	close_session(t->a);
	run_s(t, 100);
	client_create(t->b, ROOT, "g", REG, 0, NULL); /* The log learns the time. */
	fail_over(t);
	expect_held_for_s(t, file, CFS_PROXY_HOLD_S - 100);
}

static void a_silent_gateway_keeps_its_locks_as_long(void **state)
{
	struct shard_test *t = *state;

	expect_held_for_s(t, proxy_locked_file(t, "f"), LEASE_S + CFS_PROXY_HOLD_S);
}

static void a_reclaim_ends_a_predecessor_only_after_its_lease(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = proxy_locked_file(t, "f");

	reopen(t->a, NULL);
	for (unsigned second = 0; second <= LEASE_S + 1; second++) {
		assert_int_equal(reclaim(t->a, file, usual), EAGAIN);
		client_heartbeat(t->a);
		run_s(t, 1);
	}
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	assert_int_equal(reclaim(t->a, file, usual), 0);
}

static void beat_as_gateway(struct client *c)
{
	struct cfs_msg msg = { 0 };

	cfs_hdr_init(&msg.hdr, CFS_OP_HEARTBEAT);
	msg.hdr.session = cfs_cpu_to_le64(c->id);
	msg.hdr.status = cfs_cpu_to_le32(CFS_BEAT_GATEWAY);
	cfs_shard_msg(c->w->shard, &c->cb->conn, &msg);
	fake_sent_free(fake_conn_take(c->cb));
}

static void only_a_gateway_takes_over_the_dirty_files_of_its_name(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, CFS_MK_LEASE, NULL);
	uint64_t tag;

	assert_int_equal(proxy_lock(t->a, file, usual, 0), 0);
	fail_over(t);
	run_s(t, LEASE_S + 2);
	tag = send_open(t, file);
	reopen(t->a, NULL);
	beat_as_gateway(t->b);
	run_s(t, 2);
	client_no_reply(t->b);
	beat_as_gateway(t->a);
	run_s(t, 1);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
}

static void an_eviction_ends_the_hold(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = proxy_locked_file(t, "f");

	close_session(t->a);
	assert_true(cfs_shard_evict(
		t->w->shard,
		cfs_list_entry(t->w->shard->sess_list.prev, struct shard_sess, link)->id));
	run_s(t, 1);
	reopen(t->a, NULL);
	assert_int_equal(reclaim(t->a, file, usual), ENOLCK);
	assert_int_equal(try_lock(t, t->b, file), 0);
}

static void a_new_lock_of_the_successor_releases_the_rest(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = proxy_locked_file(t, "f");

	close_session(t->a);
	assert_int_equal(proxy_lock(t->b, file, (struct wish){ 1, 20, 29, CFS_LOCK_READ, TAG }, 0),
			 0);
	run_s(t, 1);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
	reopen(t->a, NULL);
	assert_int_equal(proxy_lock(t->a, file, (struct wish){ 1, 30, 39, CFS_LOCK_READ, TAG }, 0),
			 0);
	run_s(t, 1);
	assert_int_equal(try_lock(t, t->b, file), 0);
}

static void owners_find_their_own_read_locks(void **state)
{
	const struct wish wide = { 1, 0, 99, CFS_LOCK_READ, TAG },
			  narrow = { 2, 0, 9, CFS_LOCK_READ, TAG };
	struct shard_test *t = *state;
	const uint64_t file = client_create(t->a, ROOT, "f", REG, 0, NULL);

	assert_int_equal(proxy_lock(t->a, file, wide, 0), 0);
	assert_int_equal(proxy_lock(t->a, file, narrow, 0), 0);
	/* The reply to this upgrade has not reached the gateway's client. */
	assert_int_equal(proxy_lock(t->a, file, (struct wish){ 1, 50, 59, CFS_LOCK_WRITE, TAG }, 0),
			 0);
	close_session(t->a);
	reopen(t->a, NULL);
	assert_int_equal(reclaim(t->a, file, narrow), 0);
	assert_int_equal(reclaim(t->a, file, wide), 0);
	run_s(t, 1);
	assert_int_equal(shard_test_stat(t).sessions, 2);
}

static void without_kept_locks_a_reclaim_is_a_new_lock(void **state)
{
	struct shard_test *t = *state;
	const uint64_t file = locked_file(t, "f", 0);

	close_session(t->a);
	assert_int_equal(shard_test_stat(t).sessions, 1);
	reopen(t->a, NULL);
	assert_int_equal(reclaim(t->a, file, usual), 0);
	assert_int_equal(try_lock(t, t->b, file), EAGAIN);
}

/* ---- single writers ---- */

static struct cfs_writer_claim claim_of(uint64_t dir, uint64_t token)
{
	return (struct cfs_writer_claim){ cfs_cpu_to_le64(dir), cfs_cpu_to_le64(token) };
}

/* Returns the verdict. The writer must then be the client with the name @expected. */
static uint32_t become_writer(struct client *c, struct cfs_writer_claim claim, bool resumes,
			      char expected)
{
	const struct {
		struct cfs_writer_req req;
		char name;
	} body = { { claim, cfs_cpu_to_le32(resumes), cfs_cpu_to_le32(1) }, c->name[0] };
	struct {
		struct cfs_writer_rep rep;
		char name;
	} reply;

	assert_int_equal(client_call(c, CFS_OP_WRITER, 0, &body, sizeof(body.req) + 1, &reply,
				     sizeof(reply.rep) + 1),
			 0);
	assert_int_equal(reply.name, expected);
	return cfs_le32_to_cpu(reply.rep.verdict);
}

static void a_silent_writer_is_replaced_and_can_then_only_read(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = client_create(t->a, ROOT, "d", S_IFDIR | 0755, 0, NULL);
	const uint64_t file = client_create(t->a, dir, "f", REG, 0, NULL);
	const struct cfs_writer_claim old = claim_of(dir, 1), new = claim_of(dir, 2);

	assert_int_equal(become_writer(t->a, old, false, 'a'), CFS_WRITER_GRANTED);
	for (unsigned second = 0; second < 7 * LEASE_S; second++) {
		assert_int_equal(become_writer(t->b, new, false, 'a'), CFS_WRITER_BUSY);
		run_s(t, 1);
	}
	assert_non_null(sess_find(t->w->shard, t->a->id));
	assert_int_equal(become_writer(t->b, new, false, 'a'), CFS_WRITER_BUSY);
	assert_int_equal(become_writer(t->b, new, false, 'b'), CFS_WRITER_GRANTED);

	assert_int_equal(reopen(t->a, &old), CFS_SESSION_DEPOSED);
	close_session(t->b);
	world_new_leader(t->w);
	assert_int_equal(call_cb(t->a, CFS_OP_RECLAIM, t->buf,
				 body_lease(t->buf, 0, CFS_LEASE_NONE, 0, CFS_RECLAIM_LAST), NULL),
			 0);
	assert_int_equal(client_open(t->a, file, CFS_LEASE_EXCL, 0, NULL), EROFS);
	assert_int_equal(try_lock(t, t->a, file), EROFS);
	assert_int_equal(client_open(t->a, file, CFS_LEASE_SHARED, 0, NULL), 0);
	reopen(t->a, NULL);
	assert_int_equal(become_writer(t->a, old, true, 'b'), CFS_WRITER_REPLACED);
}

static void a_writer_outlasts_its_sessions_but_not_its_directory(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = client_create(t->b, ROOT, "d", S_IFDIR | 0755, 0, NULL);
	const struct cfs_writer_claim claim = claim_of(dir, 1);

	assert_int_equal(become_writer(t->a, claim, false, 'a'), CFS_WRITER_GRANTED);
	close_session(t->a);
	assert_int_equal(reopen(t->a, &claim), 0);
	assert_int_equal(become_writer(t->b, claim_of(dir, 2), false, 'a'), CFS_WRITER_BUSY);
	assert_int_equal(client_call(t->b, CFS_OP_UNLINK, 0, t->buf,
				     body_unlink(t->buf, ROOT, "d", true, 0, false), NULL, 0),
			 0);
	assert_int_equal(cfs_meta_writer_role(t->w->meta, t->a->id, NULL), CFS_WRITER_DEPOSED);
	close_session(t->a);
	assert_int_equal(cfs_meta_writer_role(t->w->meta, t->a->id, NULL), CFS_WRITER_NO_CLAIM);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup_silence, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(locks_pass_through_a_keeper),
		TEST(a_failover_does_not_prolong_the_hold),
		TEST(a_silent_gateway_keeps_its_locks_as_long),
		TEST(a_reclaim_ends_a_predecessor_only_after_its_lease),
		TEST(only_a_gateway_takes_over_the_dirty_files_of_its_name),
		TEST(an_eviction_ends_the_hold),
		TEST(a_new_lock_of_the_successor_releases_the_rest),
		TEST(owners_find_their_own_read_locks),
		TEST(without_kept_locks_a_reclaim_is_a_new_lock),
		TEST(a_kernel_server_is_asked_before_a_refusal),
		TEST(a_waiter_keeps_asking_a_kernel_server),
		TEST(a_silent_writer_is_replaced_and_can_then_only_read),
		TEST(a_writer_outlasts_its_sessions_but_not_its_directory),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
