// SPDX-License-Identifier: MIT
/* lane: gate,long */
/* parallel: yes */
/* timeout: 900 */
/*
 * Directories above junctions can be renamed, and no anchor is ever trusted with an outdated path:
 * with each fault at each step, and with racing renames under random faults.
 */
#include "selftests/lib/c/federation.h"

#include "server/meta/junction/enrol.h"
#include "server/meta/junction/junction_i.h"
#include "tls/creds.h"

#include <linux/fs.h>
#include <stdlib.h>

#include "selftests/lib/c/search_seed.h"

#define expect(request, status) assert_int_equal(fed_wait(request), status)
#define SHARDS 4u
#define DIR_MODE (S_IFDIR | 0777)

struct entry {
	uint64_t dir;
	const char *name;
};

static struct fed_session *move(struct fed_session *c, struct entry from, struct entry to,
				uint32_t flags)
{
	uint8_t body[FED_BODY_MAX];

	fed_start(c, CFS_OP_RENAME, body,
		  body_rename(body, from.dir, from.name, to.dir, to.name, flags));
	return c;
}

static struct cfs_meta *state_of(const struct federation *f, uint64_t ino)
{
	return f->shards[cfs_shard_of(ino)].meta;
}

static bool is_settled(const struct federation *f)
{
	for (unsigned shard = 0; shard < f->n_shards; shard++)
		if (!cfs_meta_next_transit(f->shards[shard].meta, &(uint64_t){ 0 }))
			return false;
	return true;
}

/* ---- the invariant ---- */

static struct cfs_junction_end anchor_of(const struct federation *f, uint64_t root,
					 uint32_t *ret_parent)
{
	struct cfs_junction_end anchor;

	assert_int_equal(cfs_meta_anchor_of(state_of(f, root), root, ret_parent, &anchor), 0);
	return anchor;
}

/* The path by the junctions alone. Its end is that of @junction, and earlier parts follow upwards. */
static struct cfs_junction_place true_place(const struct federation *f, uint32_t shard,
					    struct cfs_junction_end junction)
{
	char path[2 * CFS_JUNCTION_PATH_MAX], *start = path + sizeof(path);
	struct cfs_junction_place place = { .dir = junction.place.dir };

	for (;;) {
		struct cfs_tx *t;
		uint64_t above = 0;
		uint32_t known = 0;

		assert_int_equal(cfs_ms_state_rd(f->shards[shard].meta, &t), 0);
		if (!cfs_ms_anchored_root(t, junction.place.dir, &above))
			known = anchor_of(f, above, &shard).place.path_len;
		start -= junction.place.path_len - known;
		memcpy(start, junction.place.path + known, junction.place.path_len - known);
		if (!above)
			break;
		assert_int_equal(cfs_meta_end(f->shards[shard].meta, CFS_SIDE_JUNCTION,
					      cfs_shard_of(above), above, &junction),
				 0);
	}
	place.path_len = (uint32_t)(path + sizeof(path) - start);
	memcpy(place.path, start, place.path_len);
	return place;
}

static void check_anchors(const struct federation *f, uint32_t parent, uint32_t child)
{
	struct cfs_junction_end junction = { .root = 0 };

	while (!cfs_meta_next_end(f->shards[parent].meta, CFS_SIDE_JUNCTION, child,
				  junction.root + 1, &junction)) {
		const struct cfs_junction_end anchor =
			anchor_of(f, junction.root, &(uint32_t){ 0 });
		const struct cfs_junction_place truth = true_place(f, parent, junction);

		if (!anchor.in_transit &&
		    cfs_junction_place_digest(&anchor.place) != cfs_junction_place_digest(&truth))
			fail_msg("/%.*s is trusted as /%.*s", (int)truth.path_len, truth.path,
				 (int)anchor.place.path_len, anchor.place.path);
	}
}

static bool checked_step(struct federation *f)
{
	const bool busy = fed_step(f);

	for (uint32_t pair = 0; busy && pair < SHARDS * SHARDS; pair++)
		check_anchors(f, pair / SHARDS, pair % SHARDS);
	return busy;
}

static uint32_t checked_wait(struct fed_session *c)
{
	struct federation *f = c->on->fed;

	for (const uint64_t end = f->ticks + 20 * FED_LEASE_MS / FED_TICK_MS; c->busy;
	     checked_step(f))
		assert_true(f->ticks < end);
	return c->status;
}

static void settle(struct federation *f)
{
	for (const uint64_t end = f->ticks + 4 * FED_LEASE_MS / FED_TICK_MS; !is_settled(f);
	     checked_step(f))
		assert_true(f->ticks < end);
	fed_verify(f);
}

