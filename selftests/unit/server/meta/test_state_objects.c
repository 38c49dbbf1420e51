// SPDX-License-Identifier: MIT
/* lane: gate */
/* The object table: an entry's life, listing by group, indexing an older state, and repair. */
#include "selftests/unit/server/meta/state_test.h"

#include "placement/map.h"
#include "server/meta/objects_i.h"
#include "server/meta/tier/tally.h"
#include "server/meta/tier/tier_i.h"
#include "server/meta/volume/volume.h"

#define FILES 12U
#define BLOCK 4096ULL

static uint64_t in_group(uint64_t pg, uint64_t n)
{
	return pg << CFS_OID_PG_SHIFT | n;
}

static struct cfs_oid oid_of(uint64_t owner, uint64_t seq)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(owner), cfs_cpu_to_le64(seq) };
}

static enum cfs_object_state state_of(struct state *s, uint64_t owner, uint64_t seq)
{
	const struct cfs_oid oid = oid_of(owner, seq);

	return cfs_meta_object_state(s->m, &oid);
}

static void write_block(struct state *s, uint64_t ino, uint64_t block, uint64_t seq)
{
	const struct ext e = { .off = block * BLOCK, .len = BLOCK, .seq = seq };

	assert_int_equal(state_commit(s, ino, 0, 0, &e, 1), 0);
}

static void internal(struct state *s, uint16_t opcode, uint64_t session)
{
	assert_int_equal(state_apply(s, opcode, session, CFS_SLOT_NONE, 0, NULL, 0), 0);
}

static void delete_oldest_dead(struct state *s)
{
	const struct cfs_time never = { .sec = cfs_cpu_to_le64(INT64_MAX) };
	struct cfs_dead dead;
	cfs_le64 key;

	if (cfs_meta_dead(s->m, 0, &never, &dead, 1) != 1)
		return;
	key = cfs_cpu_to_le64(dead.key);
	assert_int_equal(state_apply(s, CFS_LOG_DEAD_DONE, 0, CFS_SLOT_NONE, 0, &key, sizeof(key)),
			 0);
}

static unsigned count_group(struct state *s, uint32_t pg)
{
	struct cfs_oid cursor = { 0, 0 };
	struct cfs_object found[2];
	unsigned total = 0;

	for (bool end = false; !end;) {
		const int n = cfs_meta_objects_after(s->m, pg, &cursor, found, 2, &end);

		assert_in_range(n, 0, 2);
		for (int i = 0; i < n; i++, total++) {
			assert_int_equal(cfs_le64_to_cpu(found[i].oid.seq) >> CFS_OID_PG_SHIFT, pg);
			assert_true(found[i].len >= BLOCK);
		}
	}
	return total;
}

static void life_of_an_entry(void **arg)
{
	const struct ext twice[] = { { .len = 10, .seq = 50 }, { .len = 10, .seq = 51 } };
	const uint64_t coded = in_group(CFS_POOL_EC_2_1 << CFS_PG_POOL_SHIFT, 9);
	struct state s;
	uint64_t f;

	(void)arg;
	state_start(&s);
	assert_true(cfs_meta_objects_ready(s.m));
	f = state_file(&s, CFS_INO_ROOT, "f");
	assert_int_equal(state_of(&s, s.session, in_group(1, 1)), CFS_OBJECT_PENDING);
	for (unsigned i = 0; i < 7; i++)
		write_block(&s, f, i, in_group(1, i + 1));
	write_block(&s, f, 0, in_group(2, 8));
	write_block(&s, f, 1, coded);
	assert_int_equal(state_of(&s, s.session, in_group(1, 1)), CFS_OBJECT_DEAD);
	assert_int_equal(count_group(&s, 0), 0);
	assert_int_equal(count_group(&s, 1), 5);
	assert_int_equal(count_group(&s, 2), 1);
	assert_int_equal(cfs_meta_objects_live(s.m), 7);
	assert_int_equal(state_commit(&s, f, 0, 0, twice, 2), 0);
	assert_int_equal(state_of(&s, s.session, 50), CFS_OBJECT_DEAD);

	delete_oldest_dead(&s);
	internal(&s, CFS_LOG_FENCE, s.session);
	assert_int_equal(state_of(&s, s.session, in_group(1, 1)), CFS_OBJECT_GARBAGE);
	assert_int_equal(state_of(&s, s.session, in_group(1, 3)), CFS_OBJECT_LIVE);
	assert_int_equal(state_of(&s, s.session, coded | 2ULL << CFS_OID_FRAGMENT_SHIFT),
			 CFS_OBJECT_LIVE);
	assert_int_equal(state_of(&s, CFS_OID_OWNER_META, 1), CFS_OBJECT_PENDING);
	assert_int_equal(state_of(&s, s.session | 1ULL << CFS_INO_SHARD_SHIFT, 1),
			 CFS_OBJECT_PENDING);
	state_stop(&s);
}

static void mirror(struct state *s, const void *entry, size_t len)
{
	struct cfs_meta *other = s->record_arg;

	assert_int_equal(cfs_meta_apply(other, cfs_meta_applied(other) + 1, entry, len, NULL, NULL),
			 0);
}

