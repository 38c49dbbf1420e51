// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_mirror_pack.c - packing changes no file, snapshot or replica, and sparse packs are freed. */
#include "selftests/unit/server/meta/mirror/mirror_test.h"
#include "selftests/unit/server/meta/rollback/rollback_test.h"
#include "server/meta/pack/pack_i.h"

#include "base/hex.h"

#include <linux/falloc.h>

#include "selftests/lib/c/search_seed.h"

enum { FILES = 5, SNAPSHOTS = 4, FILE_BYTES = 6000, ARENA_BYTES = 64 << 20 };

struct content {
	uint32_t size;
	uint8_t bytes[FILE_BYTES];
};

static struct site *a, *b;
static uint64_t seed;
static uint8_t arena[ARENA_BYTES]; /* An object's `content` is its offset here. */
static size_t arena_used;
static struct content live[FILES], saved[SNAPSHOTS][FILES], sent[FILES], received[FILES];
static bool taken[SNAPSHOTS], in_round;

static uint32_t pick(uint32_t bound)
{
	return (uint32_t)(cfs_hash_u64(seed++) % bound);
}

static const char *name_of(unsigned number)
{
	static char name[16];

	snprintf(name, sizeof(name), "%u", number);
	return name;
}

static uint64_t find(struct site *x, uint64_t dir, unsigned number)
{
	uint64_t ino = 0;

	assert_int_equal(state_lookup(&x->s, dir, name_of(number), &ino), 0);
	return ino;
}

static uint64_t store(struct site *x, const void *bytes, size_t len)
{
	assert_true(arena_used + len <= sizeof(arena));
	memcpy(arena + arena_used, bytes, len);
	arena_used += len;
	return site_object(x, arena_used - len);
}

static const uint8_t *object_bytes(const struct site *x, uint64_t seq)
{
	return arena + x->content[seq % SITE_OBJECTS_MAX];
}

/* ---- the packer ---- */

struct new_pack {
	struct site *site;
	struct cfs_pack_record record;
	unsigned count;
	uint32_t len;
	uint8_t bytes[CFS_PACK_BYTES_MAX];
};

static void add_member(struct new_pack *pack, const struct cfs_pack_candidate *member,
		       const uint8_t *bytes)
{
	const uint32_t len = cfs_le32_to_cpu(member->item.len);

	if (pack->len + len > sizeof(pack->bytes))
		return;
	memcpy(pack->bytes + pack->len, bytes, len);
	pack->len += len;
	pack->record.items[pack->count++] = member->item;
}

static void collect_files(struct site *x, struct new_pack *ret)
{
	static struct cfs_pack_walk walk;
	struct cfs_pack_candidate file;
	uint8_t data[CFS_INLINE_MAX];
	int rc;

	ret->site = x;
	ret->count = ret->len = 0;
	walk.next_tree = 0;
	while ((rc = cfs_meta_pack_walk(x->s.m, &walk, &file, data)) >= 0)
		if (rc)
			add_member(ret, &file,
				   file.item.from.owner ?
					   object_bytes(x, cfs_le64_to_cpu(file.item.from.seq)) :
					   data);
	assert_int_equal(rc, -ENOENT);
}

static void collect_members(struct site *x, struct new_pack *ret)
{
	static struct cfs_pack_candidate members[CFS_PACK_MEMBERS_MAX];
	struct cfs_pack_due due = { 0 };
	int count;

	ret->site = x;
	ret->count = ret->len = 0;
	while ((count = cfs_meta_pack_moves(x->s.m, &due, members)) >= 0) {
		for (const struct cfs_pack_candidate *m = members; m < members + count; m++)
			add_member(ret, m,
				   object_bytes(x, cfs_le64_to_cpu(m->item.from.seq)) +
					   cfs_le32_to_cpu(m->item.from_off));
		if (!count)
			assert_int_equal(state_apply(&x->s, CFS_LOG_PACK_SEEN, 0, CFS_SLOT_NONE, 0,
						     &due, sizeof(due)),
					 0);
	}
	assert_int_equal(count, -ENOENT);
}