/* ---- one tree: /red/in/v is on shard 1, its w on shard 2, and that one's x on shard 0 ---- */

struct tree {
	struct federation *f;
	struct fed_session *admin; /* on shard 0 */
	uint64_t red, blue, in, v, w, x;
};

static const struct entry red = { CFS_INO_ROOT, "red" }, green = { CFS_INO_ROOT, "green" };

static int set_up(void **state)
{
	struct tree *t = malloc(sizeof(*t));

	CFS_ASSERT(t);
	t->f = fed_new(SHARDS);
	t->admin = t->f->shards[0].admin;
	t->red = fed_mkdir(t->f, CFS_INO_ROOT, "red");
	t->blue = fed_mkdir(t->f, CFS_INO_ROOT, "blue");
	t->in = fed_mkdir(t->f, t->red, "in");
	t->v = fed_volume(t->f, t->in, "v", 1);
	t->w = fed_volume(t->f, t->v, "w", 2);
	t->x = fed_volume(t->f, t->w, "x", 0);
	*state = t;
	return 0;
}

static int tear_down(void **state)
{
	struct tree *t = *state;

	fed_free(t->f);
	free(t);
	return 0;
}

static void assert_path(const struct tree *t, uint64_t ino, const char *expected)
{
	char path[CFS_JUNCTION_PATH_MAX];

	settle(t->f);
	assert_int_equal(cfs_meta_path(state_of(t->f, ino), ino, path, sizeof(path)), 0);
	assert_string_equal(path, expected);
	assert_int_equal(fed_resolve(t->f, path), ino);
}

static void test_renames(void **state)
{
	const struct tree *t = *state;
	const uint64_t other = fed_volume(t->f, t->blue, "other", 3);
	const uint64_t ticks = t->f->ticks;

	assert_int_equal(checked_wait(move(t->admin, red, green, 0)), 0);
	assert_path(t, t->x, "/green/in/v/w/x");
	assert_int_equal(t->f->ticks, ticks);

	expect(move(t->admin, (struct entry){ t->in, "v" }, (struct entry){ t->blue, "u" }, 0), 0);
	assert_path(t, t->x, "/blue/u/w/x");
	expect(fed_inode_op(fed_at(t->f, t->v), CFS_OP_GETATTR, t->v), 0);
	assert_int_equal(cfs_le64_to_cpu(fed_at(t->f, t->v)->reply.attr.dotdot), t->blue);

	expect(move(t->admin, (struct entry){ t->blue, "other" }, (struct entry){ t->blue, "u" },
		    0),
	       ENOTEMPTY);
	move(t->admin, (struct entry){ t->blue, "u" }, (struct entry){ t->blue, "other" },
	     RENAME_EXCHANGE);
	assert_int_equal(checked_wait(t->admin), 0);
	assert_path(t, t->x, "/blue/other/w/x");
	assert_path(t, other, "/blue/u");

	expect(move(t->admin, (struct entry){ CFS_INO_ROOT, "blue" }, (struct entry){ t->x, "b" },
		    0),
	       EXDEV);
	expect(move(t->admin, (struct entry){ CFS_INO_ROOT, "blue" }, green, 0), ENOTEMPTY);
	assert_path(t, t->x, "/blue/other/w/x");
}

static struct fed_session *confined(const struct tree *t, struct cfs_identity *who, const char *dir)
{
	who->rights.principal = (uintptr_t)who;
	snprintf(who->rights.dir, sizeof(who->rights.dir), "%s", dir);
	return fed_session(&t->f->shards[2], FED_CURRENT, who);
}

/* The shard of `w` hears nothing of the outcome for a while. */
static void test_confined_clients_wait(void **state)
{
	static struct cfs_identity identities[3];
	const struct tree *t = *state;
	struct fed_session *before = confined(t, &identities[0], "/red");
	struct fed_session *after = confined(t, &identities[1], "/green");
	struct fed_session *prober = confined(t, &identities[2], "/red");

	expect(fed_make(before, t->w, "early", S_IFREG), 0);
	expect(fed_make(after, t->w, "never", S_IFREG), EACCES);
	move(t->admin, red, green, 0);
	while (cfs_meta_transit(state_of(t->f, t->red), t->red).phase != CFS_TRANSIT_READY)
		assert_true(fed_step(t->f));
	t->f->shards[2].cut_off = true;
	expect(t->admin, 0);
	expect(fed_make(fed_at(t->f, t->w), t->w, "secret", S_IFREG), 0);
	expect(fed_inode_op(prober, CFS_OP_GETATTR, t->w), 0);
	fed_lookup(prober, t->w, "secret");
	fed_make(before, t->w, "late", S_IFREG);
	fed_make(after, t->w, "new", S_IFREG);
	fed_crash(&t->f->shards[2], true);
	fed_run_ms(t->f, 4ull * FED_LEASE_MS);
	assert_true(prober->busy && before->busy && after->busy);
	t->f->shards[2].cut_off = false;
	expect(prober, EACCES);
	expect(before, EACCES);
	expect(after, 0);
}

