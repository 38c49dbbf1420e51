/* SPDX-License-Identifier: MIT */
/* lane: gate */
/*
 * Proves of the lock lease (docs/internals/lease-protocol.md) at the leader: it comes with a lock where nobody has another one, its holder is told to decide by
 * himself, whoever else wants a lock there waits until the holder's own are told, and then meets them; it outlives leaders, ends with its
 * session, and is granted to nobody while somebody waits. A list that makes no sense changes nothing.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "server/leader/shard_i.h"

#define ROOT CFS_INO_ROOT
#define REG (S_IFREG | 0644)

/* one item of a LOCK's body at buf + at; returns where the next one goes */
static size_t put(char *buf, size_t at, uint64_t ino, uint64_t owner, uint64_t end, uint8_t kind,
		  uint8_t flags)
{
	size_t len = body_lock(buf + at, ino, owner, 0, end, kind, false);

	((struct cfs_lock_req *)(void *)(buf + at))->flags = flags;
	return at + len;
}

/* a lock with, if it can be had, the lease: true if it came */
static bool lease(struct client *c, int slot, uint64_t ino, uint64_t owner)
{
	struct cfs_lock_rep rep = { 0 };
	struct fake_sent *m;
	char buf[64];
	uint64_t tag = client_send(c, CFS_OP_LOCK, slot, buf,
				   put(buf, 0, ino, owner, 99, CFS_LOCK_WRITE, CFS_LF_LEASE));

	assert_int_equal(client_reply(c, tag, &m), 0);
	if (m->body_len == sizeof(rep))
		memcpy(&rep, m->body, sizeof(rep));
	fake_sent_free(m);
	return cfs_le32_to_cpu(rep.leased) == 1;
}

static uint32_t lock(struct client *c, int slot, uint64_t ino, uint64_t owner, uint64_t start,
		     uint64_t end, uint8_t kind)
{
	char buf[64];

	return client_call(c, CFS_OP_LOCK, slot, buf,
			   body_lock(buf, ino, owner, start, end, kind, false), NULL, 0);
}

static uint64_t locks(struct shard_test *t)
{
	struct cfs_meta_stat st;

	assert_int_equal(cfs_meta_stat(t->w->meta, &st), 0);
	return st.locks;
}

/* The flags of the lease that came with the request, or -1 without one. */
static int ask(struct client *c, uint64_t ino, uint8_t kind)
{
	struct cfs_lock_rep rep = { .leased = 0 };
	struct fake_sent *m;
	char buf[64];
	const size_t len = put(buf, 0, ino, 1, 99, kind, CFS_LF_LEASE | CFS_LF_SHARED);

	assert_int_equal(client_reply(c, client_send(c, CFS_OP_LOCK, 0, buf, len), &m), 0);
	if (m->body_len == sizeof(rep))
		memcpy(&rep, m->body, sizeof(rep));
	fake_sent_free(m);
	return rep.leased ? (int)cfs_le32_to_cpu(rep.flags) : -1;
}

static void test_shared_lease(void **state)
{
	struct shard_test *t = *state;
	const uint64_t f = client_create(t->a, ROOT, "f", REG, 0, NULL);
	struct brk recall;
	size_t len;

	assert_int_equal(ask(t->a, f, CFS_LOCK_READ), CFS_LR_SHARED | CFS_LR_CONVERTS);
	assert_int_equal(ask(t->b, f, CFS_LOCK_READ), -1);
	client_no_break(t->a);
	assert_int_equal(ask(t->a, f, CFS_LOCK_CONVERT), -1);
	assert_int_equal(lock(t->b, 0, f, 1, 0, 99, CFS_LOCK_UNLOCK), 0);
	assert_int_equal(ask(t->b, f, CFS_LOCK_CONVERT), -1);
	assert_int_equal(ask(t->a, f, CFS_LOCK_CONVERT), CFS_LR_CONVERTS);

	/* The lease replaces the locks that were told at its return. */
	len = put(t->buf, 0, f, 1, 99, CFS_LOCK_READ, CFS_LF_TELL);
	len = put(t->buf, len, f, 2, 99, CFS_LOCK_READ, CFS_LF_TELL);
	len = put(t->buf, len, f, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len, NULL, 0), 0);
	assert_int_equal(locks(t), 2);
	assert_int_equal(ask(t->a, f, CFS_LOCK_CONVERT), CFS_LR_CONVERTS);
	assert_int_equal(locks(t), 1);
	client_send(t->b, CFS_OP_LOCK, 0, t->buf,
		    body_lock(t->buf, f, 1, 0, 9, CFS_LOCK_READ, false));
	client_break(t->a, &recall);
	assert_int_equal(recall.items[0].flags, CFS_BRK_LOCKS);
	fake_sent_free(recall.msg);
}

