// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves that range leases never overlap, and that no request sees or changes a file before the
 * writes that are cached under them have been committed, also after a failover or an eviction.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "silence_test.h"
#include "server/leader/slow_ops.h"
#include "server/meta/level.h"

#include <claudefs/wire_volume.h>
#include <errno.h>
#include <string.h>
#include <sys/stat.h>

enum { RECORD = 10000, STEP = 4 * RECORD, SIZE = 2 * STEP };

static uint64_t ino;

static uint32_t ask(struct client *c, uint64_t off, uint64_t len, uint64_t step, uint64_t *ret_end)
{
	struct cfs_range_req rep = { .end = 0 };
	const struct cfs_range_req req = { .ino = cfs_cpu_to_le64(ino),
					   .off = cfs_cpu_to_le64(off),
					   .end = cfs_cpu_to_le64(CFS_FILE_SIZE_MAX),
					   .len = cfs_cpu_to_le64(len),
					   .stride = cfs_cpu_to_le64(step) };
	const uint32_t status =
		client_call(c, CFS_OP_RANGE, -1, &req, sizeof(req), &rep, sizeof(rep));

	if (ret_end)
		*ret_end = cfs_le64_to_cpu(rep.end);
	return status;
}

static uint64_t send_record(struct shard_test *t, struct client *c, uint64_t off, uint32_t flags)
{
	static uint64_t objects;
	const struct cfs_commit_req req = { .n = cfs_cpu_to_le32(1) };
	const struct cfs_commit_item item = { .ino = cfs_cpu_to_le64(ino),
					      .flags = cfs_cpu_to_le32(flags),
					      .n_extents = cfs_cpu_to_le32(1) };
	const struct cfs_extent extent = {
		.file_off = cfs_cpu_to_le64(off),
		.len = cfs_cpu_to_le32(RECORD),
		.oid = { .owner = cfs_cpu_to_le64(c->id), .seq = cfs_cpu_to_le64(++objects) },
		.obj_len = cfs_cpu_to_le32(RECORD),
	};

	memset(t->buf, 0, sizeof(t->buf));
	memcpy(t->buf, &req, sizeof(req));
	memcpy(t->buf + sizeof(req), &item, sizeof(item));
	memcpy(t->buf + sizeof(req) + sizeof(item), &extent, sizeof(extent));
	return client_send(c, CFS_OP_COMMIT, 1, t->buf,
			   sizeof(req) + sizeof(item) + sizeof(extent) +
				   cfs_commit_trailer_len(flags));
}

static void open_writer(struct shard_test *t, struct client *c, uint32_t flags)
{
	const uint64_t tag = client_send(c, CFS_OP_OPEN, -1, t->buf,
					 body_open(t->buf, ino, CFS_LEASE_EXCL, flags));

	world_answer_all(t->w, CFS_BRKR_OPEN);
	assert_int_equal(client_reply(c, tag, NULL), 0);
}

/* Clients a and b write through, and hold the first and second record of every step. */
static void share(struct shard_test *t)
{
	ino = client_create(t->a, ROOT, "f", S_IFREG | 0644, CFS_MK_LEASE, NULL);
	assert_int_equal(client_reply(t->a, send_record(t, t->a, SIZE - RECORD, 0), NULL), 0);
	assert_int_equal(ask(t->a, 0, RECORD, STEP, NULL), EBUSY);
	for (unsigned i = 0; i < 6; i++)
		open_writer(t, i % 2 ? t->a : t->b, CFS_OPEN_KEEP);
	open_writer(t, t->b, CFS_OPEN_KEEP | CFS_OPEN_THROUGH);
	open_writer(t, t->c, CFS_OPEN_KEEP | CFS_OPEN_THROUGH);
	assert_int_equal(ask(t->a, 0, RECORD, STEP, NULL), 0);
	assert_int_equal(ask(t->b, RECORD, RECORD, STEP, NULL), 0);
}

static void flush_and_answer(struct shard_test *t, struct client *c, uint64_t off)
{
	struct brk recall;

	client_break(c, &recall);
	assert_int_equal(recall.items[0].flags, CFS_BRK_RANGES);
	assert_int_equal(client_reply(c, send_record(t, c, off, CFS_CI_WRITEBACK), NULL), 0);
	client_answer(c, &recall, 0);
}

