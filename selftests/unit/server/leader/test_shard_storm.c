// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves that a recall storm takes from the holders of a directory only what keeps changing, that
 * a client hears of each change once for each time that it fetched the attributes, and that
 * whatever it may still cache is recalled.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "selftests/lib/c/shard_world.h"
#include "server/leader/lease.h"

#include <claudefs/wire_intent.h>
#include <claudefs/wire_listing.h>
#include <errno.h>
#include <stdio.h>
#include <sys/stat.h>

enum {
	ROOT = CFS_INO_ROOT,
	REG = S_IFREG | 0644,
	DIR = S_IFDIR | 0755,
	BOTH = CFS_V_ENTRY | CFS_V_ATTR,
	PRECISE = CFS_BRK_NAME | CFS_BRK_DIRATTR,
	CROWD = 6,
	RANKS_MAX = 1000,
};

static uint32_t lookup(struct client *c, const char *name)
{
	struct cfs_entry_rep rep = { .valid = 0 };
	struct fake_sent *reply;
	char body[1024];

	client_reply(c, client_send(c, CFS_OP_LOOKUP, -1, body, body_lookup(body, ROOT, name, 0)),
		     &reply);
	assert_true(reply->body_len >= sizeof(rep));
	memcpy(&rep, reply->body, sizeof(rep));
	fake_sent_free(reply);
	return cfs_le32_to_cpu(rep.valid);
}

static uint32_t getattr(struct client *c)
{
	struct cfs_attr_rep rep;

	assert_int_equal(client_getattr(c, ROOT, &rep), 0);
	return cfs_le32_to_cpu(rep.valid);
}

/* Client a sends t->buf. Returns the flags of the first item that b is sent, or 0. */
static uint32_t change(struct shard_test *t, uint16_t opcode, size_t len, uint8_t answer)
{
	const uint64_t tag = client_send(t->a, opcode, 0, t->buf, len);
	uint32_t flags = 0;
	struct brk recall;

	if (t->b->cb->n_sent) {
		client_break(t->b, &recall);
		flags = recall.items[0].flags;
		client_no_reply(t->a);
		assert_int_equal(getattr(t->b), 0);
		client_answer(t->b, &recall, answer);
	}
	assert_int_equal(client_reply(t->a, tag, NULL), 0);
	return flags;
}

static uint32_t create(struct shard_test *t, uint8_t answer)
{
	static unsigned count;
	char name[16];

	snprintf(name, sizeof(name), "new%u", count++);
	return change(t, CFS_OP_MKNODE, body_mknode(t->buf, ROOT, name, REG, 0), answer);
}

static uint32_t remove_name(struct shard_test *t, const char *name, bool rmdir)
{
	return change(t, CFS_OP_UNLINK, body_unlink(t->buf, ROOT, name, rmdir, 0, false), 0);
}

static uint32_t rename_file(struct shard_test *t, const char *from, const char *to)
{
	return change(t, CFS_OP_RENAME, body_rename(t->buf, ROOT, from, ROOT, to, 0), 0);
}

static void begin_create_storm(struct shard_test *t, uint8_t answer)
{
	client_create(t->a, ROOT, "file", REG, 0, NULL);
	client_create(t->a, ROOT, "sub", DIR, 0, NULL);
	assert_int_equal(lookup(t->b, "file"), BOTH);
	for (unsigned i = 0; i < CFS_STORM_BREAKS; i++)
		assert_int_equal(create(t, 0), PRECISE);
	assert_int_equal(create(t, answer), CFS_BRK_DIR | CFS_BRK_ABSENT);
}