static void test_story(void **state)
{
	struct shard_test *t = *state;
	uint64_t f = client_create(t->a, ROOT, "f", REG, 0, NULL), tb, tc, tg;
	struct cfs_lock_req got;
	struct fake_sent *m;
	struct brk b, c, g;
	size_t len;

	assert_true(lease(t->a, 0, f, 1));
	assert_int_equal(locks(t), 1);
	/* it decides by itself, whatever it asks */
	assert_int_equal(lock(t->a, 0, f, 1, 0, 9, CFS_LOCK_UNLOCK), CFS_E_LEASED);
	assert_int_equal(lock(t->a, 0, f, 2, 200, 300, CFS_LOCK_READ), CFS_E_LEASED);
	/* others have nothing to give up there; who wants a lock waits for the holder, also one who would not wait for a lock */
	assert_int_equal(lock(t->b, 0, f, 1, 0, 99, CFS_LOCK_UNLOCK), 0);
	client_no_break(t->a);
	tb = client_send(t->b, CFS_OP_LOCK, 0, t->buf,
			 body_lock(t->buf, f, 1, 50, 60, CFS_LOCK_READ, false));
	client_break(t->a, &b);
	assert_int_equal(b.items[0].flags, CFS_BRK_LOCKS);
	assert_int_equal(b.items[0].ino, f);
	tc = client_send(t->c, CFS_OP_LOCK, 0, t->buf,
			 body_lock(t->buf, f, 1, 150, 160, CFS_LOCK_READ, true));
	client_break(t->a, &c);
	tg = client_send(t->c, CFS_OP_GETLK, -1, t->buf,
			 body_lock(t->buf, f, 1, 0, 60, CFS_LOCK_READ, false));
	client_break(t->a, &g);
	client_no_reply(t->b);
	client_no_reply(t->c);
	/* told in two parts: nobody gets anything before the last one */
	len = put(t->buf, 0, f, 1, 99, CFS_LOCK_WRITE, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len, NULL, 0), 0);
	client_no_reply(t->b);
	client_no_reply(t->c);
	len = put(t->buf, 0, f, 2, 110, CFS_LOCK_READ, CFS_LF_TELL);
	((struct cfs_lock_req *)(void *)t->buf)->start = cfs_cpu_to_le64(105);
	len = put(t->buf, len, f, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len, NULL, 0), 0);
	assert_int_equal(client_reply(t->b, tb, NULL), EAGAIN);
	assert_int_equal(client_reply(t->c, tg, &m), 0);
	assert_int_equal(client_reply(t->c, tc, NULL), 0);
	memcpy(&got, m->body, sizeof(got));
	fake_sent_free(m);
	assert_int_equal(got.kind, CFS_LOCK_WRITE);
	assert_int_equal(cfs_le64_to_cpu(got.end), 99);
	/* answers that nobody waits for any more */
	client_answer(t->a, &b, 0);
	client_answer(t->a, &c, 0);
	client_answer(t->a, &g, 0);
	/* there are locks: no lease for anybody, the plain lock comes all the same */
	assert_int_equal(lock(t->a, 0, f, 1, 0, 99, CFS_LOCK_UNLOCK), 0);
	assert_false(lease(t->b, 0, f, 3));
	assert_int_equal(lock(t->b, 0, f, 3, 0, 99, CFS_LOCK_UNLOCK), 0);
	assert_int_equal(lock(t->c, 0, f, 1, 0, INT64_MAX, CFS_LOCK_UNLOCK), 0);
	assert_int_equal(lock(t->a, 0, f, 2, 0, INT64_MAX, CFS_LOCK_UNLOCK), 0);
	assert_int_equal(locks(t), 0);
	assert_true(lease(t->b, 0, f, 3));
}

