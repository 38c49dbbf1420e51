/* SPDX-License-Identifier: MIT */
/* lane: long */
/*
 * Proves: on a target that users have filled, the journal may fill up as often as it likes: the next checkpoint finds the room
 * that is kept for it, and gives the journal's back; users never get that room, nor does a restart cost any. Deletions on a full
 * target, each in need of a little room, do not open the reserve to users.
 */
#include "selftests/unit/server/store/world.h"

#define MB	(1u << 20)
#define STATE	24u	/* objects of a checkpoint */
#define OBJECT	CFS_STORE_CHUNK_MAX

/* ---- a shard's side of it ------------------------------------------------------------------- */

static int put_as(struct world *w, uint64_t owner, uint64_t seq, uint32_t len)
{
	struct obj *o = obj_new(seq, len);
	int err;

	o->w.oid = (struct cfs_oid){ cfs_cpu_to_le64(owner), cfs_cpu_to_le64(seq) };
	cfs_store_write(w->st, &o->w);
	while (!o->done)
		assert_true(cfs_crashdev_turn(w->cd));
	err = o->err;
	obj_free(o);
	return err;
}

/* the objects of checkpoint `gen` */
static int checkpoint(struct world *w, uint64_t gen)
{
	int rc = 0;

	for (uint64_t i = 0; i < STATE && !rc; i++)
		rc = put_as(w, CFS_OID_OWNER_META, gen << 16 | i, OBJECT);
	return rc;
}

static void drop_checkpoint(struct world *w, uint64_t gen)
{
	struct cfs_oid oids[STATE];
	struct del x = { .d = { .oids = oids, .n = STATE, .done = del_done } };

	for (uint64_t i = 0; i < STATE; i++)
		oids[i] = (struct cfs_oid){ cfs_cpu_to_le64(CFS_OID_OWNER_META), cfs_cpu_to_le64(gen << 16 | i) };
	cfs_store_delete(w->st, &x.d);
	while (!x.done)
		assert_true(cfs_crashdev_turn(w->cd));
	assert_int_equal(x.err, 0);
}

struct waiting {
	bool done;
	int err;
};

static void appended(struct cfs_journal_append *a, int err)
{
	*(struct waiting *)a->user = (struct waiting){ true, err };
}

static int append(struct world *w, struct cfs_journal *j, uint64_t index)
{
	static const char entry[130];
	struct cfs_journal_entry e = { .index = index, .term = 1, .kind = 1, .len = sizeof(entry), .data = entry };
	struct waiting x = { 0 };
	struct cfs_journal_append a = { .entries = &e, .n = 1, .done = appended, .user = &x };

	cfs_journal_append(j, &a);
	while (!x.done)
		assert_true(cfs_crashdev_turn(w->cd));
	return x.err;
}

static void snapshot_taken(struct cfs_journal_snapshot *s, int err)
{
	*(struct waiting *)s->user = (struct waiting){ true, err };
}

static void snapshot(struct world *w, struct cfs_journal *j, uint64_t index)
{
	struct waiting x = { 0 };
	struct cfs_journal_snapshot s = { .index = index, .term = 1, .manifest = "m", .manifest_len = 1,
					  .done = snapshot_taken, .user = &x };

	cfs_journal_snapshot(j, &s);
	while (!x.done)
		assert_true(cfs_crashdev_turn(w->cd));
	assert_int_equal(x.err, 0);
}

static int ignore(void *arg, const struct cfs_journal_entry *e)
{
	(void)arg;
	(void)e;
	return 0;
}

static struct cfs_journal *open_journal(struct world *w)
{
	struct cfs_journal *j;

	cfs_store_keep_room(w->st, 2 * STATE * OBJECT);
	if (cfs_journal_open(w->st, 0, &j, w->err, sizeof(w->err)) || cfs_journal_load(j, ignore, NULL))
		fail_msg("journal: %s", w->err);
	return j;
}

/* ---- tests ------------------------------------------------------------------------------------ */