static void name_pack(struct new_pack *pack)
{
	struct site *x = pack->site;

	pack->record.volume = cfs_cpu_to_le64(x->root);
	pack->record.oid.owner = cfs_cpu_to_le64(cfs_meta_mover(x->s.m));
	pack->record.oid.seq = cfs_cpu_to_le64(store(x, pack->bytes, pack->len) | CFS_OID_PACK);
}

static uint32_t log_pack(const struct new_pack *pack)
{
	return state_apply(&pack->site->s, CFS_LOG_PACK, 0, CFS_SLOT_NONE, 0, &pack->record,
			   offsetof(struct cfs_pack_record, items) +
				   pack->count * sizeof(pack->record.items[0]));
}

static unsigned run(struct site *x, void (*collect)(struct site *x, struct new_pack *ret))
{
	static struct new_pack pack;

	collect(x, &pack);
	name_pack(&pack);
	if (pack.count)
		assert_int_equal(log_pack(&pack), 0);
	return pack.count;
}

/* ---- files ---- */

static void fill(uint8_t *bytes, size_t len)
{
	const uint32_t first = pick(UINT32_MAX);

	for (size_t i = 0; i < len; i++)
		bytes[i] = (uint8_t)(1 + (first + i) % 251);
}

static void write_inline(unsigned file, uint32_t size)
{
	static struct commit commit;

	live[file] = (struct content){ .size = size };
	fill(live[file].bytes, size);
	commit.n = 0;
	commit_add(&a->s, &commit, find(a, a->root, file), CFS_CI_INLINE, size, live[file].bytes,
		   size, NULL, 0);
	assert_int_equal(state_req(&a->s, CFS_OP_COMMIT, commit.buf, commit.len), 0);
	assert_int_equal(cfs_get_le32(a->s.rep + sizeof(struct cfs_commit_rep) +
				      offsetof(struct cfs_commit_result, status)),
			 0);
}

static bool is_inline(struct site *x, uint64_t ino)
{
	return cfs_le32_to_cpu(state_attr(&x->s, ino).flags) & CFS_IF_INLINE;
}

/* As a client does, it sends all of an inline file. */
static void write_range(unsigned file, uint32_t off, uint32_t len)
{
	const uint64_t ino = find(a, a->root, file);
	struct content *content = &live[file];
	struct ext e = { .off = off, .len = len };

	fill(content->bytes + off, len);
	content->size = cfs_max(content->size, off + len);
	if (is_inline(a, ino))
		e = (struct ext){ .len = content->size };
	e.seq = store(a, content->bytes + e.off, e.len);
	assert_int_equal(state_commit(&a->s, ino, 0, 0, &e, 1), 0);
}

static void resize(unsigned file, uint32_t size)
{
	assert_int_equal(state_truncate(&a->s, find(a, a->root, file), size), 0);
	memset(live[file].bytes + size, 0, FILE_BYTES - size);
	live[file].size = size;
}

static void clone_file(unsigned from, unsigned to)
{
	const uint64_t source = find(a, a->root, from), copy = find(a, a->root, to);
	uint64_t copied;

	resize(to, 0);
	assert_int_equal(state_copy(&a->s, source, 0, copy, 0, FILE_BYTES, &copied), 0);
	live[to] = live[from];
}

static void expect_file(struct site *x, uint64_t ino, const struct content *content)
{
	uint8_t bytes[FILE_BYTES] = { 0 };
	struct cfs_open_rep rep;

	for (uint64_t off = 0; off < content->size; off = cfs_le64_to_cpu(rep.extents_end)) {
		struct ext e[64];
		const unsigned count = state_extents(&x->s, ino, off, e, CFS_ARRAY_SIZE(e));

		memcpy(&rep, x->s.rep, sizeof(rep));
		memcpy(bytes, x->s.rep + sizeof(rep), cfs_le32_to_cpu(rep.inline_len));
		for (unsigned i = 0; i < count; i++)
			if (e[i].seq)
				memcpy(bytes + e[i].off, object_bytes(x, e[i].seq) + e[i].obj_off,
				       e[i].len);
	}
	assert_int_equal(cfs_le64_to_cpu(state_attr(&x->s, ino).size), content->size);
	assert_int_equal(memcmp(bytes, content->bytes, sizeof(bytes)), 0);
}