static void test_shard_down(void **state)
{
	static struct cfs_identity who;
	const struct tree *t = *state;
	struct fed_session *other = fed_session(t->admin->on, FED_CURRENT, NULL);
	const uint64_t jobs = fed_auto_dir(t->f, t->red, "jobs");

	fed_volume(t->f, t->blue, "other", 3);
	t->f->shards[2].cut_off = true;
	move(other, red, green, 0);
	expect(fed_rename(t->admin, CFS_INO_ROOT, "blue", "cyan"), 0);
	t->f->next_place = 3;
	assert_int_equal(cfs_shard_of(fed_mkdir(t->f, jobs, "job")), 0);
	assert_true(other->busy);
	expect(other, EHOSTDOWN);
	t->f->shards[2].cut_off = false;
	assert_path(t, t->x, "/red/in/v/w/x");
	expect(fed_make(confined(t, &who, "/red"), t->w, "f", S_IFREG), 0);
}

static void test_path_limit(void **state)
{
	const struct tree *t = *state;
	char name[CFS_NAME_MAX + 1] = "";
	uint64_t dir = CFS_INO_ROOT;

	memset(name, 'n', CFS_NAME_MAX);
	for (unsigned i = 0; i < 3; i++)
		dir = fed_mkdir(t->f, dir, name);
	name[CFS_JUNCTION_PATH_MAX - 3 * sizeof(name) - strlen("/in/v/w/x")] = '\0';
	expect(move(t->admin, red, (struct entry){ dir, name }, 0), ENAMETOOLONG);
	expect(move(t->admin, red, (struct entry){ dir, name + 1 }, 0), 0);
	settle(t->f);
	assert_int_equal(anchor_of(t->f, t->x, &(uint32_t){ 0 }).place.path_len,
			 CFS_JUNCTION_PATH_MAX - 1);
}

static void test_delegations_above_the_target(void **state)
{
	const struct tree *t = *state;
	const uint64_t deep = fed_mkdir(t->f, t->blue, "deep");

	expect(fed_inode_op(t->admin, CFS_OP_DELEGATE, t->blue), 0);
	expect(move(t->admin, red, (struct entry){ deep, "red" }, 0), 0);
	assert_true(t->admin->recalled & CFS_BRK_DELEGATION);
	expect(fed_inode_op(t->admin, CFS_OP_DELEGATE, t->blue), EBUSY);
}

/* Its messages follow the renamed tree, and not the other junctions of its shards. */
static void test_cost(void **state)
{
	enum { JOBS = 300 };
	const struct tree *t = *state;
	char name[16];
	uint64_t sent;

	for (unsigned i = 0; i < JOBS; i++) {
		snprintf(name, sizeof(name), "job%u", i);
		fed_volume(t->f, t->blue, name, 1 + i % 3);
	}
	fed_run_ms(t->f, 2ull * FED_LEASE_MS);
	sent = t->f->sent;
	expect(fed_rename(t->admin, t->blue, "job7", "done"), 0);
	while (!is_settled(t->f))
		fed_step(t->f);
	assert_int_equal(t->f->sent - sent, 4 + 2); /* the latter ask for the root's flags */
	sent = t->f->sent;
	expect(fed_rename(t->admin, CFS_INO_ROOT, "blue", "cyan"), 0);
	while (!is_settled(t->f))
		fed_step(t->f);
	assert_int_equal(t->f->sent - sent, 4 * JOBS);
	fed_verify(t->f);
}