static void grants_are_disjoint(void **state)
{
	struct shard_test *t = *state;
	uint64_t end;

	share(t);
	assert_int_equal(ask(t->c, 2 * RECORD - 1, RECORD, STEP, NULL), EBUSY);
	assert_int_equal(ask(t->c, 3 * RECORD + 1, RECORD, STEP, NULL), EBUSY);
	assert_int_equal(ask(t->c, 2ull * RECORD, RECORD, 3ull * RECORD, NULL), EBUSY);
	assert_int_equal(ask(t->c, RECORD, 1, 1, NULL), EBUSY);
	assert_int_equal(ask(t->c, 0, 2, 1, NULL), CFS_E_PROTO);
	assert_int_equal(ask(t->c, 0, 0, 0, NULL), CFS_E_PROTO);
	assert_int_equal(ask(t->c, 2ull * RECORD, 1, 1, &end), 0);
	assert_int_equal(end, STEP);
	for (unsigned i = 1; i < CFS_RANGES_MAX; i++)
		assert_int_equal(ask(t->c, 2ull * RECORD, RECORD, SIZE, NULL), 0);
	assert_int_equal(ask(t->c, 2ull * RECORD, RECORD, SIZE, NULL), EBUSY);
}

static void a_slow_write_names_the_holder(void **state)
{
	struct shard_test *t = *state;
	struct cfs_slow_ops slow;
	uint64_t tag;

	share(t);
	tag = send_record(t, t->c, RECORD, 0);
	fake_clock_advance_ms(&t->w->clock, CFS_SLOW_OP_MS);
	cfs_shard_slow_ops(t->w->shard, &slow);
	assert_int_equal(slow.count, 1);
	assert_int_equal(slow.listed[0].cause, CFS_SLOW_RANGE);
	assert_int_equal(slow.listed[0].holder.session, t->b->id);
	assert_int_equal(slow.listed[0].ino, ino);
	flush_and_answer(t, t->b, RECORD);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
}

static void a_write_recalls_the_holder_of_its_bytes(void **state)
{
	struct shard_test *t = *state;
	uint64_t tag;

	share(t);
	assert_int_equal(client_reply(t->c, send_record(t, t->c, 2ull * RECORD, 0), NULL), 0);
	assert_int_equal(client_reply(t->a, send_record(t, t->a, STEP, 0), NULL), 0);
	tag = send_record(t, t->c, 2 * RECORD - 1, 0);
	client_no_reply(t->c);
	client_no_break(t->a);
	assert_int_equal(ask(t->b, 3ull * RECORD, RECORD, STEP, NULL), EBUSY);
	flush_and_answer(t, t->b, RECORD);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
	tag = send_record(t, t->c, 0, CFS_CI_APPEND);
	client_no_reply(t->c);
	flush_and_answer(t, t->a, 0);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
}

static void expect_wait(struct shard_test *t, uint16_t opcode, size_t len)
{
	const uint64_t tag =
		client_send(t->c, opcode, cfs_op_mutates(opcode) ? 0 : -1, t->buf, len);

	flush_and_answer(t, t->a, SIZE);
	client_no_reply(t->c);
	flush_and_answer(t, t->b, SIZE + RECORD);
	world_answer_all(t->w, CFS_BRKR_OPEN);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
}

static void expect_wait_for_read(struct shard_test *t, uint16_t opcode, size_t len)
{
	const cfs_le64 number = cfs_cpu_to_le64(ino);

	memset(t->buf, 0, len);
	memcpy(t->buf, &number, sizeof(number));
	expect_wait(t, opcode, len);
}

static void ask_again(struct shard_test *t)
{
	assert_int_equal(ask(t->a, 0, RECORD, STEP, NULL), 0);
	assert_int_equal(ask(t->b, RECORD, RECORD, STEP, NULL), 0);
}

static void other_requests_recall_all(void **state)
{
	struct shard_test *t = *state;

	share(t);
	expect_wait_for_read(t, CFS_OP_GETATTR, sizeof(struct cfs_ino_req));
	ask_again(t);
	expect_wait_for_read(t, CFS_OP_EXTENTS, sizeof(struct cfs_extents_req));
	ask_again(t);
	expect_wait(t, CFS_OP_SETATTR, body_chmod(t->buf, ino, 0600));
	ask_again(t);
	expect_wait(t, CFS_OP_UNLINK, body_unlink(t->buf, ROOT, "f", false, 0, false));
	ask_again(t);
	expect_wait(t, CFS_OP_OPEN, body_open(t->buf, ino, CFS_LEASE_SHARED, 0));
	assert_int_equal(ask(t->a, 0, RECORD, STEP, NULL), EBUSY);
}