static void expect_tree(struct site *x, uint64_t top, const struct content contents[FILES])
{
	for (unsigned i = 0; i < FILES; i++)
		expect_file(x, find(x, top, i), &contents[i]);
}

static void expect_all(void)
{
	expect_tree(a, a->root, live);
	for (unsigned i = 0; i < SNAPSHOTS; i++)
		if (taken[i])
			expect_tree(a, find(a, snapdir_of(a->root), i), saved[i]);
}

/* ---- snapshots and the mirror ---- */

static void toggle_snapshot(unsigned number)
{
	if (taken[number])
		assert_int_equal(state_remove(&a->s, snapdir_of(a->root), name_of(number), true),
				 0);
	else
		volume_snapshot(&a->s, a->root, name_of(number));
	memcpy(saved[number], live, sizeof(live));
	taken[number] = !taken[number];
}

static void reap_some(void)
{
	uint64_t epoch = 0;
	struct cfs_tx *t;
	MDB_val v;

	assert_int_equal(cfs_ms_state_rd(a->s.m, &t), 0);
	if (!cfs_ms_next_pair(t, CFS_KEY_VOLUME_SNAP, 0, &epoch, &v))
		volume_step(&a->s, CFS_STEP_REAP, epoch);
}

static void begin_round(void)
{
	assert_int_equal(round_begin(a, b), 0);
	memcpy(sent, live, sizeof(live));
	in_round = true;
}

static uint64_t finish_round(void)
{
	const uint64_t bytes = round_finish(a, b);

	expect_tree(b, b->root, sent);
	memcpy(received, sent, sizeof(sent));
	in_round = false;
	return bytes;
}

static uint64_t mirror(void)
{
	begin_round();
	return finish_round();
}

/* ---- tests ---- */

static struct site *start_site(uint64_t side)
{
	struct site *x = site_new(side);

	assert_int_equal(state_apply(&x->s, CFS_LOG_MOVER, 0, CFS_SLOT_NONE, 0, "", 0), 0);
	assert_int_equal(CALL(&x->s, CFS_CONTROL_PACK, .ino = ROOT, .args.pack.enable = 1), 0);
	return x;
}

static int setup(UNUSED void **state)
{
	arena_used = 0;
	in_round = false;
	memset(taken, 0, sizeof(taken));
	a = start_site(0);
	b = start_site(1);
	for (unsigned i = 0; i < FILES; i++) {
		state_file(&a->s, a->root, name_of(i));
		write_inline(i, 1000);
	}
	return 0;
}

static int teardown(UNUSED void **state)
{
	site_free(a);
	site_free(b);
	state_entry_extents = 0;
	state_log_version = CFS_LOG_VERSION;
	return 0;
}

static void packing_saves_and_sends_nothing(UNUSED void **state)
{
	const uint64_t ino = find(a, a->root, 0);
	struct cfs_attr before, after;
	unsigned saved_keys;

	mirror();
	toggle_snapshot(0);
	assert_int_equal(state_chmod(&a->s, ino, 0600), 0);
	before = state_attr(&a->s, ino);
	saved_keys = volume_count_keys(&a->s, CFS_KEY_OLD);
	assert_int_equal(run(a, collect_files), FILES);
	after = state_attr(&a->s, ino);
	before.flags &= ~cfs_cpu_to_le32(CFS_IF_INLINE);
	assert_memory_equal(&before, &after, sizeof(after));
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_INLINE), 0);
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_OLD), saved_keys);
	expect_all();
	assert_int_equal(mirror(), 0);
	assert_true(is_inline(b, find(b, b->root, 0)));
}

