// SPDX-License-Identifier: MIT
/* lane: ci,long */
/* parallel: yes */
/*
 * Creating and removing a volume on another shard happens exactly once, loses no file and leaves
 * nothing behind: with each fault at each step, and with racing clients under random faults.
 */
#include "selftests/lib/c/federation.h"
#include "server/meta/scrub.h"

#include <stdlib.h>

#include "selftests/lib/c/search_seed.h"

#define DIR_MODE (S_IFDIR | 0755)
#define FILE_MODE (S_IFREG | 0644)
#define OUTAGE_MS (3ull * FED_LEASE_MS)

enum fault {
	PARENT_LOSES,
	PARENT_COMMITS,
	CHILD_LOSES,
	CHILD_COMMITS,
	BOTH_CRASH,
	LOSS,
	DUPLICATES,
	OUTAGE,
	FAULTS
};
enum story {
	CREATE,
	CREATE_AUTO,
	CREATE_TWICE,
	CREATE_MOVED,
	REMOVE,
	REMOVE_FULL,
	REMOVE_RACING,
	STORIES
};

struct stage {
	struct federation *f;
	struct fed_shard *parent, *child;
	struct fed_session *rival; /* on the parent */
	uint64_t top, dir, root;
};

static void inject(const struct stage *s, enum fault fault)
{
	if (fault == PARENT_LOSES || fault == PARENT_COMMITS || fault == BOTH_CRASH)
		fed_crash(s->parent, fault != PARENT_LOSES);
	if (fault == CHILD_LOSES || fault == CHILD_COMMITS || fault == BOTH_CRASH)
		fed_crash(s->child, fault != CHILD_LOSES);
	if (fault == LOSS)
		fed_lose_messages(s->f);
	if (fault == DUPLICATES)
		fed_replay(s->f);
	if (fault == OUTAGE) {
		s->child->cut_off = true;
		fed_run_ms(s->f, OUTAGE_MS);
		assert_false(s->parent->admin->busy);
		s->child->cut_off = false;
	}
}

static void begin(struct stage *s, enum story story)
{
	s->dir = fed_auto_dir(s->f, s->top, "d");
	s->f->next_place = s->child->ref.id;
	s->root = story >= REMOVE ? fed_mkdir(s->f, s->dir, "v") : 0;
	if (story == REMOVE_FULL)
		fed_result(fed_make(s->child->admin, s->root, "f", FILE_MODE));
	if (story >= REMOVE)
		fed_remove(s->parent->admin, s->dir, "v", true);
	else if (story == CREATE_AUTO)
		fed_make(s->parent->admin, s->dir, "v", DIR_MODE);
	else
		fed_control(s->parent->admin, CFS_CONTROL_NEW_VOLUME, s->dir, "v",
			    s->child->ref.id);
}

static struct fed_session *race(const struct stage *s, enum story story)
{
	if (story == CREATE_TWICE)
		return fed_make(s->rival, s->dir, "v", FILE_MODE);
	if (story == CREATE_MOVED)
		return fed_rename(s->rival, s->top, "d", "moved");
	return story == REMOVE_RACING ? fed_make(s->child->admin, s->root, "f", FILE_MODE) : NULL;
}

/* Checks the outcome by removing exactly what must exist. */
static void finish(const struct stage *s, enum story story, enum fault fault,
		   struct fed_session *rival)
{
	struct fed_session *c = s->parent->admin;
	const uint32_t status = fed_wait(c);
	const bool rival_won = rival && !fed_wait(rival);
	const bool full = story == REMOVE_FULL || (story == REMOVE_RACING && rival_won);
	const bool taken = story == CREATE_TWICE && rival_won;
	const bool exists = story >= REMOVE ? status : !status || taken;

	if (status != EHOSTDOWN || fault != OUTAGE || story == CREATE_AUTO)
		assert_int_equal(status, full ? ENOTEMPTY : taken ? EEXIST : 0);
	fed_verify(s->f);
	fed_replay(s->f);
	fed_verify(s->f);
	if (full)
		fed_result(fed_remove(s->child->admin, s->root, "f", false));
	assert_int_equal(fed_wait(fed_remove(c, s->dir, "v", !taken)), exists ? 0 : ENOENT);
	fed_result(fed_remove(c, s->top, story == CREATE_MOVED && rival_won ? "moved" : "d", true));
	fed_replay(s->f);
	fed_verify(s->f);
	fed_forget_history(s->f);
	assert_int_equal(cfs_meta_shard_volumes(s->child->meta), !s->child->ref.id);
}

/* False once the story has fewer steps. */
static bool play(struct stage *s, enum story story, enum fault fault, unsigned steps)
{
	struct fed_session *rival;
	bool running = true;

	fed_run_ms(s->f, 2ull * FED_TICK_MS);
	begin(s, story);
	for (unsigned i = 0; i < steps && running; i++)
		running = fed_step(s->f);
	rival = race(s, story);
	inject(s, fault);
	finish(s, story, fault, rival);
	return running;
}

static bool is_long_run(void)
{
	const char *lane = getenv("T_LANE");

	return lane && !strcmp(lane, "long");
}

static void sweep(uint32_t parent, uint32_t child)
{
	struct federation *f = fed_new(3);
	struct stage s = { .f = f, .parent = &f->shards[parent], .child = &f->shards[child] };

	s.top = fed_volume(f, CFS_INO_ROOT, "top", parent);
	s.rival = fed_session(s.parent, FED_CURRENT, NULL);
	f->records = true;
	for (enum story story = 0; story < STORIES; story++) {
		for (enum fault fault = 0; fault < FAULTS; fault++) {
			unsigned steps = 0;

			while (play(&s, story, fault, steps))
				steps++;
			assert_true(steps > 5); /* three entries and two messages at least */
		}
	}
	fed_free(f);
}