/* Asks the holders to flush only afterwards, which fails if the request has ended their leases. */
static void expect_ranges_kept(struct shard_test *t, uint16_t opcode, size_t len)
{
	const uint64_t tag =
		client_send(t->c, opcode, cfs_op_mutates(opcode) ? 0 : -1, t->buf, len);

	world_answer_all(t->w, CFS_BRKR_OPEN);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
	expect_wait_for_read(t, CFS_OP_GETATTR, sizeof(struct cfs_ino_req));
	ask_again(t);
}

static void only_a_replacing_rename_recalls(void **state)
{
	struct shard_test *t = *state;

	share(t);
	client_create(t->c, ROOT, "old", S_IFREG | 0644, 0, NULL);
	expect_ranges_kept(t, CFS_OP_OPEN, body_open(t->buf, ino, CFS_LEASE_NONE, CFS_OPEN_KEEP));
	expect_ranges_kept(t, CFS_OP_RENAME, body_rename(t->buf, ROOT, "f", ROOT, "moved", 0));
	expect_ranges_kept(t, CFS_OP_LINK, body_link(t->buf, ino, ROOT, "linked"));
	expect_wait(t, CFS_OP_RENAME, body_rename(t->buf, ROOT, "moved", ROOT, "old", 0));
}

static void nothing_else_is_leased(void **state)
{
	struct shard_test *t = *state;
	struct cfs_entry_rep entry;

	share(t);
	fake_clock_advance_ms(&t->w->clock, 2000); /* the contention has ended */
	assert_int_equal(client_lookup(t->c, ROOT, "f", &entry), 0);
	assert_int_equal(cfs_le32_to_cpu(entry.valid) & CFS_V_ATTR, 0);
	client_no_break(t->a);
	expect_wait(t, CFS_OP_OPEN, body_open(t->buf, ino, CFS_LEASE_EXCL, CFS_OPEN_THROUGH));
}

static bool reclaim(struct shard_test *t, struct client *c, uint8_t open)
{
	struct {
		struct cfs_lease_list list;
		struct cfs_lease_item item;
	} rep;
	const size_t len = body_lease(t->buf, ino, CFS_LEASE_NONE, open, CFS_RECLAIM_LAST);

	assert_int_equal(client_call(c, CFS_OP_RECLAIM, -1, t->buf, len, &rep, sizeof(rep)), 0);
	return rep.item.open & CFS_RECLAIM_RANGES;
}

static void a_new_leader_recalls_for_any_byte(void **state)
{
	struct shard_test *t = *state;
	uint64_t tag;

	share(t);
	world_new_leader(t->w);
	assert_true(reclaim(t, t->a, 1 | CFS_RECLAIM_RANGES));
	assert_true(reclaim(t, t->b, 1 | CFS_RECLAIM_RANGES));
	assert_false(reclaim(t, t->c, 1));
	assert_false(reclaim(t, t->c, 1 | CFS_RECLAIM_RANGES)); /* too late */
	assert_int_equal(ask(t->c, 2ull * RECORD, RECORD, STEP, NULL), EBUSY);
	tag = send_record(t, t->c, 2ull * RECORD, 0);
	flush_and_answer(t, t->a, 0);
	client_no_reply(t->c);
	flush_and_answer(t, t->b, RECORD);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
}

static void a_closed_file_needs_no_recall(void **state)
{
	struct shard_test *t = *state;
	size_t len;

	share(t);
	len = body_lease(t->buf, ino, CFS_LEASE_NONE, 0, 0);
	assert_int_equal(client_call(t->a, CFS_OP_LEASE_RETURN, -1, t->buf, len, NULL, 0), 0);
	assert_int_equal(ask(t->c, 0, RECORD, STEP, NULL), 0);
}

static void a_silent_holder_is_fenced(void **state)
{
	struct shard_test *t = *state;
	uint64_t tag;

	share(t);
	tag = send_record(t, t->c, 0, 0);
	for (unsigned i = 0; i < 6; i++) {
		client_heartbeat(t->b);
		client_heartbeat(t->c);
		fake_clock_advance_ms(&t->w->clock, WORLD_LEASE_MS / 4);
		world_settle(t->w);
	}
	assert_int_equal(shard_test_stat(t).fenced, 1);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
}

