// SPDX-License-Identifier: MIT
/* lane: ci,long */
/* parallel: yes */
/* timeout: 1800 */
/*
 * The search for quotas that span shards: with each fault at each step of an exchange, and with
 * racing clients on random trees under random faults. quota_tree.h has the checks.
 * T_SEED is the first seed, and SEEDS their number.
 */
#include "selftests/lib/c/quota_tree.h"

#include <inttypes.h>
#include <stdlib.h>

#include "selftests/lib/c/search_seed.h"

#define BLOCK 4096ull
#define MANY 1000u

static bool is_long_run(void)
{
	const char *lane = getenv("T_LANE");

	return lane && !strcmp(lane, "long");
}

static void expect(struct quota_tree *t, struct quota_actor *actor, uint32_t status)
{
	assert_int_equal(quota_wait(t, actor), status);
}

/* ---- each fault at each step ---- */

enum story { SET, LOWER, TAKE_OVER, REFUSE, STORIES };
enum fault { LOSES_ENTRIES, COMMITS_ENTRIES, LOSS, DUPLICATES, FAULTS };

/* The top is on shard 1, and has two junctions and a file below it. */
#define FULL 3u

static void inject(struct federation *f, enum fault fault, uint32_t shard)
{
	if (fault == LOSS)
		fed_lose_messages(f);
	else if (fault == DUPLICATES)
		fed_replay(f);
	else
		fed_crash(&f->shards[shard], fault == COMMITS_ENTRIES);
}

static struct quota_actor *begin(struct quota_tree *t, enum story story)
{
	struct quota_dir *top = &t->dirs[0], *middle = &t->dirs[1], *leaf = &t->dirs[2];

	expect(t, quota_set(t, top, 0, story == SET ? 0 : story == LOWER ? MANY : FULL), 0);
	if (story == SET) /* until the volumes have left the quota */
		fed_run_ms(t->fed, FED_LEASE_MS / 2);
	expect(t, quota_create(t, leaf, "f"), 0);
	if (story == TAKE_OVER)
		expect(t, quota_unlink(t, leaf, "f"), 0);
	return story <= LOWER ? quota_set(t, top, 0, FULL) : quota_create(t, middle, "f");
}

/* False once the story has fewer steps. */
static bool play(struct quota_tree *t, enum story story, enum fault fault, uint32_t shard,
		 unsigned steps)
{
	struct quota_actor *actor = begin(t, story);
	bool is_running;

	while (steps && actor->session->busy)
		steps -= fed_step(t->fed);
	is_running = actor->session->busy;
	inject(t->fed, fault, shard);
	expect(t, actor, story == REFUSE ? EDQUOT : 0);
	fed_replay(t->fed);
	fed_forget_history(t->fed);
	expect(t, quota_create(t, &t->dirs[2], "surplus"), EDQUOT);
	expect(t, quota_unlink(t, &t->dirs[story == TAKE_OVER ? 1 : 2], "f"), 0);
	return is_running;
}

static void test_every_step(void **state)
{
	struct quota_tree *t = quota_tree_new();
	unsigned plays = 0;

	(void)state;
	quota_volume(t, quota_volume(t, quota_volume(t, NULL, 1), 2), 3);
	t->fed->records = true;
	for (enum story story = 0; story < STORIES; story++)
		for (enum fault fault = 0; fault < FAULTS; fault++)
			for (uint32_t shard = 1; shard <= (fault < LOSS ? 3 : 1); shard++)
				for (unsigned steps = 0; play(t, story, fault, shard, steps);
				     steps++)
					plays++;
	print_message("# %u faults\n", plays);
	assert_true(plays > 200);
	fed_verify(t->fed);
	quota_tree_free(t);
}

/* ---- racing clients ---- */

enum { DIRS_MAX = 10, NAMES = 4, TURNS = 600 };

enum feature { CRASHES, LOSSES, REPLAYS, OUTAGES, RESTORES, CHANGES, GROWTH, FEATURES };

struct search {
	struct quota_tree *t;
	struct federation *f;
	uint32_t features;
	struct quota_actor *maker; /* of the volume `name`, or NULL */
	char name[8];
	uint64_t next_block;
};

