// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_mirror_random.c - random workloads through rounds, damaged pages, failovers and failbacks. */
#include "selftests/unit/server/meta/mirror/mirror_test.h"

#include <linux/falloc.h>

#include "selftests/lib/c/search_seed.h"
#include "server/meta/mirror/mirror_i.h"

static uint64_t seed;

static uint32_t pick(uint32_t bound)
{
	return (uint32_t)(cfs_hash_u64(seed++) % bound);
}

/* The root if there is none of that type. */
static const struct site_entry *pick_entry(const struct site *x, uint32_t type)
{
	for (unsigned left = 20; left; left--) {
		const struct site_entry *e = &x->entries[pick(x->n_entries)];

		if (!type || e->mode == type)
			return e;
	}
	return x->entries;
}

static void change_data(struct site *x, uint64_t file)
{
	static const uint32_t modes[] = { 0, FALLOC_FL_KEEP_SIZE, FALLOC_FL_ZERO_RANGE,
					  FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE };
	const uint32_t off = pick(3) ? pick(200000) : 0, len = 1 + pick(100000), kind = pick(9);
	struct ext e[12];
	uint64_t copied;

	for (unsigned i = 0; i < CFS_ARRAY_SIZE(e); i++)
		e[i] = (struct ext){ .off = off + i * 9000,
				     .len = 1 + pick(9000),
				     .seq = site_object(x, cfs_hash_u64(seed)) };
	if (kind == 0)
		state_truncate(&x->s, file, off);
	else if (kind == 1)
		state_commit_inline(&x->s, file, &seed, 1 + pick(sizeof(seed)));
	else if (kind == 2)
		state_copy(&x->s, pick_entry(x, S_IFREG)->ino, 0, file, off, len, &copied);
	else if (kind < 5)
		state_fallocate(&x->s, file, modes[pick(CFS_ARRAY_SIZE(modes))], off, len);
	else
		state_commit(&x->s, file, 0, 0, e, 1 + pick(CFS_ARRAY_SIZE(e)));
}

static void change_attr(struct state *s, uint64_t ino)
{
	static uint64_t value[6000];
	const struct cfs_setattr_req req = { .uid = cfs_cpu_to_le32(pick(4)),
					     .mode = cfs_cpu_to_le32(pick(010000)) };
	char name[] = "user.0";

	name[5] = (char)('0' + pick(6));
	value[0] = seed;
	if (pick(2))
		state_setxattr(s, ino, name, value, pick(4) ? pick(9) : sizeof(value), 0);
	else if (pick(2))
		state_setxattr(s, ino, name, "", 0, CFS_XATTR_REMOVE);
	else
		state_setattr(s, ino,
			      pick(2) ? CFS_SA_MODE | CFS_SA_UID :
			      pick(3) ? CFS_SA_MUTABLE :
					CFS_SA_IMMUTABLE,
			      &req);
}

/* One step of each job, so that rounds meet them halfway. */
static void advance_background(struct site *x)
{
	struct cfs_tree_job job;
	uint64_t id = 0;
	uint32_t slot;
	bool reaped;

	if (cfs_meta_next_deleted(x->s.m, &id, &slot, &reaped))
		volume_step(&x->s, reaped ? CFS_STEP_FORGET : CFS_STEP_REAP, id);
	for (id = 0; cfs_meta_next_job(x->s.m, &id, &job); id++)
		if (!volume_advance_job(&x->s, id, job.state) &&
		    CALL(&x->s, CFS_CONTROL_CLONE_FINISH, .ino = x->root, .args.clone.job = id,
			 .name = "clone"))
			volume_step(&x->s, CFS_STEP_FAIL, id);
}

static void settle(struct site *x)
{
	while (cfs_meta_volumes(x->s.m)->jobs)
		advance_background(x);
	volume_settle(&x->s);
}