static void creates_cost_one_recall_for_each_getattr(void **state)
{
	struct shard_test *t = *state;

	begin_create_storm(t, CFS_BRKR_KEPT);
	for (unsigned i = 0; i < 40; i++) {
		assert_int_equal(lookup(t->b, "absent"), 0);
		assert_int_equal(lookup(t->b, "file"), BOTH);
		assert_int_equal(lookup(t->b, "sub"), BOTH);
		assert_int_equal(create(t, 0), 0);
		assert_int_equal(getattr(t->b), CFS_V_ATTR);
		assert_int_equal(create(t, 0), CFS_BRK_DIRATTR);
		assert_int_equal(create(t, 0), 0);
		fake_clock_advance_ms(&t->w->clock, 20);
	}
	fake_clock_advance_ms(&t->w->clock, 1100);
	assert_int_equal(lookup(t->b, "absent"), CFS_V_ENTRY);
	assert_int_equal(create(t, 0), PRECISE);
}

static void kept_entries_are_recalled(void **state)
{
	struct shard_test *t = *state;

	begin_create_storm(t, CFS_BRKR_KEPT);
	assert_int_equal(remove_name(t, "file", false), PRECISE);
	assert_int_equal(change(t, CFS_OP_RENAME, body_rename(t->buf, ROOT, "sub", ROOT, "x", 0),
				0),
			 PRECISE);
}

static void an_older_client_starts_afresh(void **state)
{
	struct shard_test *t = *state;

	begin_create_storm(t, 0);
	assert_int_equal(lookup(t->b, "sub"), BOTH);
	assert_int_equal(create(t, 0), 0);
	assert_int_equal(remove_name(t, "file", false), 0);
	assert_int_equal(remove_name(t, "sub", true), PRECISE);
}

static void removals_leave_the_subdirectories(void **state)
{
	struct shard_test *t = *state;
	char name[16];

	client_create(t->a, ROOT, "sub", DIR, 0, NULL);
	for (unsigned i = 0; i < 20; i++) {
		snprintf(name, sizeof(name), "%u", i);
		client_create(t->a, ROOT, name, REG, 0, NULL);
	}
	assert_int_equal(lookup(t->b, "sub"), BOTH);
	for (unsigned i = 0; i < 10; i++) {
		snprintf(name, sizeof(name), "%u", i);
		remove_name(t, name, false);
	}
	assert_int_equal(lookup(t->b, "10"), 0);
	assert_int_equal(lookup(t->b, "sub"), BOTH);
	assert_int_equal(remove_name(t, "10", false), 0);
	assert_int_equal(getattr(t->b), CFS_V_ATTR);
	assert_int_equal(remove_name(t, "11", false), CFS_BRK_DIRATTR);
}

static void a_scan_is_granted_entries_for_a_while(void **state)
{
	struct shard_test *t = *state;
	const char *const names[] = { "one", "two" };
	unsigned turn = 0, precise = 0;

	client_create(t->a, ROOT, "one", REG, 0, NULL);
	client_create(t->a, ROOT, "file", REG, 0, NULL);
	assert_int_equal(lookup(t->b, "file"), BOTH);
	for (uint32_t flags = 1; flags; turn++)
		flags = rename_file(t, names[turn % 2], names[1 - turn % 2]);
	for (unsigned i = 0; i < CFS_SCAN_MISSES; i++)
		assert_int_equal(lookup(t->b, "file"), 0);
	assert_int_equal(lookup(t->b, "file"), BOTH);
	assert_int_equal(lookup(t->b, "absent"), 0);
	assert_int_equal(lookup(t->c, "file"), 0);
	for (; rename_file(t, names[turn % 2], names[1 - turn % 2]) == PRECISE; turn++)
		assert_true(++precise <= CFS_SCAN_RECALLS);
	assert_true(precise >= CFS_SCAN_RECALLS / 4);
	assert_int_equal(lookup(t->b, "file"), 0);
}