static struct {
	uint64_t refusals, overdrafts, restores, late_volumes;
} reached;

static bool happens(const struct search *s, enum feature feature, uint32_t one_in)
{
	return s->features >> feature & 1 && !fed_random(s->f, one_in);
}

static struct quota_dir *any_dir(const struct search *s)
{
	return &s->t->dirs[fed_random(s->f, s->t->n_dirs)];
}

static struct quota_actor *set_limit(const struct search *s, struct quota_dir *dir)
{
	const uint64_t blocks = fed_random(s->f, 3) ? 1 + fed_random(s->f, 80) : 0;
	const uint64_t inodes = fed_random(s->f, 3) ? 1 + fed_random(s->f, 30) : 0;

	return quota_set(s->t, dir, blocks * BLOCK, inodes);
}

static bool is_being_set(const struct search *s, const struct quota_dir *dir)
{
	for (const struct quota_actor *a = s->t->actors; a < s->t->actors + QUOTA_ACTORS_MAX; a++)
		if (a->is_active && a->sets_limit && a->dir == dir)
			return true;
	return false;
}

static void make_volume(struct search *s, struct quota_dir *dir)
{
	snprintf(s->name, sizeof(s->name), "v%u", (uint8_t)s->t->n_dirs);
	s->maker = quota_begin(s->t, dir, 0, 1);
	fed_control(s->maker->session, CFS_CONTROL_NEW_VOLUME, dir->ino, s->name,
		    fed_random(s->f, QUOTA_SHARDS));
}

static void note_volume(struct search *s)
{
	if (!s->maker || s->maker->is_active)
		return;
	if (!s->maker->session->status) {
		quota_dir_add(s->t, s->maker->dir, s->name,
			      quota_find(s->t, s->maker->dir, s->name));
		reached.late_volumes++;
	}
	s->maker = NULL;
}

static void act(struct search *s, bool keeps_shape)
{
	struct quota_dir *dir = any_dir(s);
	const char name[] = { (char)('a' + fed_random(s->f, NAMES)), '\0' };
	const uint64_t file = quota_find(s->t, dir, name), blocks = 1 + fed_random(s->f, 12);

	note_volume(s);
	if (!quota_idle_actor(s->t, dir))
		return;
	if (!keeps_shape && happens(s, CHANGES, 20) && !is_being_set(s, dir)) {
		set_limit(s, dir);
	} else if (!keeps_shape && happens(s, GROWTH, 25) && !s->maker && s->t->n_dirs < DIRS_MAX) {
		make_volume(s, dir);
	} else if (!file) {
		quota_create(s->t, dir, name);
	} else if (fed_random(s->f, 3)) {
		quota_allocate(s->t, dir, file, s->next_block * BLOCK, blocks * BLOCK);
		s->next_block += blocks;
	} else {
		quota_unlink(s->t, dir, name);
	}
}

static void disturb(const struct search *s)
{
	struct fed_shard *shard = &s->f->shards[fed_random(s->f, QUOTA_SHARDS)];

	if (happens(s, CRASHES, 150))
		fed_crash(shard, fed_random(s->f, 2));
	if (happens(s, LOSSES, 30))
		fed_lose_messages(s->f);
	if (happens(s, REPLAYS, 100)) {
		fed_replay(s->f);
		if (!fed_random(s->f, 3))
			fed_forget_history(s->f);
	}
	if (happens(s, OUTAGES, shard->cut_off ? 60 : 400))
		shard->cut_off = !shard->cut_off;
}

/* Every request ends once the faults have. */
static void run(struct search *s, unsigned turns, bool keeps_shape)
{
	while (turns--) {
		act(s, keeps_shape);
		for (unsigned left = fed_random(s->f, 16); left; left--) {
			fed_step(s->f);
			disturb(s);
		}
	}
	for (unsigned shard = 0; shard < QUOTA_SHARDS; shard++)
		s->f->shards[shard].cut_off = false;
	for (struct quota_actor *a = s->t->actors; a < s->t->actors + QUOTA_ACTORS_MAX; a++)
		if (a->is_active)
			quota_wait(s->t, a);
	note_volume(s);
}