static void test_journal_fills(void **state)
{
	struct cfs_journal *j;
	struct cfs_store_stat s;
	uint64_t index = 0, n = 0, first = 0, before;
	struct world w;

	(void)state;
	world_format(&w, 96 * MB, MB, 0);
	cfs_crashdev_forget(w.cd);
	world_open(&w);
	j = open_journal(&w);
	assert_int_equal(append(&w, j, ++index), 0);
	assert_int_equal(checkpoint(&w, 0), 0);
	snapshot(&w, j, index);
	while (!put_as(&w, 5000, ++n, OBJECT))
		;
	for (uint64_t gen = 1; gen <= 16; gen++) {
		before = index;
		while (!append(&w, j, index + 1))
			index++;
		assert_true(index > before + 100);
		if (gen % 2 == 0) {	/* a restart in this state changes nothing */
			cfs_journal_close(j);
			world_kill(&w);
			cfs_crashdev_forget(w.cd);
			world_open(&w);
			j = open_journal(&w);
		}
		assert_int_equal(checkpoint(&w, gen), 0);
		snapshot(&w, j, index);
		drop_checkpoint(&w, gen - 1);
		world_idle(&w, 3000);	/* the old one's room is got back */
		assert_int_equal(append(&w, j, ++index), 0);
		while (!put_as(&w, 5000, ++n, OBJECT))	/* users take what they can get */
			;
		world_idle(&w, 3000);
		cfs_store_stat(w.st, &s);
		first = first ? first : s.segments_free;
		assert_true(s.segments_free + 1 >= first);	/* nothing seeps away */
	}
	cfs_journal_close(j);
	world_end(&w);
}

/* The state has outgrown the target, so the reservation takes all that is free. */
static void test_overdraft(void **state)
{
	struct cfs_journal *j;
	uint64_t index = 0, held;
	struct world w;

	(void)state;
	world_format(&w, 32 * MB, MB, 0);
	cfs_crashdev_forget(w.cd);
	world_open(&w);
	j = open_journal(&w);
	world_idle(&w, 3000);
	cfs_store_keep_room(w.st, 64 * MB);
	while (!append(&w, j, index + 1))
		index++;
	held = cfs_store_meta_space(w.st).journal_bytes;
	cfs_journal_overdraw(j);
	while (!append(&w, j, index + 1))
		index++;
	assert_int_equal(cfs_store_meta_space(w.st).journal_bytes, held + MB);
	cfs_journal_close(j);
	world_end(&w);
}

static void test_deletions(void **state)
{
	struct cfs_store_stat full, s;
	uint64_t large = 1 << 20, small = 0;
	struct world w;

	(void)state;
	world_format(&w, 64 * MB, MB, 0);
	cfs_crashdev_forget(w.cd);
	world_open(&w);
	while (!put_obj(&w, large++, 200000))
		if (!put_obj(&w, small, 5000))
			small++;
	cfs_store_stat(w.st, &full);
	for (uint64_t i = 0; i < small; i++) {
		assert_int_equal(del_obj(&w, i), 0);
		while (!put_obj(&w, large, 200000))
			large++;
		cfs_store_stat(w.st, &s);
		assert_true(s.segments_free + 2 >= full.segments_free);	/* the cleaner has two open */
	}
	world_end(&w);
}

/* The start of every segment is unreadable, apart from its header. */
static struct cfs_crashdev_verdict misread(void *arg, const struct cfs_crashdev_op *op)
{
	const uint64_t at = op->offset % MB;
	const bool fails = *(bool *)arg && op->op == CFS_DEV_READ && at && at < MB / 8;

	return (struct cfs_crashdev_verdict){ .err = fails ? -EIO : 0 };
}

static void test_cleaning_with_misreads(void **state)
{
	const uint32_t len = 40000;
	bool misreading = true;
	uint64_t count = 0;
	struct world w;

	(void)state;
	world_format(&w, 32 * MB, MB, 0);
	cfs_crashdev_forget(w.cd);
	world_open(&w);
	while (!put_obj(&w, count, len))
		count++;
	cfs_crashdev_judge(w.cd, misread, &misreading);
	for (uint64_t i = 0; i < count; i += 3)
		assert_int_equal(del_obj(&w, i), 0);
	world_idle(&w, 10000);
	misreading = false;
	world_idle(&w, 70000);
	for (uint64_t i = 0; i < count; i++)
		assert_int_equal(del_obj(&w, i), 0);
	for (uint64_t i = 0; i < count / 2; i++)
		assert_int_equal(put_obj(&w, count + i, len), 0);
	world_end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_journal_fills),
		cmocka_unit_test(test_overdraft),
		cmocka_unit_test(test_deletions),
		cmocka_unit_test(test_cleaning_with_misreads),
	};
	int failed = 0;

	for (world_kind = PLAIN; world_kind <= ATOMIC; world_kind++)
		if (world_kind_wanted())
			failed += cmocka_run_group_tests(tests, NULL, NULL);
	return failed;
}