static void change_tree(struct site *x, const struct site_entry *e, uint64_t dir, const char *name)
{
	struct state *s = &x->s;
	const uint32_t kind = pick(6);
	uint64_t ino;

	if (kind == 0)
		CALL(s, CFS_CONTROL_REMOVE, .ino = e->dir, .name = e->name);
	else if (kind == 1)
		CALL(s, CFS_CONTROL_CLONE, .ino = x->root, .source = e->ino);
	else if (kind == 2 && !CALL(s, CFS_QUERY_TRASH, .ino = x->root) &&
		 s->rep_len > sizeof(struct cfs_rows_rep))
		CALL(s, CFS_CONTROL_UNDELETE, .ino = dir, .source = x->root,
		     .args.undelete.entry =
			     cfs_le64_to_cpu(volume_first_row(s).info.trash_entry.id),
		     .name = name);
	else if (kind == 3)
		CALL(s, CFS_CONTROL_TRASH, .ino = x->root, .args.trash.keep_s = pick(2));
	else if (state_remove(s, snapdir_of(x->root), name, true))
		state_mknode(s, &(struct mk){ snapdir_of(x->root), name, .mode = S_IFDIR }, &ino);
}

/* Many of these fail, as intended. */
static void work(struct site *x, unsigned count)
{
	static const uint32_t types[] = { S_IFREG, S_IFREG, S_IFREG, S_IFDIR,
					  S_IFDIR, S_IFLNK, S_IFIFO };
	struct state *s = &x->s;
	uint64_t ino;

	while (count--) {
		const char name[] = { (char)('a' + pick(8)), 0 };
		const uint32_t kind = pick(24), type = types[pick(CFS_ARRAY_SIZE(types))];

		site_walk(x, x->root);
		const struct site_entry *e = pick_entry(x, 0);
		const uint64_t dir = pick_entry(x, S_IFDIR)->ino;

		s->holders[0] = s->session;
		s->n_holders = !pick(8);
		if (kind < 5) /* some in another volume, whose numbers the scan must skip */
			state_mknode(s,
				     &(struct mk){ pick(20) ? dir : ROOT, name, type | 0755,
						   .target = type == S_IFLNK ? name : NULL },
				     &ino);
		else if (kind < 11)
			change_data(x, pick_entry(x, S_IFREG)->ino);
		else if (kind < 14)
			change_attr(s, e->ino);
		else if (kind < 15)
			state_link(s, e->ino, dir, name);
		else if (kind < 17)
			state_remove(s, e->dir, e->name, S_ISDIR(e->mode));
		else if (kind < 20)
			state_rename(s, e->dir, e->name, dir, name, pick(3) ? 0 : RENAME_EXCHANGE);
		else if (kind < 22)
			change_tree(x, e, dir, name);
		else
			advance_background(x);
		s->n_holders = 0;
	}
}

/* Returns what the round would make of the replica. The primary goes on working. */
static uint64_t begin_and_send_some(struct site *from, struct site *to)
{
	const uint64_t before = site_digest(to), after = site_digest(from),
		       phase = pick(CFS_DIFF_END + 1);

	assert_int_equal(round_begin(from, to), 0);
	while (round_step(from, to) && (site_end(to).cursor.phase < phase || pick(3)))
		work(from, !pick(4));
	assert_int_equal(site_digest(to), before);
	state_check(&to->s);
	return after;
}

/* An agent replaces all that names an object, so the other site cannot damage that. */
static void damage(struct page *page)
{
	struct cfs_diff_rec *rec, *previous = NULL;

	for (size_t size, at = sizeof(struct cfs_diff_page); at < page->len;
	     at += size, previous = rec) {
		rec = (void *)(page->bytes + at);
		size = cfs_diff_rec_size(rec);
		const size_t span = cfs_le16_to_cpu(rec->kind) == CFS_DIFF_REC_DATA ?
					    sizeof(*rec) + sizeof(cfs_le64) :
					    size;
		const uint32_t byte = pick((uint32_t)span);

		if (previous && !pick(12))
			rec->id = pick(2) ? previous->id : rec->other;
		else if (!pick(6))
			page->bytes[at + byte] ^= (uint8_t)(1u << pick(8));
	}
}

static void damaged_round(struct site *from, struct site *to)
{
	const uint64_t before = site_digest(to);
	struct page *page;

	begin_and_send_some(from, to);
	while ((page = round_page(from, to))) {
		damage(page);
		if (round_deliver(to, page))
			break;
	}
	state_check(&to->s);
	site_undo(to, CFS_MIRROR_REVERT);
	assert_int_equal(site_digest(to), before);
}