/* ---- under a quota ---- */

enum { LIMIT = 1 << 20 };

static uint64_t limited_dir;

static uint64_t ask_allowance(struct client *c, uint64_t off)
{
	struct cfs_range_terms terms = { .range = { .ino = cfs_cpu_to_le64(ino),
						    .off = cfs_cpu_to_le64(off),
						    .end = cfs_cpu_to_le64(CFS_FILE_SIZE_MAX),
						    .len = cfs_cpu_to_le64(RECORD),
						    .stride = cfs_cpu_to_le64(STEP) } };

	return client_call(c, CFS_OP_RANGE, -1, &terms, sizeof(terms), &terms, sizeof(terms)) ?
		       0 :
		       cfs_le64_to_cpu(terms.allowance_bytes);
}

static void contend(struct shard_test *t)
{
	for (unsigned i = 0; i < 6; i++)
		open_writer(t, i % 2 ? t->a : t->b, CFS_OPEN_KEEP);
	open_writer(t, t->c, CFS_OPEN_KEEP | CFS_OPEN_THROUGH);
}

/* Client a holds the first record of every step, and c writes through. Returns a's allowance. */
static uint64_t share_under_quota(struct shard_test *t)
{
	struct cfs_volume_req limit = { .args.limit.bytes = cfs_cpu_to_le64(LIMIT),
					.action = cfs_cpu_to_le32(CFS_CONTROL_LIMIT_DIR),
					.flags = cfs_cpu_to_le32(CFS_VOLUME_ADMIN) };
	uint64_t tag;

	limited_dir = client_create(t->a, ROOT, "dir", S_IFDIR | 0755, 0, NULL);
	limit.ino = cfs_cpu_to_le64(limited_dir);
	tag = client_send(t->a, CFS_OP_CONTROL, 0, &limit, sizeof(limit));
	world_answer_all(t->w, 0);
	assert_int_equal(client_reply(t->a, tag, NULL), 0);
	ino = client_create(t->a, limited_dir, "f", S_IFREG | 0644, CFS_MK_LEASE, NULL);
	assert_int_equal(client_reply(t->a, send_record(t, t->a, SIZE - RECORD, 0), NULL), 0);
	contend(t);
	assert_int_equal(ask(t->a, 0, RECORD, STEP, NULL), EBUSY);
	return ask_allowance(t->a, 0);
}

static bool is_renewed(struct shard_test *t, uint64_t off)
{
	struct cfs_commit_result result;
	struct fake_sent *reply;

	assert_int_equal(client_reply(t->a, send_record(t, t->a, off, CFS_CI_WRITEBACK), &reply),
			 0);
	memcpy(&result, (const char *)reply->body + sizeof(struct cfs_commit_rep), sizeof(result));
	fake_sent_free(reply);
	assert_int_equal(result.status, 0);
	return cfs_le32_to_cpu(result.flags) & CFS_CR_RENEWED;
}

/* Client c writes records from @step on, until one gets @status. Returns that record's step. */
static uint64_t write_until(struct shard_test *t, uint64_t step, uint32_t status)
{
	uint32_t got;

	while (!(got = client_reply(t->c, send_record(t, t->c, step * STEP + 2ull * RECORD, 0),
				    NULL)))
		assert_true(++step < LIMIT / RECORD);
	if (got == CFS_E_GRACE)
		t->c->seq[1]--;
	assert_int_equal(got, status);
	return step;
}

static uint64_t allocated(struct shard_test *t)
{
	struct cfs_attr attr;

	assert_int_equal(cfs_meta_getattr(t->w->meta, ino, &attr), 0);
	return cfs_le64_to_cpu(attr.alloc);
}

static void cached_writes_keep_their_room(void **state)
{
	struct shard_test *t = *state;
	const uint64_t allowance = share_under_quota(t);
	struct brk recall;
	uint64_t step;

	assert_in_range(allowance, LIMIT / 5, LIMIT / 4);
	assert_true(is_renewed(t, 0));
	step = write_until(t, 0, CFS_E_GRACE);
	assert_in_range(allocated(t), LIMIT - allowance - 2ull * RECORD, LIMIT - allowance);
	client_break(t->a, &recall);
	assert_int_equal(recall.items[0].flags, CFS_BRK_RANGES);
	is_renewed(t, STEP);
	assert_false(is_renewed(t, 2ull * STEP));
	client_answer(t->a, &recall, 0);
	write_until(t, step, EDQUOT);
	assert_in_range(allocated(t), LIMIT - 2 * RECORD, LIMIT);
}

