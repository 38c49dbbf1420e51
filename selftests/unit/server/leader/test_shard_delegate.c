// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves of delegations at the leader: they are exclusive, another session's request waits for the
 * holder's intents, and INTENTS is admitted only with a delegation of every directory that it
 * changes, or from a session that has not reclaimed during the grace period.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "rpc/codec.h"
#include "selftests/unit/server/meta/intent_batch.h"

#include <claudefs/wire_trash.h>
#include <errno.h>
#include <sys/stat.h>

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0644, DIR = S_IFDIR | 0755 };

static struct batch batch, *const b = &batch;

static uint32_t delegate(struct client *c, uint64_t dir)
{
	const struct cfs_ino_req req = { .ino = cfs_cpu_to_le64(dir) };

	return client_call(c, CFS_OP_DELEGATE, -1, &req, sizeof(req), NULL, 0);
}

static uint64_t reserve(struct client *c)
{
	struct cfs_reserve_rep rep;

	assert_int_equal(client_call(c, CFS_OP_RESERVE, 0, NULL, 0, &rep, sizeof(rep)), 0);
	return cfs_le64_to_cpu(rep.first);
}

/* The status of the request. An admitted batch must apply completely. */
static uint32_t send_batch(struct client *c)
{
	struct cfs_intents_rep rep = { .status = 0 };
	const uint32_t status =
		client_call(c, CFS_OP_INTENTS, 1, b->body, b->len, &rep, sizeof(rep));

	b->n = 0;
	assert_int_equal(rep.status, 0);
	return status;
}

static uint64_t delegated_dir(struct client *c, uint64_t parent, const char *name)
{
	const uint64_t dir = client_create(c, parent, name, DIR, 0, NULL);

	assert_int_equal(delegate(c, dir), 0);
	return dir;
}

/* @reader takes the shared lease on @dir from @holder. */
static void recall(struct client *holder, struct client *reader, uint64_t dir)
{
	const cfs_le64 ino = cfs_cpu_to_le64(dir);
	const uint64_t tag = client_send(reader, CFS_OP_GETATTR, -1, &ino, sizeof(ino));

	shard_test_yield(holder, CFS_BRK_DELEGATION, 0);
	assert_int_equal(client_reply(reader, tag, NULL), 0);
}

static void end_grace(struct world *w)
{
	fake_clock_advance_ms(&w->clock, WORLD_LEASE_MS * 6 / 5);
}

static void test_grant(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = client_create(t->a, ROOT, "d", DIR, 0, NULL);
	const uint64_t file = client_create(t->a, dir, "f", REG, 0, NULL);
	const uint64_t mine = delegated_dir(t->a, ROOT, "mine");
	struct cfs_open_rep rep;

	assert_int_equal(delegate(t->b, mine), EBUSY);
	assert_int_equal(delegate(t->a, file), ENOTDIR);
	assert_int_equal(delegate(t->a, 4711), ENOENT);
	assert_int_equal(client_call(t->a, CFS_OP_DELEGATE, -1, "x", 1, NULL, 0), CFS_E_PROTO);
	assert_int_equal(client_open(t->b, file, CFS_LEASE_NONE, CFS_OPEN_KEEP, &rep), 0);
	assert_int_equal(delegate(t->a, dir), EBUSY);
}

static void test_read_waits_for_intents(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = delegated_dir(t->a, ROOT, "d"), ino = reserve(t->a);
	const uint64_t tag =
		client_send(t->b, CFS_OP_LOOKUP, -1, t->buf, body_lookup(t->buf, dir, "f", 0));

	batch_create(b, dir, "f", ino, REG);
	assert_int_equal(send_batch(t->a), 0);
	client_no_reply(t->b);
	shard_test_yield(t->a, CFS_BRK_DELEGATION, 0);
	assert_int_equal(client_reply(t->b, tag, NULL), 0);
	batch_remove(b, dir, "f", ino, false);
	assert_int_equal(send_batch(t->a), ESTALE);
}

/* Another session caches the subdirectory, and no recall would tell it of the change. */
static void test_subdirectory_needs_its_delegation(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = delegated_dir(t->a, ROOT, "d");
	const uint64_t shared = delegated_dir(t->a, dir, "s"), mine = delegated_dir(t->a, dir, "m");

	recall(t->a, t->b, shared);
	batch_remove(b, dir, "s", shared, true);
	assert_int_equal(send_batch(t->a), ESTALE);
	batch_rename(b, dir, "s", shared, "x", 0);
	assert_int_equal(send_batch(t->a), ESTALE);
	batch_rename(b, dir, "m", mine, "s", shared);
	assert_int_equal(send_batch(t->a), ESTALE);
	batch_rename(b, dir, "m", mine, "x", 0);
	batch_remove(b, dir, "x", mine, true);
	assert_int_equal(send_batch(t->a), 0);
}

/* The directory does not exist yet, but another session's mkdir is ahead in the log. */
static void test_unborn_directory(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = reserve(t->a), guessed = ino + CFS_RESERVE_INODES;
	uint64_t tag;

	t->w->manual = true;
	client_send(t->b, CFS_OP_MKNODE, 0, t->buf, body_mknode(t->buf, ROOT, "d", DIR, 0));
	batch_create(b, guessed, "f", ino, REG);
	tag = client_send(t->a, CFS_OP_INTENTS, 1, b->body, b->len);
	b->n = 0;
	fake_log_commit_all(&t->w->log);
	assert_int_equal(client_reply(t->a, tag, NULL), ESTALE);
}