static void planned_switch(struct site *from, struct site *to)
{
	MUST(from, CFS_MIRROR_FREEZE);
	settle(from);
	round_run(from, to);
	MUST(from, CFS_MIRROR_HAND_OVER);
	MUST(to, CFS_MIRROR_TAKE_OVER, .args.mirror.point.serial = site_end(to).base.serial,
	     .args.mirror.point.term = site_end(from).term);
}

static void resync(struct site *loser, struct site *winner)
{
	const uint64_t common = pick(5) ? site_end(winner).base.serial : 0;
	uint64_t diverged, kept = 0;

	MUST(loser, CFS_MIRROR_ORDER, .args.mirror.order.set = CFS_ORDER_RESYNC);
	MUST(loser, CFS_MIRROR_FREEZE);
	settle(loser);
	diverged = site_digest(loser);
	MUST(loser, CFS_MIRROR_YIELD, .args.mirror.point.serial = common, .name = "diverged");
	MUST(loser, CFS_MIRROR_REVERT);
	assert_int_equal(site_digest(loser), diverged);
	site_undo(loser, CFS_MIRROR_REVERT);
	if (!common)
		MUST(winner, CFS_MIRROR_ADVANCE);
	round_run(winner, loser);
	assert_int_equal(state_lookup(&loser->s, snapdir_of(loser->root), "diverged", &kept), 0);
	assert_int_equal(tree_digest(loser, kept), diverged);
	assert_int_equal(state_remove(&loser->s, snapdir_of(loser->root), "diverged", true), 0);
}

static void forced_switch(struct site *from, struct site *to)
{
	uint64_t expected = site_digest(to);
	const uint64_t sent = begin_and_send_some(from, to);

	if (site_end(to).cursor.phase == CFS_DIFF_END &&
	    pick(2)) { /* the primary never hears of it */
		MUST(to, CFS_MIRROR_COMMIT);
		expected = sent;
	}
	site_undo(to, CFS_MIRROR_FORCE);
	assert_int_equal(site_digest(to), expected);
	work(from, pick(40));
	work(to, pick(40));
	resync(from, to);
}

/* The agent of a tree sends no round for a member that seems unchanged. */
static void work_between_rounds(struct site *from, struct site *to)
{
	for (unsigned left = pick(60); left; left--) {
		struct cfs_meta_end end;
		struct cfs_tx *t;
		bool changed;

		work(from, 1);
		assert_int_equal(cfs_ms_state_rd(from->s.m, &t), 0);
		assert_int_equal(cfs_ms_end_get(t, from->root, &end), 0);
		assert_int_equal(cfs_ms_end_has_changed(t, &end, &changed), 0);
		assert_true(changed || site_digest(from) == site_digest(to));
	}
}

static void run_one(void)
{
	struct site *sites[] = { site_new(0), site_new(1) };
	unsigned primary = 0;

	work(sites[0], 100);
	round_run(sites[0], sites[1]);
	for (unsigned left = 12; left; left--) {
		struct site *from = sites[primary], *to = sites[!primary];
		const uint32_t kind = pick(7);

		work_between_rounds(from, to);
		if (kind < 3) {
			(kind ? forced_switch : planned_switch)(from, to);
			primary = !primary;
		} else if (kind == 3) {
			damaged_round(from, to);
		} else {
			const uint64_t expected = begin_and_send_some(from, to);

			round_finish(from, to);
			assert_int_equal(site_digest(to), expected);
		}
	}
	for (unsigned i = 0; i < CFS_ARRAY_SIZE(sites); i++) {
		site_undo(sites[i], CFS_MIRROR_REMOVE);
		settle(sites[i]);
		assert_int_equal(cfs_meta_volumes(sites[i]->s.m)->snapshots,
				 volume_count_keys(&sites[i]->s, CFS_KEY_DIR_SNAP));
		site_free(sites[i]);
	}
}

/* Small steps make pages end, and truncations linger, everywhere. MIRROR_RUNS asks for more. */
static void the_replica_always_shows_a_state_of_the_primary(UNUSED void **state)
{
	const char *runs = getenv("MIRROR_RUNS");

	for_each_seed(run, 1, runs ? strtoull(runs, NULL, 10) : 6) {
		print_message("run %u\n", (unsigned)run);
		seed = run << 32;
		state_entry_extents = run % 3 ? 3 : 0;
		run_one();
	}
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(
		the_replica_always_shows_a_state_of_the_primary) };

	search_select(argc, argv, "the_replica_always_shows_a_state_of_the_primary");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