/* The replica has it inline, so the base must not seem to share an extent with the next point. */
static void a_file_that_was_longer_is_sent(UNUSED void **state)
{
	resize(0, 5000);
	mirror();
	resize(0, 1000);
	run(a, collect_files);
	mirror();
	volume_settle(&a->s);
	run(a, collect_files);
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_INLINE), 0);
}

static void a_replica_packs_what_arrives_as_objects(UNUSED void **state)
{
	assert_int_equal(run(a, collect_files), FILES);
	mirror();
	assert_int_equal(run(b, collect_files), FILES);
	assert_int_equal(run(b, collect_files), 0);
	assert_int_equal(state_stat(&b->s).dead_objects, FILES);
	expect_tree(b, b->root, live);
}

static void a_primary_at_level_4_sends_its_holes(UNUSED void **state)
{
	site_free(a);
	state_log_version = CFS_LOG_VERSION_LEVEL_4;
	a = site_new(0);
	for (unsigned i = 0; i < FILES; i++) {
		state_file(&a->s, a->root, name_of(i));
		write_inline(i, 1000);
	}
	mirror();
	state_log_version = CFS_LOG_VERSION;
	assert_int_equal(run(b, collect_files), FILES);
	state_log_version = CFS_LOG_VERSION_LEVEL_4;
	resize(0, 0);
	resize(0, 1000);
	mirror();
	assert_int_equal(cfs_meta_level(a->s.m), CFS_LEVEL_4);
}

static void a_sparse_pack_is_replaced(UNUSED void **state)
{
	assert_int_equal(run(a, collect_files), FILES);
	resize(0, 0);
	resize(1, 0);
	assert_int_equal(run(a, collect_members), 0);
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_PACK_DUE), 0);
	resize(2, 0);
	assert_int_equal(run(a, collect_members), FILES - 3);
	assert_int_equal(state_stat(&a->s).dead_objects, 1);
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_PACK), 1);
	expect_all();
}

static void a_clone_gets_its_own_member(UNUSED void **state)
{
	const uint64_t first = find(a, a->root, 0), second = find(a, a->root, 1);
	uint64_t copied;

	assert_int_equal(run(a, collect_files), FILES);
	assert_int_equal(state_copy(&a->s, first, 0, second, 1000, 1000, &copied), EOPNOTSUPP);
	assert_int_equal(state_copy(&a->s, first, 0, second, 0, 500, &copied), EOPNOTSUPP);
	clone_file(0, 1);
	assert_int_equal(run(a, collect_members), 1);
	assert_int_equal(run(a, collect_members), 0);
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_PACK_DUE), 0);
	expect_all();
}

static void outdated_records_change_nothing(UNUSED void **state)
{
	static struct new_pack pack;

	collect_files(a, &pack);
	name_pack(&pack);
	assert_int_equal(state_apply(&a->s, CFS_LOG_MOVER, 0, CFS_SLOT_NONE, 0, "", 0), 0);
	assert_int_equal(log_pack(&pack), EPERM);
	name_pack(&pack);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_PACK, .ino = a->root), EALREADY);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_PACK, .ino = ROOT, .caller.uid = 1), EPERM);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_PACK, .ino = ROOT), 0);
	assert_int_equal(log_pack(&pack), 0);
	assert_int_equal(volume_count_keys(&a->s, CFS_KEY_INLINE), FILES);
	assert_int_equal(state_stat(&a->s).dead_objects, 1);
}

static void expect_hex(const void *bytes, size_t len, const char *hex)
{
	char text[256] = "";

	assert_true(2 * len < sizeof(text));
	cfs_hex_encode(bytes, len, text);
	assert_string_equal(text, hex);
}

static void expect_first(struct cfs_tx *t, enum cfs_key_type type, const char *key_hex,
			 const char *value_hex)
{
	struct cfs_key k;
	MDB_val key, value;

	cfs_key_init(&k, type);
	assert_int_equal(cfs_ms_db_seek(t, &k, 1, &key, &value), 0);
	expect_hex(key.mv_data, key.mv_size, key_hex);
	expect_hex(value.mv_data, value.mv_size, value_hex);
}