static void one_of_two_scans_ends_sooner(void **state)
{
	struct shard_test *t = *state;
	const char *const names[] = { "one", "two" };
	unsigned turn = 0, renames = 0;

	client_create(t->a, ROOT, "one", REG, 0, NULL);
	client_create(t->a, ROOT, "file", REG, 0, NULL);
	assert_int_equal(lookup(t->b, "file"), BOTH);
	for (uint32_t flags = 1; flags; turn++)
		flags = rename_file(t, names[turn % 2], names[1 - turn % 2]);
	for (unsigned i = 0; i < CFS_SCAN_MISSES; i++)
		assert_int_equal(lookup(t->b, "file") | lookup(t->c, "file"), 0);
	assert_int_equal(lookup(t->b, "file") & lookup(t->c, "file"), BOTH);
	for (; lookup(t->b, "file") == BOTH && lookup(t->c, "file") == BOTH; turn++) {
		const size_t len =
			body_rename(t->buf, ROOT, names[turn % 2], ROOT, names[1 - turn % 2], 0);
		const uint64_t tag = client_send(t->a, CFS_OP_RENAME, 0, t->buf, len);
		struct brk recalls[2];

		client_break(t->b, &recalls[0]);
		client_break(t->c, &recalls[1]);
		client_answer(t->b, &recalls[0], 0);
		client_answer(t->c, &recalls[1], 0);
		assert_int_equal(client_reply(t->a, tag, NULL), 0);
		assert_true(++renames <= CFS_SCAN_RECALLS / 2);
	}
	assert_int_equal(lookup(t->b, "file") | lookup(t->c, "file"), BOTH);
}

static void rivals_do_not_recall_each_other(void **state)
{
	struct shard_test *t = *state;
	struct cfs_entry_rep rep;
	char name[16];

	begin_create_storm(t, CFS_BRKR_KEPT);
	for (unsigned i = 0; i < 100; i++) {
		const uint32_t recalled = create(t, 0);

		snprintf(name, sizeof(name), "b%u", i);
		client_create(t->b, ROOT, name, REG, 0, &rep);
		if (i > 2) {
			assert_int_equal(recalled, 0);
			assert_int_equal(cfs_le32_to_cpu(rep.valid), BOTH | CFS_V_ACCESS);
			assert_int_equal(getattr(t->b), 0);
			assert_int_equal(lookup(t->b, "absent"), 0);
			assert_int_equal(lookup(t->b, "sub"), BOTH);
		}
		fake_clock_advance_ms(&t->w->clock, 20);
	}
	assert_int_equal(change(t, CFS_OP_SETATTR, body_chmod(t->buf, ROOT, 0700), 0),
			 CFS_BRK_ATTR);
	assert_int_equal(change(t, CFS_OP_SETATTR, body_chmod(t->buf, ROOT, 0755), 0), 0);
	assert_int_equal(getattr(t->c), CFS_V_ATTR);
	fake_clock_advance_ms(&t->w->clock, CFS_RIVAL_NS / CFS_NSEC_PER_MSEC);
	assert_int_equal(getattr(t->b), CFS_V_ATTR);
}

static void a_new_leader_recalls_everything(void **state)
{
	struct shard_test *t = *state;
	struct client *clients[] = { t->a, t->b, t->c };

	begin_create_storm(t, CFS_BRKR_KEPT);
	fake_clock_advance_ms(&t->w->clock, 1100);
	world_new_leader(t->w);
	for (size_t i = 0; i < CFS_ARRAY_SIZE(clients); i++) {
		const size_t len =
			body_lease(t->buf, ROOT, clients[i] == t->b, 0, CFS_RECLAIM_LAST);

		assert_int_equal(client_call(clients[i], CFS_OP_RECLAIM, -1, t->buf, len, NULL, 0),
				 0);
	}
	assert_int_equal(create(t, 0), PRECISE);
}

static void an_idle_holder_yields_to_a_delegation(void **state)
{
	const struct cfs_ino_req req = { .ino = cfs_cpu_to_le64(ROOT) };
	struct shard_test *t = *state;

	begin_create_storm(t, CFS_BRKR_KEPT);
	for (unsigned i = 0; i < 60; i++) { /* changes that nobody hears of are no storm */
		assert_int_equal(create(t, 0), 0);
		fake_clock_advance_ms(&t->w->clock, 20);
	}
	assert_int_equal(client_call(t->a, CFS_OP_DELEGATE, -1, &req, sizeof(req), NULL, 0), EBUSY);
	shard_test_yield(t->b, CFS_BRK_DIR, 0);
	assert_int_equal(client_call(t->a, CFS_OP_DELEGATE, -1, &req, sizeof(req), NULL, 0), 0);
}