static void test_mkdir_intent_delegates(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = delegated_dir(t->a, ROOT, "d"), sub = reserve(t->a);

	batch_create(b, dir, "s", sub, DIR);
	batch_create(b, sub, "f", sub + 1, REG);
	assert_int_equal(send_batch(t->a), 0);
	batch_create(b, sub, "g", sub + 2, REG);
	assert_int_equal(send_batch(t->a), 0);
	recall(t->a, t->b, sub);
}

static void test_failover(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = reserve(t->a), dir = delegated_dir(t->a, ROOT, "d");
	const uint64_t late = delegated_dir(t->a, dir, "late");
	const size_t len = body_lease(t->buf, dir, CFS_LEASE_SHARED, 0, CFS_RECLAIM_LAST);
	struct cfs_attr_rep rep;

	world_new_leader(t->w);
	assert_int_equal(delegate(t->b, dir), CFS_E_GRACE);
	batch_create(b, dir, "f", ino, REG);
	assert_int_equal(send_batch(t->a), 0);
	assert_int_equal(client_call(t->a, CFS_OP_RECLAIM, -1, t->buf, len, NULL, 0), 0);
	end_grace(t->w);
	assert_int_equal(client_getattr(t->b, late, &rep), 0);
	batch_create(b, late, "f", ino + 1, REG);
	assert_int_equal(send_batch(t->a), ESTALE);
	batch_remove(b, dir, "late", late, true);
	assert_int_equal(send_batch(t->a), ESTALE);
}

/* Why a holder asks again after a synchronous rename, even within the directory. */
static void test_rename_adopts_an_open_file(void **state)
{
	struct shard_test *t = *state;
	const uint64_t dir = delegated_dir(t->a, ROOT, "d");
	const uint64_t file = client_create(t->a, ROOT, "f", REG, 0, NULL);
	struct cfs_rename_rep renamed;
	struct cfs_open_rep rep;
	size_t len = body_link(t->buf, file, dir, "f");

	assert_int_equal(client_call(t->a, CFS_OP_LINK, 0, t->buf, len, NULL, 0), 0);
	len = body_unlink(t->buf, ROOT, "f", false, file, false);
	assert_int_equal(client_call(t->a, CFS_OP_UNLINK, 0, t->buf, len, NULL, 0), 0);
	assert_int_equal(delegate(t->a, dir), 0);
	assert_int_equal(client_open(t->b, file, CFS_LEASE_NONE, CFS_OPEN_KEEP, &rep), 0);
	client_no_break(t->a);
	len = body_rename(t->buf, dir, "f", dir, "g", 0);
	assert_int_equal(
		client_call(t->a, CFS_OP_RENAME, 0, t->buf, len, &renamed, sizeof(renamed)), 0);
	assert_int_equal(cfs_le64_to_cpu(renamed.attr.parent), dir);
	assert_int_equal(delegate(t->a, dir), EBUSY);
}

static void test_two_failovers(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = reserve(t->a), dir = delegated_dir(t->a, ROOT, "d");
	uint64_t theirs;

	world_new_leader(t->w);
	end_grace(t->w); /* A has missed it, and its eviction is not committed yet. */
	assert_int_equal(delegate(t->b, dir), CFS_E_GRACE);
	world_settle(t->w);
	end_grace(t->w);
	theirs = reserve(t->b);
	assert_int_equal(delegate(t->b, dir), 0);
	world_new_leader(t->w);
	batch_create(b, dir, "a", ino, REG);
	assert_int_equal(send_batch(t->a), CFS_E_BADSESSION);
	batch_create(b, dir, "b", theirs, REG);
	assert_int_equal(send_batch(t->b), 0);
}

/* A member of release 0.5 would take the mark for an open file, and keep an orphan. */
static void test_transient_mark_needs_level_6(void **)
{
	for (enum cfs_level level = CFS_LEVEL_5; level <= CFS_LEVEL_6; level++) {
		struct world *w = world_new_at(level);
		struct client *c = client_new(w, "a");
		const uint64_t dir = delegated_dir(c, ROOT, "d"), ino = reserve(c);
		const size_t len = body_unlink(b->request, dir, "f", false, ino, false);
		uint8_t marked[sizeof(struct cfs_unlink_req) + 1];

		memcpy(marked, b->request, sizeof(marked));
		marked[offsetof(struct cfs_unlink_req, hint_open)] = CFS_UNLINK_TRANSIENT;
		batch_create(b, dir, "f", ino, REG);
		memcpy(b->request, marked, sizeof(marked));
		batch_put(b, CFS_OP_UNLINK, dir, ino, len);
		w->manual = true;
		const uint64_t tag = client_send(c, CFS_OP_INTENTS, 1, b->body, b->len);

		b->n = 0;
		assert_int_equal(w->log.n, 1);
		assert_int_equal(fake_log_holds(&w->log, marked, sizeof(marked)),
				 level == CFS_LEVEL_6);
		fake_log_commit_all(&w->log);
		assert_int_equal(client_reply(c, tag, nullptr), 0);
		assert_int_equal(cfs_meta_getattr(w->meta, ino, &(struct cfs_attr){}), -ENOENT);
		world_free(w);
	}
}

#define SHARD_TEST(fn) cmocka_unit_test_setup_teardown(fn, shard_test_setup, shard_test_teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		SHARD_TEST(test_grant),
		SHARD_TEST(test_two_failovers),
		SHARD_TEST(test_read_waits_for_intents),
		SHARD_TEST(test_subdirectory_needs_its_delegation),
		SHARD_TEST(test_unborn_directory),
		SHARD_TEST(test_mkdir_intent_delegates),
		SHARD_TEST(test_failover),
		SHARD_TEST(test_rename_adopts_an_open_file),
		cmocka_unit_test(test_transient_mark_needs_level_6),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