static void random_change(struct state *s, const uint64_t *files, unsigned *seed, uint64_t *seq)
{
	const uint64_t a = files[rand_r(seed) % FILES], b = files[rand_r(seed) % FILES];
	const uint64_t block = rand_r(seed) % 16;

	switch (rand_r(seed) % 8) {
	case 0:
		assert_int_equal(state_truncate(s, a, block * BLOCK / 2), 0);
		break;
	case 1: /* moves extents, possibly behind the scan */
		if (a == b)
			break;
		assert_int_equal(state_copy(s, a, 0, b, 0, 16 * BLOCK, &(uint64_t){ 0 }), 0);
		assert_int_equal(state_truncate(s, a, 0), 0);
		break;
	case 2:
		internal(s, CFS_LOG_PURGE, 0);
		delete_oldest_dead(s);
		break;
	default:
		write_block(s, a, block, in_group(block % 3, ++*seq));
	}
}

/* One replica is reopened during the scan and the other is not; both must agree. */
static void index_with_seed(unsigned seed)
{
	char dir[] = "/tmp/cfs-objects-XXXXXX";
	uint64_t files[FILES], seq = 0, ours, theirs;
	struct state s;

	state_log_version = CFS_LOG_VERSION_OBJECTS - 1;
	state_start(&s);
	assert_non_null(mkdtemp(dir));
	s.record_arg = state_open_at(dir, 1 << 20);
	cfs_meta_close(s.m);
	assert_int_equal(cfs_meta_discard(s.dir), 0);
	s.m = state_open_at(s.dir, 1 << 20);
	s.index = 0;
	s.record = mirror;
	s.session = state_session(&s, "mirrored");
	for (unsigned i = 0; i < FILES; i++)
		files[i] = state_file(&s, CFS_INO_ROOT, (char[]){ (char)('a' + i), 0 });
	for (unsigned i = 0; i < 150; i++)
		random_change(&s, files, &seed, &seq);
	assert_false(cfs_meta_objects_ready(s.m));
	assert_int_equal(cfs_meta_objects_live(s.m), 0);
	assert_int_equal(state_of(&s, s.session - 1, 1), CFS_OBJECT_PENDING);

	state_log_version = CFS_LOG_VERSION;
	for (unsigned step = 0; !cfs_meta_objects_ready(s.m); step++) {
		assert_true(step < 500);
		internal(&s, CFS_LOG_INDEX, 0);
		random_change(&s, files, &seed, &seq);
		state_check(&s);
		if (step % 16 == 8) {
			cfs_meta_close(s.m);
			s.m = state_open_at(s.dir, 1 << 20);
		}
	}
	assert_int_equal(count_group(&s, 0) + count_group(&s, 1) + count_group(&s, 2),
			 cfs_meta_objects_live(s.m));
	assert_int_equal(cfs_meta_digest(s.m, &ours), 0);
	assert_int_equal(cfs_meta_digest(s.record_arg, &theirs), 0);
	assert_int_equal(ours, theirs);
	cfs_meta_close(s.record_arg);
	state_rmdir(dir);
	state_stop(&s);
}

static void older_state_is_indexed(void **arg)
{
	(void)arg;
	state_entry_extents = 3;
	for (unsigned seed = 1; seed <= 6; seed++)
		index_with_seed(seed);
	state_entry_extents = 0;
}

/* The scan would miss an extent that a snapshot has saved, and its object would become garbage. */
static void snapshots_wait_for_the_index(void **arg)
{
	const struct mk snapshot = { .dir = cfs_ino_in_slot(CFS_INO_ROOT, CFS_SLOT_SNAPDIR),
				     .name = "one",
				     .mode = S_IFDIR | 0755 };
	const struct cfs_step count = { .kind = cfs_cpu_to_le64(CFS_STEP_COUNT) };
	struct state s;

	(void)arg;
	state_log_version = CFS_LOG_VERSION_OBJECTS - 1;
	state_start(&s);
	write_block(&s, state_file(&s, CFS_INO_ROOT, "file"), 0, 1);
	state_log_version = CFS_LOG_VERSION;
	assert_int_equal(state_apply(&s, CFS_LOG_STEP, 0, CFS_SLOT_NONE, 0, &count, sizeof(count)),
			 0);
	assert_int_equal(cfs_meta_volumes(s.m)->phase, CFS_COUNT_READY);
	assert_int_equal(state_mknode(&s, &snapshot, NULL), EINPROGRESS);
	internal(&s, CFS_LOG_INDEX, 0);
	assert_int_equal(state_mknode(&s, &snapshot, NULL), 0);
	state_stop(&s);
}