static void add_clients(struct shard_test *t, struct client **ret, unsigned n)
{
	char name[16];

	for (unsigned i = 0; i < n; i++) {
		snprintf(name, sizeof(name), "rank%u", i);
		ret[i] = client_new(t->w, name);
	}
}

/* Every rank knows that its name is absent, and all create at once. Returns the recalls. */
static uint64_t checkpoint(struct shard_test *t, unsigned n_ranks)
{
	static struct client *ranks[RANKS_MAX];
	static uint64_t tags[RANKS_MAX];
	uint64_t before, sent;
	char name[24];

	add_clients(t, ranks, n_ranks);
	for (unsigned i = 0; i < n_ranks; i++) {
		assert_int_equal(lookup(ranks[i], "absent"), CFS_V_ENTRY);
		assert_int_equal(getattr(ranks[i]), CFS_V_ATTR);
	}
	before = shard_test_stat(t).breaks_sent;
	for (unsigned i = 0; i < n_ranks; i++) {
		snprintf(name, sizeof(name), "rank%u", i);
		tags[i] = client_send(ranks[i], CFS_OP_MKNODE, 0, t->buf,
				      body_mknode(t->buf, ROOT, name, REG, 0));
	}
	do {
		sent = shard_test_stat(t).breaks_sent;
		world_answer_all(t->w, CFS_BRKR_KEPT);
		world_settle(t->w);
	} while (sent != shard_test_stat(t).breaks_sent);
	for (unsigned i = 0; i < n_ranks; i++)
		assert_int_equal(client_reply(ranks[i], tags[i], NULL), 0);
	return sent - before;
}

static void a_checkpoint_costs_few_recalls_for_each_rank(void **state)
{
	assert_in_range(checkpoint(*state, RANKS_MAX), RANKS_MAX, 4 * RANKS_MAX);
}

static void a_flush_holds_up_no_other_name(void **state)
{
	struct shard_test *t = *state;
	const uint64_t ino = client_create(t->b, ROOT, "dirty", REG, CFS_MK_LEASE, NULL);
	struct client *readers[CROWD];
	uint64_t removal, tag;
	struct brk flush;

	client_create(t->c, ROOT, "other", REG, 0, NULL);
	add_clients(t, readers, CROWD);
	for (unsigned i = 0; i < CROWD; i++)
		assert_int_equal(lookup(readers[i], "other"), BOTH);
	removal = client_send(t->a, CFS_OP_UNLINK, 0, t->buf,
			      body_unlink(t->buf, ROOT, "dirty", false, ino, false));
	client_break(t->b, &flush);
	tag = client_send(t->c, CFS_OP_UNLINK, 0, t->buf,
			  body_unlink(t->buf, ROOT, "other", false, 0, false));
	assert_int_equal(readers[0]->cb->n_sent, 1);
	for (unsigned round = 0; round < 2; round++)
		world_answer_all(t->w, 0);
	assert_int_equal(client_reply(t->c, tag, NULL), 0);
	client_no_reply(t->a);
	client_answer(t->b, &flush, 0);
	assert_int_equal(client_reply(t->a, removal, NULL), 0);
}

int main(void)
{
#define T(f) cmocka_unit_test_setup_teardown(f, shard_test_setup, shard_test_teardown)
	const struct CMUnitTest tests[] = {
		T(creates_cost_one_recall_for_each_getattr),
		T(kept_entries_are_recalled),
		T(an_older_client_starts_afresh),
		T(removals_leave_the_subdirectories),
		T(a_scan_is_granted_entries_for_a_while),
		T(one_of_two_scans_ends_sooner),
		T(rivals_do_not_recall_each_other),
		T(a_new_leader_recalls_everything),
		T(an_idle_holder_yields_to_a_delegation),
		T(a_checkpoint_costs_few_recalls_for_each_rank),
		T(a_flush_holds_up_no_other_name),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