static void count_only(UNUSED void *arg, UNUSED const char *finding)
{
}

/* No extent refers to this pack, so a check finds it. */
static void records_have_their_format_and_are_checked(UNUSED void **state)
{
	const struct cfs_oid oid = { cfs_cpu_to_le64(2),
				     cfs_cpu_to_le64(3 | CFS_OID_PACK | 4ull << CFS_OID_PG_SHIFT) };
	const struct cfs_pack_index pack = { .volume = 5,
					     .count = 1,
					     .members[0] = { .map = 6, .len = 300 } };
	const struct cfs_pack_entry item = { cfs_cpu_to_le64(7), cfs_cpu_to_le64(8), oid,
					     cfs_cpu_to_le32(9), cfs_cpu_to_le32(10) };
	struct cfs_tx t;

	assert_int_equal(cfs_meta_settle(a->s.m), 0);
	assert_int_equal(cfs_ms_state_begin(a->s.m, &t), 0);
	t.index = 11;
	assert_int_equal(cfs_ms_pack_put(&t, &oid, &pack), 0);
	assert_int_equal(cfs_ms_pack_released(&t, &oid, 1), 0);
	assert_int_equal(cfs_ms_pack_set_top(&t, 4711, true), 0);
	expect_first(&t, CFS_KEY_PACK, "d800000000000000020000080000000003",
		     "050000000000000006000000000000002c01");
	expect_first(&t, CFS_KEY_PACK_DUE, "d900000000000000020000080000000003",
		     "0b00000000000000");
	expect_first(&t, CFS_KEY_PACK_TREE, "da0000000000000001", "");
	expect_hex(
		&item, sizeof(item),
		"0700000000000000080000000000000002000000000000000300000000080400090000000a000000");
	assert_int_equal(cfs_ms_state_commit(a->s.m, &t), 0);
	assert_int_equal(cfs_meta_check(a->s.m, false, count_only, NULL), 2);
	cfs_meta_check(a->s.m, true, count_only, NULL);
}

static void punch(unsigned file, uint32_t off, uint32_t len)
{
	assert_int_equal(state_fallocate(&a->s, find(a, a->root, file),
					 FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, off, len),
			 0);
	memset(live[file].bytes + off, 0, len);
}

static void delete_and_restore(unsigned file)
{
	assert_int_equal(CALL(&a->s, CFS_CONTROL_TRASH, .ino = a->root, .args.trash.keep_s = 1), 0);
	assert_int_equal(state_remove(&a->s, a->root, name_of(file), false), 0);
	assert_int_equal(CALL(&a->s, CFS_QUERY_TRASH, .ino = a->root), 0);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_UNDELETE, .ino = a->root, .name = name_of(file),
			      .args.undelete.entry =
				      cfs_le64_to_cpu(volume_first_row(&a->s).info.trash_entry.id)),
			 0);
	assert_int_equal(CALL(&a->s, CFS_CONTROL_TRASH, .ino = a->root), 0);
}

/* Packing goes on between the steps. */
static void roll_back(unsigned number)
{
	static struct run job;
	char backup[32];

	snprintf(backup, sizeof(backup), "backup-%llu", (unsigned long long)a->s.index);
	assert_int_equal(
		run_start(&a->s, &job, a->root, find(a, snapdir_of(a->root), number), "", 0), 0);
	while (run_plan(&a->s, &job)) {
		run(a, pick(2) ? collect_files : collect_members);
		run_perform(&a->s, &job);
	}
	run_end(&a->s, &job);
	assert_int_equal(state_remove(&a->s, snapdir_of(a->root), backup, true), 0);
	memcpy(live, saved[number], sizeof(live));
}

static void abandon_round(void)
{
	uint64_t progress = CFS_UNDO_MORE;

	while (progress != CFS_UNDO_DONE) {
		run(b, pick(2) ? collect_files : collect_members);
		MUST(b, CFS_MIRROR_REVERT, .args.mirror.undo.progress = progress);
		assert_int_equal(site_page_error(b), 0);
		progress = cfs_get_le64(b->s.rep);
	}
	expect_tree(b, b->root, received);
	in_round = false;
}