/* who waits keeps the lease from being granted, and who had it recalled does not get it himself */
static void test_awaited(void **state)
{
	struct shard_test *t = *state;
	uint64_t f = client_create(t->a, ROOT, "f", REG, 0, NULL), tb;
	struct fake_sent *m;
	struct brk b;
	size_t len;

	assert_true(lease(t->a, 0, f, 1));
	len = put(t->buf, 0, f, 1, 99, CFS_LOCK_WRITE, CFS_LF_LEASE);
	tb = client_send(t->b, CFS_OP_LOCK, 0, t->buf, len);
	client_break(t->a, &b);
	len = put(t->buf, 0, f, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len, NULL, 0), 0);
	assert_int_equal(client_reply(t->b, tb, &m), 0);
	assert_int_equal(m->body_len, 0);
	fake_sent_free(m);
	client_answer(t->a, &b, 0);
	/* c waits for b's lock. When that is given up c has it, and a may have one beside it, but no lease */
	tb = client_send(t->c, CFS_OP_LOCK, 0, t->buf,
			 body_lock(t->buf, f, 1, 0, 0, CFS_LOCK_READ, true));
	assert_int_equal(lock(t->b, 0, f, 1, 0, 99, CFS_LOCK_UNLOCK), 0);
	assert_int_equal(client_reply(t->c, tb, NULL), 0);
	len = put(t->buf, 0, f, 1, 99, CFS_LOCK_READ, CFS_LF_LEASE);
	tb = client_send(t->a, CFS_OP_LOCK, 0, t->buf, len);
	assert_int_equal(client_reply(t->a, tb, &m), 0);
	assert_int_equal(m->body_len, 0);
	fake_sent_free(m);
	/* a wait for a lease that is returned can be ended */
	assert_int_equal(lock(t->a, 0, f, 1, 0, 99, CFS_LOCK_UNLOCK), 0);
	assert_int_equal(lock(t->c, 0, f, 1, 0, 99, CFS_LOCK_UNLOCK), 0);
	assert_true(lease(t->a, 0, f, 1));
	tb = client_send(t->b, CFS_OP_LOCK, 0, t->buf,
			 body_lock(t->buf, f, 1, 0, 9, CFS_LOCK_READ, true));
	client_break(t->a, &b);
	len = body_lock(t->buf, f, 1, 0, 9, CFS_LOCK_CANCEL, false);
	assert_int_equal(client_call(t->b, CFS_OP_LOCK, -1, t->buf, len, NULL, 0), 0);
	assert_int_equal(client_reply(t->b, tb, NULL), EINTR);
	client_answer(t->a, &b, 0);
}

/* a holder that says it has let go and has not counts as one that does not answer; one that is gone loses the lease with its session */
static void test_liar(void **state)
{
	struct shard_test *t = *state;
	uint64_t f = client_create(t->a, ROOT, "f", REG, 0, NULL), tag;
	struct brk b;

	assert_true(lease(t->a, 0, f, 1));
	tag = client_send(t->b, CFS_OP_LOCK, 0, t->buf,
			  body_lock(t->buf, f, 1, 0, 9, CFS_LOCK_READ, false));
	client_break(t->a, &b);
	client_answer(t->a, &b, 0);
	client_no_reply(t->b);
	for (unsigned i = 0; i < 8; i++) {
		fake_clock_advance_ms(&t->w->clock, 2500);
		client_heartbeat(t->b);
		client_heartbeat(t->c);
		client_send_cb(t->a, CFS_OP_HEARTBEAT, NULL, 0);
		world_settle(t->w);
	}
	assert_int_equal(shard_test_stat(t).fenced, 1);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
	assert_int_equal(locks(t), 1);
}