/* The files of the backup may exceed a quota, so the checks wait until the shards agree. */
static void restore_shard(struct search *s)
{
	const uint32_t shard = fed_random(s->f, QUOTA_SHARDS);
	FILE *backup = fed_backup(&s->f->shards[shard]);

	run(s, TURNS / 6, true);
	quota_tree_restore(s->t, shard, backup);
	fed_replay(s->f);
	fed_run_ms(s->f, 3ull * FED_LEASE_MS);
	s->t->is_restored = false;
	reached.restores++;
}

static void check_usage(const struct search *s)
{
	for (struct quota_dir *dir = s->t->dirs; dir < s->t->dirs + s->t->n_dirs; dir++) {
		if (dir->limit.v[CFS_MEASURE_BYTES] || dir->limit.v[CFS_MEASURE_INODES]) {
			const struct cfs_amount told = quota_query(s->t, dir);

			assert_int_equal(told.v[CFS_MEASURE_BYTES], dir->used.v[CFS_MEASURE_BYTES]);
			assert_int_equal(told.v[CFS_MEASURE_INODES],
					 dir->used.v[CFS_MEASURE_INODES]);
		}
	}
}

static void run_seed(uint64_t seed)
{
	struct search s = { .t = quota_tree_new() };

	s.f = s.t->fed;
	s.f->random = seed << 32;
	s.f->records = true;
	s.features = fed_random(s.f, 1u << FEATURES);
	s.features |= fed_random(s.f, 1u << FEATURES);
	quota_volume(s.t, NULL, fed_random(s.f, QUOTA_SHARDS));
	for (unsigned left = 2 + fed_random(s.f, 4); left; left--)
		quota_volume(s.t, any_dir(&s), fed_random(s.f, QUOTA_SHARDS));
	expect(s.t, set_limit(&s, s.t->dirs), 0);
	expect(s.t, set_limit(&s, any_dir(&s)), 0);
	run(&s, TURNS / 2, false);
	if (happens(&s, RESTORES, 2))
		restore_shard(&s);
	run(&s, TURNS / 2, false);
	check_usage(&s);
	fed_verify(s.f);
	for (struct quota_dir *dir = s.t->dirs; dir < s.t->dirs + s.t->n_dirs; dir++)
		expect(s.t, quota_set(s.t, dir, 0, 0), 0);
	fed_run_ms(s.f, 4ull * FED_LEASE_MS);
	assert_int_equal(quota_tree_records(s.t), 0);
	reached.refusals += s.t->refusals;
	reached.overdrafts += s.t->overdrafts;
	quota_tree_free(s.t);
}

/* Two shards each have one of two nested quotas' slices, and need both. */
static void test_nested_slices(void **state)
{
	(void)state;
	run_seed(7304657);
}

/* A loan includes a grant that its borrower has never accepted, and another shard needs that. */
static void test_missed_grant(void **state)
{
	(void)state;
	run_seed(7310592);
}

static uint64_t number_from(const char *variable, uint64_t otherwise)
{
	const char *text = getenv(variable);

	return text ? strtoull(text, NULL, 10) : otherwise;
}

static void test_racing_clients(void **state)
{
	const uint64_t first = number_from("T_SEED", 1);
	const uint64_t seeds = number_from("SEEDS", is_long_run() ? 2000 : 15);

	(void)state;
	for_each_seed(seed, first, seeds) {
		print_message("# seed %" PRIu64 "\n", seed);
		run_seed(seed);
	}
	print_message("# %" PRIu64 " refusals, %" PRIu64 " overdrafts, %" PRIu64
		      " restores, %" PRIu64 " late volumes\n",
		      reached.refusals, reached.overdrafts, reached.restores, reached.late_volumes);
	if (!search_seed && seeds >= 15)
		assert_true(reached.refusals && reached.overdrafts && reached.restores &&
			    reached.late_volumes);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_racing_clients),
					    cmocka_unit_test(test_nested_slices),
					    cmocka_unit_test(test_missed_grant),
					    cmocka_unit_test(test_every_step) };

	if (getenv("SEEDS"))
		cmocka_set_test_filter("test_racing_clients");
	search_select(argc, argv, "test_racing_clients");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