static void an_allowance_survives_a_failover(void **state)
{
	struct shard_test *t = *state;
	uint64_t shared;

	assert_int_not_equal(share_under_quota(t), 0);
	world_new_leader(t->w);
	assert_true(reclaim(t, t->a, 1 | CFS_RECLAIM_RANGES));
	assert_false(reclaim(t, t->b, 1));
	assert_false(reclaim(t, t->c, 1));
	shared = ino;
	ino = client_create(t->c, limited_dir, "other", S_IFREG | 0644, 0, NULL);
	assert_int_equal(write_until(t, 0, CFS_E_GRACE), 0);
	ino = shared;
	flush_and_answer(t, t->a, 0);
	assert_int_equal(client_reply(t->c, send_record(t, t->c, RECORD, 0), NULL), 0);
}

static void a_shortage_is_not_overtaken(void **state)
{
	struct shard_test *t = *state;
	struct brk recall;
	uint64_t step;

	assert_int_not_equal(share_under_quota(t), 0);
	step = write_until(t, 0, CFS_E_GRACE);
	client_break(t->a, &recall);
	client_answer(t->a, &recall, 0);
	assert_int_equal(ask_allowance(t->a, 0), 0);
	assert_int_equal(
		client_reply(t->c, send_record(t, t->c, step * STEP + 2ull * RECORD, 0), NULL), 0);
	fake_clock_advance_ms(&t->w->clock, 2500);
	contend(t);
	assert_int_not_equal(ask_allowance(t->a, 0), 0);
}

static void run_without_a(struct shard_test *t, unsigned seconds)
{
	for (unsigned i = 0; i < seconds; i++) {
		run_s(t, 1);
		client_heartbeat(t->c);
	}
}

/* Client a has a hold, and falls silent. A write needs it once, and again only two minutes later. */
static void expect_hold_until_wanted(struct shard_test *t)
{
	uint64_t step;

	connect_resumable(t->a);
	client_heartbeat(t->a);
	step = write_until(t, 0, CFS_E_GRACE);
	run_without_a(t, 120);
	assert_int_equal(write_until(t, step, CFS_E_GRACE), step);
	run_without_a(t, 1);
	assert_true(write_until(t, step, EDQUOT) > step);
}

static void an_ended_shortage_revokes_no_range_lease(void **state)
{
	assert_int_not_equal(share_under_quota(*state), 0);
	expect_hold_until_wanted(*state);
}

static void an_ended_shortage_revokes_no_exclusive_lease(void **state)
{
	struct shard_test *t = *state;
	struct cfs_allowance_req req = { .need = cfs_cpu_to_le64(LIMIT / 4) };
	size_t len;

	share_under_quota(t);
	len = body_lease(t->buf, ino, CFS_LEASE_NONE, 0, 0);
	assert_int_equal(client_call(t->a, CFS_OP_LEASE_RETURN, -1, t->buf, len, NULL, 0), 0);
	req.ino = cfs_cpu_to_le64(client_create(t->a, limited_dir, "own", REG, CFS_MK_LEASE, NULL));
	assert_int_equal(client_call(t->a, CFS_OP_ALLOWANCE, -1, &req, sizeof(req), NULL, 0), 0);
	expect_hold_until_wanted(t);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, shard_test_setup, shard_test_teardown)
	const struct CMUnitTest tests[] = {
		T(grants_are_disjoint),
		T(a_write_recalls_the_holder_of_its_bytes),
		T(a_slow_write_names_the_holder),
		T(other_requests_recall_all),
		T(only_a_replacing_rename_recalls),
		T(nothing_else_is_leased),
		T(a_new_leader_recalls_for_any_byte),
		T(a_closed_file_needs_no_recall),
		T(a_silent_holder_is_fenced),
		T(cached_writes_keep_their_room),
		T(an_allowance_survives_a_failover),
		T(a_shortage_is_not_overtaken),
		T(an_ended_shortage_revokes_no_range_lease),
		T(an_ended_shortage_revokes_no_exclusive_lease),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