/* The parent forgets its announcement, and its horizon goes back. */
static void test_restored_parent(void **state)
{
	struct tree *t = *state;
	FILE *backup = fed_backup(&t->f->shards[1]);
	const struct cfs_junction_msg future = {
		.kind = CFS_JUNCTION_REPLY,
		.shard = 2,
		.to_life = t->f->shards[1].ref.life,
		.id = cfs_meta_intent_horizon(t->f->shards[1].meta) + UINT32_MAX,
		.request = CFS_JUNCTION_MOVE,
	};
	uint8_t body[CFS_JUNCTION_HEAD_BYTES];

	cfs_shard_receive(t->f->shards[1].shard, body, cfs_junction_encode(&future, body));
	fed_rename(fed_at(t->f, t->v), t->v, "w", "z");
	while (!cfs_meta_in_transit(state_of(t->f, t->x), t->x))
		assert_true(fed_step(t->f));
	assert_true(anchor_of(t->f, t->w, &(uint32_t){ 0 }).moved > future.id);
	fed_restore(&t->f->shards[1], backup);
	assert_path(t, t->x, "/red/in/v/w/x");
}

static void test_record_format(void **state)
{
	static const uint8_t golden_key[] = { 0xdc, 0, 0, 0, 0, 0, 0, 0, 1 };
	static const uint8_t golden[32] = { [0] = 2, [8] = 7, [16] = 1, [24] = 9 };
	const struct cfs_transit transit = {
		.phase = CFS_TRANSIT_READY, .id = 7, .anchored = 1, .extent = 9
	};
	struct cfs_transit decoded;
	struct cfs_key key;

	(void)state;
	cfs_key_u64(&key, CFS_KEY_TRANSIT, 1);
	assert_memory_equal(key.b, golden_key, sizeof(golden_key));
	assert_int_equal(cfs_ms_words_decode(&(MDB_val){ sizeof(golden), (void *)golden }, &decoded,
					     sizeof(decoded), NULL),
			 0);
	assert_memory_equal(&decoded, &transit, sizeof(transit));
}

/* ---- faults ---- */

enum fault { LOSS = 2 * SHARDS, DUPLICATES, FAULTS }; /* The lower ones crash a shard. */

static void inject(struct federation *f, enum fault fault)
{
	if (fault == LOSS)
		fed_lose_messages(f);
	else if (fault == DUPLICATES)
		fed_replay(f);
	else
		fed_crash(&f->shards[fault / 2], fault % 2);
}

static bool is_long_run(void)
{
	const char *lane = getenv("T_LANE");

	return lane && !strcmp(lane, "long");
}

/* Returns whether the rename was still under way when the fault came, after @steps. */
static bool finish_with_fault(const struct tree *t, enum fault fault, unsigned steps)
{
	bool running;

	for (unsigned i = 0; i < steps; i++)
		checked_step(t->f);
	running = t->admin->busy || !is_settled(t->f);
	inject(t->f, fault);
	assert_int_equal(checked_wait(t->admin), 0);
	return running;
}

static void test_every_step(void **state)
{
	const struct tree *t = *state;
	bool is_red = true;

	t->f->records = true;
	for (enum fault fault = 0; fault < FAULTS; fault++) {
		const unsigned stride = is_long_run() ? 1 : 5;
		bool running = true;

		for (unsigned steps = fault % stride; running; steps += stride, is_red = !is_red) {
			move(t->admin, is_red ? red : green, is_red ? green : red, 0);
			running = finish_with_fault(t, fault, steps);
			assert_path(t, t->x, is_red ? "/green/in/v/w/x" : "/red/in/v/w/x");
			if (fault != DUPLICATES || steps % 3 == 0)
				fed_forget_history(t->f);
		}
	}
}

/* The rename also removes an empty volume of another shard, and does both or neither. */
static void test_replacing_at_every_step(void **state)
{
	const struct tree *t = *state;
	const unsigned stride = is_long_run() ? 1 : 7;
	bool is_red = true;

	t->f->records = true;
	for (enum fault fault = 0; fault < FAULTS; fault++) {
		bool running = true;

		for (unsigned steps = fault % stride; running; steps += stride, is_red = !is_red) {
			const struct entry to = is_red ? green : red;
			const uint64_t victim = fed_volume(t->f, to.dir, to.name, 1 + steps % 3);

			move(t->admin, is_red ? red : green, to, 0);
			running = finish_with_fault(t, fault, steps);
			assert_path(t, t->x, is_red ? "/green/in/v/w/x" : "/red/in/v/w/x");
			assert_int_equal(cfs_meta_find_anchor(state_of(t->f, victim), 0, victim),
					 ENOENT);
			fed_forget_history(t->f);
		}
	}
}

/* ---- racing renames and new volumes ---- */

enum { DIRS_MAX = 40, CLIENTS = 3, ROUNDS = 20 };

struct race {
	struct federation *f;
	struct fed_session *clients[SHARDS][CLIENTS];
	uint64_t dirs[DIRS_MAX];
	unsigned n_dirs, renamed;
};

