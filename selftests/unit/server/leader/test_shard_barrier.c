// SPDX-License-Identifier: MIT
/* lane: gate */
/* No client has dirty data below a directory when its snapshot is logged, and no pause is endless. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/leader/volume/volume.h"
#include "server/meta/meta_i.h"

#include <claudefs/wire_volume.h>
#include <sys/stat.h>

enum { ROOT = CFS_INO_ROOT, REG = S_IFREG | 0600, DIR = S_IFDIR | 0755 };

static struct {
	struct world *w;
	struct client *admin, *writer, *other;
	uint64_t in, out, dirty, idle;
	_Alignas(8) char buf[1024];
} f;

static int setup(void **state)
{
	(void)state;
	f.w = world_new();
	f.admin = client_new(f.w, "admin");
	f.writer = client_new(f.w, "writer");
	f.other = client_new(f.w, "other");
	f.in = client_create(f.writer, ROOT, "in", DIR, 0, NULL);
	f.out = client_create(f.writer, ROOT, "out", DIR, 0, NULL);
	f.dirty = client_create(f.writer, f.out, "dirty", REG, CFS_MK_LEASE, NULL);
	f.idle = client_create(f.writer, f.in, "idle", REG, 0, NULL);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	world_free(f.w);
	return 0;
}

static uint64_t send_snapshot(void)
{
	return client_send(f.admin, CFS_OP_MKNODE, 0, f.buf,
			   body_mknode(f.buf, cfs_ino_in_slot(f.in, CFS_SLOT_SNAPDIR), "s", DIR,
				       0));
}

static uint64_t send_rename(void)
{
	return client_send(f.writer, CFS_OP_RENAME, 0, f.buf,
			   body_rename(f.buf, f.out, "dirty", f.in, "dirty", 0));
}

static uint64_t send_open(struct client *c, uint64_t ino)
{
	return client_send(c, CFS_OP_OPEN, -1, f.buf, body_open(f.buf, ino, CFS_LEASE_EXCL, 0));
}

/* Answers the writer's recalls up to the one for that file's data. */
static void await_recall(uint64_t ino, struct brk *ret)
{
	for (client_break(f.writer, ret); !(ret->items[0].flags & CFS_BRK_DATA);
	     client_break(f.writer, ret))
		client_answer(f.writer, ret, 0);
	assert_int_equal(ret->items[0].ino, ino);
}

/* The writer creates a file during each flush, so the pause has to recall it. */
static void enter_pause(struct brk *recall, const char *name)
{
	struct cfs_entry_rep rep;
	const uint64_t late = client_create(f.writer, f.in, name, REG, CFS_MK_LEASE, &rep);

	assert_int_equal(cfs_le32_to_cpu(rep.lease), CFS_LEASE_EXCL);
	client_answer(f.writer, recall, 0);
	await_recall(late, recall);
}

static uint64_t start_snapshot(struct brk *ret_recall)
{
	const uint64_t first = client_create(f.writer, f.in, "first", REG, CFS_MK_LEASE, NULL);
	const uint64_t snapshot = send_snapshot();

	await_recall(first, ret_recall);
	assert_int_equal(ret_recall->items[0].flags, CFS_BRK_DATA | CFS_BRK_DRAIN);
	return snapshot;
}

static void finish_snapshot(uint64_t snapshot, struct brk *recall)
{
	client_no_reply(f.admin);
	client_answer(f.writer, recall, 0);
	for (unsigned i = 0; i < 4; i++)
		world_answer_all(f.w, 0);
	assert_int_equal(client_reply(f.admin, snapshot, NULL), 0);
}

static void a_rename_during_the_first_flush_has_its_file_recalled(void **state)
{
	struct brk recall;
	const uint64_t snapshot = start_snapshot(&recall);

	(void)state;
	assert_int_equal(client_reply(f.writer, send_rename(), NULL), 0);
	client_answer(f.writer, &recall, 0);
	await_recall(f.dirty, &recall);
	finish_snapshot(snapshot, &recall);
}

static void a_later_rename_waits(void **state)
{
	struct brk recall;
	const uint64_t snapshot = start_snapshot(&recall);

	(void)state;
	enter_pause(&recall, "late");
	fake_clock_advance_ms(&f.w->clock, SHARD_PAUSE_MS);
	assert_int_equal(client_reply(f.writer, send_rename(), NULL), CFS_E_GRACE);
	finish_snapshot(snapshot, &recall);
}