/* the lease is in the log: a new leader has it returned, too */
static void test_new_leader(void **state)
{
	struct shard_test *t = *state;
	uint64_t f = client_create(t->a, ROOT, "f", REG, 0, NULL), tag;
	struct brk b;
	size_t len;

	assert_true(lease(t->a, 0, f, 1));
	world_new_leader(t->w);
	fake_clock_advance_ms(&t->w->clock, 11500);
	client_heartbeat(t->a);
	client_heartbeat(t->b);
	assert_int_equal(lock(t->a, 0, f, 1, 0, 9, CFS_LOCK_UNLOCK), CFS_E_LEASED);
	tag = client_send(t->b, CFS_OP_LOCK, 0, t->buf,
			  body_lock(t->buf, f, 1, 0, 9, CFS_LOCK_READ, false));
	client_break(t->a, &b);
	assert_int_equal(b.items[0].flags, CFS_BRK_LOCKS);
	len = put(t->buf, 0, f, 1, 99, CFS_LOCK_WRITE, CFS_LF_TELL);
	len = put(t->buf, len, f, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len, NULL, 0), 0);
	client_answer(t->a, &b, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), EAGAIN);
	/* and it ends with its file, or its session */
	assert_int_equal(lock(t->a, 0, f, 1, 0, 99, CFS_LOCK_UNLOCK), 0);
	assert_true(lease(t->a, 0, f, 1));
	assert_int_equal(locks(t), 1);
	assert_int_equal(client_call(t->a, CFS_OP_SESSION_CLOSE, -1, NULL, 0, NULL, 0), 0);
	assert_int_equal(locks(t), 0);
}

static void test_lists(void **state)
{
	struct shard_test *t = *state;
	uint64_t f = client_create(t->a, ROOT, "f", REG, 0, NULL),
		 g = client_create(t->a, ROOT, "g", REG, 0, NULL);
	static char big[(CFS_LOCK_TELL_MAX + 1) * sizeof(struct cfs_lock_req)];
	size_t len = 0;

	/* of what is not leased nothing is taken; the end of several leases is */
	assert_true(lease(t->a, 0, f, 1));
	assert_int_equal(lock(t->b, 0, g, 1, 0, 9, CFS_LOCK_WRITE), 0);
	len = put(t->buf, 0, g, 1, 99, CFS_LOCK_WRITE, CFS_LF_TELL);
	len = put(t->buf, len, g, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	len = put(t->buf, len, 4711, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	len = put(t->buf, len, f, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len, NULL, 0), 0);
	assert_int_equal(locks(t), 1);
	/* refused as a whole: an item of another sort, a kind that is none, too many */
	assert_true(lease(t->a, 0, f, 1));
	len = put(t->buf, 0, f, 0, 0, CFS_LOCK_RETURN, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf,
				     put(t->buf, len, f, 1, 9, CFS_LOCK_READ, 0), NULL, 0),
			 CFS_E_PROTO);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf,
				     put(t->buf, len, f, 1, 9, CFS_LOCK_UNLOCK, CFS_LF_TELL), NULL,
				     0),
			 EINVAL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, t->buf, len + 3, NULL, 0), CFS_E_PROTO);
	for (len = 0; len < sizeof(big);)
		len = put(big, len, f, 1 + len, 9, CFS_LOCK_READ, CFS_LF_TELL);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, big, len, NULL, 0), CFS_E_PROTO);
	assert_int_equal(locks(t), 2);
	assert_int_equal(client_call(t->a, CFS_OP_LOCK, 0, big, len - sizeof(struct cfs_lock_req),
				     NULL, 0),
			 0);
	assert_int_equal(locks(t), 2 + CFS_LOCK_TELL_MAX);
}

#define T(f) cmocka_unit_test_setup_teardown(f, shard_test_setup, shard_test_teardown)
int main(void)
{
	const struct CMUnitTest tests[] = { T(test_story), T(test_awaited),
					    T(test_liar),  T(test_new_leader),
					    T(test_lists), T(test_shared_lease) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