static void promote(void)
{
	struct site *former = a;

	for (unsigned i = 0; i < SNAPSHOTS; i++)
		if (taken[i])
			toggle_snapshot(i);
	MUST(a, CFS_MIRROR_FREEZE);
	volume_settle(&a->s);
	mirror();
	MUST(a, CFS_MIRROR_HAND_OVER);
	MUST(b, CFS_MIRROR_TAKE_OVER, .args.mirror.point.serial = site_end(b).base.serial,
	     .args.mirror.point.term = site_end(a).term);
	a = b;
	b = former;
}

static void change_a_file(void)
{
	const unsigned file = pick(FILES);

	switch (pick(14)) {
	case 0:
		write_range(file, pick(4000), 1 + pick(1500));
		break;
	case 1:
		resize(file, 0);
		resize(file, pick(FILE_BYTES));
		break;
	case 2:
		resize(file, pick(FILE_BYTES));
		break;
	case 3:
		assert_int_equal(state_chmod(&a->s, find(a, a->root, file), 0600 + pick(64)), 0);
		break;
	case 4:
		assert_int_equal(state_setxattr(&a->s, find(a, a->root, file), "user.a", &seed,
						sizeof(seed), 0),
				 0);
		break;
	case 5:
		clone_file(file, (file + 1) % FILES);
		break;
	case 6:
	case 7: /* often to a size that it had before */
		resize(file, 1000 * (1 + pick(5)));
		break;
	case 8:
		punch(file, 1000 * pick(2), 1000 * (1 + pick(4)));
		break;
	case 9:
		delete_and_restore(file);
		break;
	default:
		resize(file, 0);
		write_inline(file, 1000 * (1 + pick(4)));
	}
}

static void take_a_step(void)
{
	static struct new_pack pack;
	const unsigned snapshot = pick(SNAPSHOTS);

	switch (pick(10)) {
	case 0:
		if (taken[snapshot] && !pick(4))
			roll_back(snapshot);
		else
			toggle_snapshot(snapshot);
		break;
	case 1:
		if (pick(4))
			reap_some();
		else
			volume_settle(&a->s);
		break;
	case 2:
	case 3:
		if (!in_round && !pick(10))
			promote();
		else if (!in_round)
			begin_round();
		else if (!pick(10))
			abandon_round();
		else if (!round_step(a, b) || !pick(4))
			finish_round();
		break;
	case 4:
	case 5:
		(pick(3) ? collect_files : collect_members)(pick(3) ? a : b, &pack);
		name_pack(&pack);
		if (pick(2))
			change_a_file();
		assert_int_equal(log_pack(&pack), 0);
		break;
	default:
		change_a_file();
	}
}

/* Deleting a snapshot and sending a round then take many steps. */
static int setup_small_steps(void **state)
{
	state_entry_extents = 2;
	return setup(state);
}

static void any_history_keeps_its_data(UNUSED void **state)
{
	mirror();
	for (unsigned step = 0; step < (search_seed ? 600 : 3000); step++) {
		take_a_step();
		expect_all();
		if (step % 16 == 0)
			state_check(&a->s);
	}
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(int argc, char **argv)
{
	const struct CMUnitTest tests[] = {
		TEST(packing_saves_and_sends_nothing),
		TEST(a_file_that_was_longer_is_sent),
		TEST(a_replica_packs_what_arrives_as_objects),
		TEST(a_primary_at_level_4_sends_its_holes),
		TEST(a_sparse_pack_is_replaced),
		TEST(a_clone_gets_its_own_member),
		TEST(outdated_records_change_nothing),
		TEST(records_have_their_format_and_are_checked),
		cmocka_unit_test_setup_teardown(any_history_keeps_its_data, setup_small_steps,
						teardown),
	};

	search_select(argc, argv, "any_history_keeps_its_data");
	seed = search_seed << 32;
	return cmocka_run_group_tests(tests, NULL, NULL);
}