static struct entry any_entry(struct race *r)
{
	static const char *const names[] = { "a", "b", "c" };

	return (struct entry){ r->dirs[fed_random(r->f, r->n_dirs)],
			       names[fed_random(r->f, CFS_ARRAY_SIZE(names))] };
}

/* Existing directories are never replaced, so all stay usable. */
static struct fed_session *start_request(struct race *r, unsigned client)
{
	const struct entry from = any_entry(r);
	struct fed_session *c = r->clients[cfs_shard_of(from.dir)][client];
	struct entry to = any_entry(r);

	if (!fed_random(r->f, 4))
		return fed_control(c, CFS_CONTROL_NEW_VOLUME, from.dir, from.name,
				   fed_random(r->f, SHARDS));
	while (cfs_shard_of(to.dir) != cfs_shard_of(from.dir))
		to = any_entry(r);
	return move(c, from, to, fed_random(r->f, 3) ? RENAME_NOREPLACE : RENAME_EXCHANGE);
}

static void grow(struct race *r)
{
	const struct entry at = any_entry(r);
	struct fed_session *c = fed_at(r->f, at.dir);

	if (fed_random(r->f, 2))
		fed_make(c, at.dir, at.name, DIR_MODE);
	else
		fed_control(c, CFS_CONTROL_NEW_VOLUME, at.dir, at.name, fed_random(r->f, SHARDS));
	if (!checked_wait(c) && r->n_dirs < DIRS_MAX)
		r->dirs[r->n_dirs++] = fed_result(fed_lookup(c, at.dir, at.name));
}

static void run_round(struct race *r)
{
	struct fed_session *started[CLIENTS];

	for (unsigned i = 0; i < CLIENTS; i++) {
		started[i] = start_request(r, i);
		for (unsigned left = fed_random(r->f, 30); left; left--) {
			checked_step(r->f);
			if (!fed_random(r->f, 25))
				inject(r->f, fed_random(r->f, FAULTS));
		}
	}
	for (unsigned i = 0; i < CLIENTS; i++) {
		const uint32_t status = checked_wait(started[i]);

		if (status == EBUSY) /* The command repeats a creation whose plan has changed. */
			assert_int_equal(started[i]->opcode, CFS_OP_CONTROL);
		else if (status && status != EEXIST && status != ENOENT && status != EXDEV)
			assert_int_equal(status, EINVAL);
		r->renamed += !status && started[i]->opcode == CFS_OP_RENAME;
	}
}

static unsigned run_seed(uint64_t seed)
{
	struct race r = { .f = fed_new(SHARDS), .dirs = { CFS_INO_ROOT }, .n_dirs = 1 };

	for (unsigned i = 0; i < SHARDS * CLIENTS; i++)
		r.clients[i / CLIENTS][i % CLIENTS] =
			fed_session(&r.f->shards[i / CLIENTS], FED_CURRENT, NULL);
	r.f->random = seed << 32;
	r.f->records = true;
	for (unsigned left = 4 + fed_random(r.f, 20); left; left--)
		grow(&r);
	for (unsigned round = 0; round < ROUNDS; round++) {
		run_round(&r);
		if (round % 4 == 3) {
			settle(r.f);
			fed_forget_history(r.f);
		}
	}
	assert_int_equal(fed_resolve(r.f, "/lost+found"), 0);
	fed_free(r.f);
	return r.renamed;
}

static void test_racing_renames(void **state)
{
	const char *text = getenv("T_SEED");
	const uint64_t first = text ? strtoull(text, NULL, 10) : 1;
	/* This seed ends one record of a directory, and begins the next, in the same entry. */
	unsigned renamed = search_seed ? 0 : run_seed(1281);

	(void)state;
	for_each_seed(seed, first, is_long_run() ? 500 : 4) {
		print_message("# seed %llu\n", (unsigned long long)seed);
		renamed += run_seed(seed);
	}
	assert_true(search_seed || renamed > 4);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		TEST(test_renames),
		TEST(test_confined_clients_wait),
		TEST(test_shard_down),
		TEST(test_path_limit),
		TEST(test_delegations_above_the_target),
		TEST(test_cost),
		TEST(test_restored_parent),
		cmocka_unit_test(test_record_format),
		TEST(test_every_step),
		TEST(test_replacing_at_every_step),
		cmocka_unit_test(test_racing_renames),
	};

	search_select(argc, argv, "test_racing_renames");
	return cmocka_run_group_tests(tests, NULL, NULL);
}