static void test_every_step(void **state)
{
	(void)state;
	sweep(0, 1);
	if (is_long_run()) {
		sweep(1, 2);
		sweep(2, 0);
	}
}

/* ---- racing clients ---- */

enum { NAMES = 3, CLIENTS = 4, ROUNDS = 25, SHARDS = 3 };

struct volume {
	char name[2];
	int count; /* successful mkdirs less successful rmdirs */
	uint64_t root;
	bool full;
};

static void disturb(struct federation *f)
{
	for (unsigned left = fed_random(f, 40); left; left--) {
		const uint32_t dice = fed_random(f, 40);

		fed_step(f);
		if (dice < SHARDS)
			fed_crash(&f->shards[dice], fed_random(f, 2));
		else if (dice == SHARDS)
			fed_lose_messages(f);
		else if (dice == SHARDS + 1 && !fed_random(f, 3))
			fed_replay(f);
	}
}

static void toggle_file(struct federation *f, struct volume *v)
{
	struct fed_session *c = fed_at(f, v->root);

	if (!fed_wait(v->full ? fed_remove(c, v->root, "f", false) :
				fed_make(c, v->root, "f", FILE_MODE)))
		v->full = !v->full;
}

static void check_volume(struct federation *f, struct volume *v)
{
	char path[128];

	snprintf(path, sizeof(path), "/home/%s", v->name);
	v->root = fed_resolve(f, path);
	assert_int_equal(v->count, v->root != 0);
	snprintf(path, sizeof(path), "/home/%s/f", v->name);
	assert_int_equal(v->full, fed_resolve(f, path) != 0);
}

static void run_round(struct federation *f, uint64_t home, struct fed_session *const *clients,
		      struct volume *volumes)
{
	struct volume *targets[CLIENTS];

	for (unsigned i = 0; i < CLIENTS; i++) {
		targets[i] = &volumes[fed_random(f, NAMES)];
		if (fed_random(f, 2))
			fed_make(clients[i], home, targets[i]->name, DIR_MODE);
		else
			fed_remove(clients[i], home, targets[i]->name, true);
	}
	for (struct volume *v = volumes; v < volumes + NAMES; v++) {
		for (unsigned left = fed_random(f, 4); left; left--)
			fed_step(f);
		if (v->root && fed_random(f, 2))
			toggle_file(f, v);
		disturb(f);
	}
	for (unsigned i = 0; i < CLIENTS; i++) {
		const uint32_t status = fed_wait(clients[i]);

		assert_true(!status || status == EEXIST || status == ENOENT || status == ENOTEMPTY);
		if (!status)
			targets[i]->count += clients[i]->opcode == CFS_OP_MKNODE ? 1 : -1;
	}
	for (struct volume *v = volumes; v < volumes + NAMES; v++)
		check_volume(f, v);
}

static void run_seed(uint64_t seed)
{
	struct volume volumes[NAMES] = { { .name = "a" }, { .name = "b" }, { .name = "c" } };
	struct federation *f = fed_new(SHARDS);
	const uint64_t home = fed_volume(f, CFS_INO_ROOT, "home", seed % SHARDS);
	struct fed_session *clients[CLIENTS];

	fed_result(fed_control(fed_at(f, home), CFS_CONTROL_AUTO_VOLUMES, home, "", 1));
	for (unsigned i = 0; i < CLIENTS; i++)
		clients[i] = fed_session(fed_at(f, home)->on, FED_CURRENT, NULL);
	f->random = seed << 32;
	f->records = true;
	for (unsigned round = 0; round < ROUNDS; round++) {
		run_round(f, home, clients, volumes);
		if (round % 3 == 0) {
			fed_verify(f);
			fed_forget_history(f);
		}
	}
	assert_int_equal(fed_resolve(f, "/lost+found"), 0);
	fed_free(f);
}

static void test_racing_clients(void **state)
{
	const char *text = getenv("T_SEED");
	const uint64_t first = text ? strtoull(text, NULL, 10) : 1;

	(void)state;
	for_each_seed(seed, first, is_long_run() ? 300 : 3) {
		print_message("# seed %llu\n", (unsigned long long)seed);
		run_seed(seed);
	}
}

/* An answer such as "no such volume" may rest on the failed read, and the receiver would log it. */
static void test_damaged_leader_is_silent(void **state)
{
	struct federation *f = fed_new(2);
	const uint64_t dir = fed_mkdir(f, CFS_INO_ROOT, "d");
	uint64_t sent;

	(void)state;
	fed_result(fed_control(fed_at(f, dir), CFS_CONTROL_LIMIT_DIR, dir, "", 1000));
	f->records = true;
	fed_volume(f, dir, "v", 1);
	fed_run_ms(f, OUTAGE_MS);
	f->records = false;
	for (unsigned i = 0; i < f->n_shards; i++)
		cfs_meta_distrust(f->shards[i].meta);
	fed_replay(f);
	sent = f->sent;
	fed_run_ms(f, OUTAGE_MS);
	assert_int_equal(f->sent, sent);
	fed_free(f);
}

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(test_every_step),
					    cmocka_unit_test(test_racing_clients),
					    cmocka_unit_test(test_damaged_leader_is_silent) };

	search_select(argc, argv, "test_racing_clients");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