static void a_rename_in_the_log_has_its_file_recalled(void **state)
{
	struct brk recall;

	(void)state;
	f.w->manual = true;
	send_rename();
	send_snapshot();
	await_recall(f.dirty, &recall);
	client_answer(f.writer, &recall, 0);
}

static void a_pause_delays_only_writers_in_the_tree(void **state)
{
	const uint64_t sub = client_create(f.writer, f.in, "sub", DIR, 0, NULL);
	struct cfs_entry_rep created;
	struct brk recall;
	const uint64_t snapshot = start_snapshot(&recall);
	uint64_t open;

	(void)state;
	enter_pause(&recall, "late");
	client_no_break(f.other);
	open = send_open(f.writer, f.idle);
	client_no_reply(f.writer);
	assert_int_equal(client_open(f.other, f.idle, CFS_LEASE_SHARED, 0, NULL), 0);
	client_create(f.writer, sub, "inside", REG, CFS_MK_LEASE, &created);
	assert_int_equal(cfs_le32_to_cpu(created.lease), CFS_LEASE_NONE);
	client_create(f.writer, f.out, "outside", REG, CFS_MK_LEASE, &created);
	assert_int_equal(cfs_le32_to_cpu(created.lease), CFS_LEASE_EXCL);
	finish_snapshot(snapshot, &recall);
	assert_int_equal(client_reply(f.writer, open, NULL), 0);
}

static void a_stalled_client_ends_the_pause(void **state)
{
	struct brk recall;
	const uint64_t snapshot = start_snapshot(&recall);
	uint64_t open;

	(void)state;
	enter_pause(&recall, "late");
	open = send_open(f.writer, f.idle);
	fake_clock_advance_ms(&f.w->clock, SHARD_PAUSE_MS - 1);
	client_no_reply(f.writer);
	fake_clock_advance_ms(&f.w->clock, 1);
	world_settle(f.w); /* the lease's mark */
	assert_int_equal(client_reply(f.writer, open, NULL), 0);
	client_answer(f.writer, &recall, 0);
	await_recall(f.idle, &recall);
	finish_snapshot(snapshot, &recall);
}

static void the_last_pause_takes_the_snapshot_anyway(void **state)
{
	struct brk recall;
	const uint64_t snapshot = start_snapshot(&recall);
	char name[] = "a";

	(void)state;
	enter_pause(&recall, name);
	for (unsigned i = 0; i < SHARD_PAUSES_MAX - 1; i++) {
		fake_clock_advance_ms(&f.w->clock, SHARD_PAUSE_MS << i);
		name[0]++;
		enter_pause(&recall, name); /* a further lap, since the last one was long */
		name[0]++;
		enter_pause(&recall, name);
	}
	client_no_reply(f.admin);
	fake_clock_advance_ms(&f.w->clock, SHARD_PAUSE_MS << (SHARD_PAUSES_MAX - 1));
	world_settle(f.w);
	assert_int_equal(client_reply(f.admin, snapshot, NULL), 0);
	client_answer(f.writer, &recall, 0);
}

static void a_pause_ends_with_its_leader(void **state)
{
	struct brk recall;
	const uint64_t snapshot = start_snapshot(&recall);
	uint64_t open;

	(void)state;
	enter_pause(&recall, "late");
	open = send_open(f.writer, f.idle);
	world_new_leader(f.w);
	assert_int_equal(client_reply(f.admin, snapshot, NULL), CFS_E_NOTLEADER);
	assert_int_equal(client_reply(f.writer, open, NULL), CFS_E_NOTLEADER);
	client_answer(f.writer, &recall, 0);
	fake_clock_advance_ms(&f.w->clock, 2ull * WORLD_LEASE_MS);
	world_settle(f.w);
	assert_int_equal(client_call(f.writer, CFS_OP_RECLAIM, -1, f.buf,
				     body_lease(f.buf, 0, CFS_LEASE_NONE, 0, CFS_RECLAIM_LAST),
				     NULL, 0),
			 0);
	assert_int_equal(client_open(f.writer, f.idle, CFS_LEASE_EXCL, 0, NULL), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		TEST(a_rename_during_the_first_flush_has_its_file_recalled),
		TEST(a_later_rename_waits),
		TEST(a_rename_in_the_log_has_its_file_recalled),
		TEST(a_pause_delays_only_writers_in_the_tree),
		TEST(a_stalled_client_ends_the_pause),
		TEST(the_last_pause_takes_the_snapshot_anyway),
		TEST(a_pause_ends_with_its_leader),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