static void repair(void **arg)
{
	struct cfs_oid oid[4];
	struct cfs_key k;
	struct cfs_tx t;
	struct state s;
	uint64_t f;

	(void)arg;
	state_start(&s);
	f = state_file(&s, CFS_INO_ROOT, "f");
	for (unsigned i = 0; i < 4; i++)
		oid[i] = oid_of(s.session, i + 1);
	write_block(&s, f, 0, 1);
	write_block(&s, f, 1, 2);
	assert_int_equal(cfs_ms_state_begin(s.m, &t), 0);
	cfs_key_object(&k, &oid[0]);
	assert_int_equal(cfs_ms_db_del(&t, &k), 0);
	assert_int_equal(cfs_ms_object_set_dead(&t, &oid[1]), 0);
	assert_int_equal(cfs_ms_object_set_live(&t, &oid[2], 1), 0);
	assert_int_equal(cfs_ms_object_set_dead(&t, &oid[3]), 0);
	assert_int_equal(cfs_ms_state_commit(s.m, &t), 0);
	assert_int_equal(cfs_meta_check(s.m, true, NULL, NULL), 5); /* and the counter */
	assert_int_equal(count_group(&s, 0), 2);
	assert_int_equal(cfs_meta_objects_live(s.m), 2);
	state_stop(&s);
}

static uint32_t tally(struct state *s, uint32_t pg)
{
	uint32_t objects;

	assert_int_equal(cfs_meta_tally(s->m, pg, &objects), 0);
	return objects;
}

static void tallies_follow_changes(void **arg)
{
	uint64_t files[FILES], seq = 0;
	unsigned seed = 1;
	struct state s;

	(void)arg;
	state_start(&s);
	for (unsigned i = 0; i < FILES; i++)
		files[i] = state_file(&s, CFS_INO_ROOT, (char[]){ (char)('a' + i), 0 });
	for (unsigned i = 0; i < 300; i++) {
		random_change(&s, files, &seed, &seq);
		for (uint32_t pg = 0; pg < 3 && pg * 100 <= i; pg++)
			assert_int_equal(tally(&s, pg), count_group(&s, pg));
	}
	state_stop(&s);
}

/* Objects @from to @to of group 1 come or go. */
static void change_objects(struct state *s, uint64_t from, uint64_t to, bool live, bool commit)
{
	const struct cfs_state before = s->m->st;
	struct cfs_tx t;

	assert_int_equal(cfs_ms_state_begin(s->m, &t), 0);
	for (uint64_t i = from; i <= to; i++) {
		const struct cfs_oid oid = oid_of(s->session, in_group(1, i));

		assert_int_equal(live ? cfs_ms_object_set_live(&t, &oid, BLOCK) :
					cfs_ms_object_set_dead(&t, &oid),
				 0);
	}
	if (commit) {
		assert_int_equal(cfs_ms_state_commit(s->m, &t), 0);
	} else {
		cfs_ms_state_abort(s->m, &t);
		s->m->st = before;
	}
}

static void move_object(struct state *s, uint64_t number, enum cfs_residence residence)
{
	const struct cfs_oid oid = oid_of(s->session, in_group(1, number));
	struct cfs_tier_object o;
	struct cfs_tx t;

	assert_int_equal(cfs_ms_state_begin(s->m, &t), 0);
	assert_int_equal(cfs_ms_object_get(&t, &oid, &o), 0);
	assert_int_equal(cfs_ms_tier_move(&t, &o, residence), 0);
	assert_int_equal(cfs_ms_state_commit(s->m, &t), 0);
}

static void large_group_is_tallied_in_steps(void **arg)
{
	char dir[] = "/tmp/cfs-objects-XXXXXX";
	const uint32_t part = 1 | (8 + 5) << CFS_PG_PART_SHIFT;
	struct state s = { .session = 1000 };
	uint32_t objects, in_part = 0;

	(void)arg;
	assert_non_null(mkdtemp(dir));
	s.m = state_open_at(dir, 64 << 20);
	s.m->st.objects.phase = CFS_OBJECTS_READY;
	change_objects(&s, 1, 20000, true, true);
	assert_int_equal(cfs_meta_tally(s.m, 1, &objects), -EAGAIN);
	change_objects(&s, 16001, 17000, false, true); /* on both sides of the cursor */
	assert_int_equal(tally(&s, 1), 19000);
	for (uint64_t i = 1; i <= 20000; i++) {
		const struct cfs_oid oid = oid_of(s.session, in_group(1, i));

		in_part += (i <= 16000 || i > 17000) && cfs_group_has(part, &oid);
	}
	assert_int_equal(tally(&s, part), in_part);
	move_object(&s, 1, CFS_EVICTED);
	assert_int_equal(tally(&s, 1), 18999);
	move_object(&s, 1, CFS_CACHED);
	change_objects(&s, 2, 10, false, false);
	assert_int_equal(cfs_meta_tally(s.m, 1, &objects), -EAGAIN);
	assert_int_equal(tally(&s, 1), 19000);
	assert_int_equal(cfs_meta_tally(s.m, UINT16_MAX, &objects), -EINVAL);
	assert_int_equal(cfs_meta_tally(s.m, 1u << 31, &objects), -EINVAL);
	cfs_meta_close(s.m);
	state_rmdir(dir);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(life_of_an_entry),
		cmocka_unit_test(older_state_is_indexed),
		cmocka_unit_test(snapshots_wait_for_the_index),
		cmocka_unit_test(repair),
		cmocka_unit_test(tallies_follow_changes),
		cmocka_unit_test(large_group_is_tallied_in_steps),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
