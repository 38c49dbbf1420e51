// SPDX-License-Identifier: MIT
/* lane: gate */
/* A record with a wrong bit is neither returned nor copied, and older records get checksums. */
#include "selftests/unit/server/meta/volume/volume_test.h"

#include "base/hash.h"
#include "selftests/lib/c/big_map.h"
#include "selftests/unit/server/meta/map_test.h"
#include "server/meta/db/checksum.h"
#include "server/meta/file.h"
#include "server/meta/scrub.h"

#include <fcntl.h>
#include <linux/falloc.h>
#include <sys/mman.h>

#define FILES 3000u
#define TEXT "the dose is 100 units"
#define RECORDS_MAX 128u

/* LMDB's page header and node. */
#define PAGE_FLAGS_AT 10u
#define PAGE_NODES_AT 16u
#define PAGE_IS_BRANCH 1u
#define NODE_KEY_AT 8u

static struct state s;
static uint64_t dir, small, large, symlink_ino;

static void add_files(void)
{
	dir = state_mkdir(&s, ROOT, "dir");
	small = state_file(&s, dir, "small");
	large = state_file(&s, dir, "large");
	assert_int_equal(state_commit_inline(&s, small, TEXT, sizeof(TEXT)), 0);
	assert_int_equal(state_setxattr(&s, small, "user.note", "for adults", 10, 0), 0);
	for (uint64_t i = 0; i < 3; i++)
		assert_int_equal(
			state_commit(&s, large, 0, 0,
				     &(struct ext){ .off = i * 9000, .len = 100, .seq = i + 1 }, 1),
			0);
	assert_int_equal(
		state_mknode(
			&s,
			&(struct mk){ .dir = dir, .name = "link", .mode = S_IFLNK, .target = "to" },
			&symlink_ino),
		0);
}

static const char *name_of(unsigned number)
{
	static char name[24];

	snprintf(name, sizeof(name), "file-%u-", number);
	return name;
}

static void add_many_files(unsigned first, unsigned count)
{
	for (unsigned i = first; i < first + count; i++)
		state_file(&s, ROOT, name_of(i));
}

static void start_at(enum cfs_level level)
{
	state_log_version = cfs_level_log_version(level);
	state_start(&s);
	assert_int_equal(cfs_meta_group(s.m, true), 0);
	add_files();
}

static int tear_down(UNUSED void **arg)
{
	cfs_meta_close(s.m);
	state_rmdir(s.dir);
	return 0;
}

/* ---- the file ---- */

static struct cfs_tx *reader(void)
{
	struct cfs_tx *t = NULL;

	assert_int_equal(cfs_meta_settle(s.m), 0);
	assert_int_equal(cfs_ms_state_rd(s.m, &t), 0);
	return t;
}

/* The state is damaged only while a bit is inverted. @byte is in LMDB's shared mapping. */
static void toggle(const void *byte, unsigned bit)
{
	const size_t page_bytes = (size_t)getpagesize();
	uint8_t *const at = (uint8_t *)byte, *const page = at - (uintptr_t)at % page_bytes;

	assert_int_equal(mprotect(page, page_bytes, PROT_READ | PROT_WRITE), 0);
	*at ^= (uint8_t)(1u << bit);
	s.m->db.damaged = false;
}

static MDB_val stored(const struct cfs_key *k)
{
	const struct cfs_tx *t = reader();
	MDB_val value;

	assert_int_equal(mdb_get(t->txn, t->dbi, &(MDB_val){ k->len, (void *)k->b }, &value), 0);
	return value;
}

static MDB_val stored_text(void)
{
	struct cfs_key k;

	cfs_key_u64(&k, CFS_KEY_INLINE, small);
	return stored(&k);
}

static void the_format_is_fixed(UNUSED void **arg)
{
	struct cfs_key k;

	start_at(CFS_LEVEL_6);
	assert_int_equal(small, 3);
	assert_int_equal(stored_text().mv_size, sizeof(TEXT) + CFS_CHECKSUM_BYTES);
	assert_memory_equal(stored_text().mv_data, TEXT "\0\xc4\x39\xc6\x52", sizeof(TEXT) + 4);
	cfs_key_init(&k, CFS_KEY_CHECKSUMS);
	assert_int_equal(k.b[0], 0x0b);
	assert_int_equal(stored(&k).mv_size, 1);
	assert_memory_equal(stored(&k).mv_data, "\xff", 1);
	cfs_key_init(&k, CFS_KEY_STATE);
	assert_int_equal(stored(&k).mv_size, sizeof(struct cfs_state_rec));
}

/* ---- reads ---- */

static void note_reply(uint64_t *hash)
{
	*hash = cfs_hash64(s.rep, s.rep_len, *hash + s.status);
}

static uint64_t look_up(uint64_t parent, const char *name, uint64_t *hash)
{
	uint64_t ino = 0;

	state_lookup(&s, parent, name, &ino);
	note_reply(hash);
	return ino;
}

static void read_directory(uint64_t ino, uint64_t *hash)
{
	const struct cfs_readdir_req list = { .dir = cfs_cpu_to_le64(ino),
					      .max_bytes = cfs_cpu_to_le32(4096) };
	const struct cfs_extents_req extents = { .ino = cfs_cpu_to_le64(
							 look_up(ino, "large", hash)),
						 .off = cfs_cpu_to_le64(9050),
						 .max_extents = cfs_cpu_to_le32(8) };

	look_up(ino, "link", hash);
	look_up(ino, "absent", hash);
	state_getxattr(&s, look_up(ino, "small", hash), "user.note");
	note_reply(hash);
	state_read(&s, CFS_OP_EXTENTS, &extents, sizeof(extents));
	note_reply(hash);
	state_read(&s, CFS_OP_READDIR, &list, sizeof(list));
	note_reply(hash);
}

static uint64_t read_all(void)
{
	uint64_t hash = 0;

	read_directory(look_up(ROOT, "dir", &hash), &hash);
	read_directory(look_up(snapdir_of(dir), "before", &hash), &hash);
	return hash;
}

/* Returns how many of the bits a read has met. */
static unsigned try_each_bit(const MDB_val *bytes, uint64_t right)
{
	unsigned n_found = 0;

	for (size_t bit = 0; bit < 8 * bytes->mv_size; bit++) {
		bool is_right;

		toggle((const uint8_t *)bytes->mv_data + bit / 8, bit % 8);
		is_right = read_all() == right;
		assert_true(is_right || cfs_meta_is_damaged(s.m));
		n_found += !is_right;
		toggle((const uint8_t *)bytes->mv_data + bit / 8, bit % 8);
	}
	return n_found;
}

static void no_bit_of_a_key_or_value_changes_a_reply(UNUSED void **arg)
{
	MDB_val keys[RECORDS_MAX], values[RECORDS_MAX];
	unsigned count = 0, n_found = 0;
	const struct cfs_tx *t;
	uint64_t right;

	start_at(CFS_LEVEL_6);
	volume_snapshot(&s, dir, "before");
	assert_int_equal(state_commit_inline(&s, small, "newer", 5), 0);
	assert_int_equal(state_truncate(&s, large, 10000), 0);
	assert_int_equal(state_remove(&s, dir, "link", false), 0);
	t = reader();
	right = read_all();
	assert_int_equal(s.status, 0);
	for (MDB_cursor_op op = MDB_FIRST;
	     !mdb_cursor_get(t->cur, &keys[count], &values[count], op); op = MDB_NEXT) {
		count += keys[count].mv_size > 1;
		assert_true(count < RECORDS_MAX);
	}
	for (unsigned i = 0; i < count; i++)
		n_found += try_each_bit(&keys[i], right) + try_each_bit(&values[i], right);
	assert_true(n_found > 10000);
	assert_int_equal(read_all(), right);
	assert_false(cfs_meta_is_damaged(s.m));
}

static void a_wrong_key_in_a_branch_hides_no_name(UNUSED void **arg)
{
	const size_t page_bytes = (size_t)getpagesize();
	char path[sizeof(s.dir) + 16];
	unsigned n_found = 0;
	uint8_t *file;
	size_t bytes;
	int fd;

	start_at(CFS_LEVEL_6);
	add_many_files(0, FILES);
	reader();
	bytes = cfs_meta_size(s.m).file_bytes;
	snprintf(path, sizeof(path), "%s/data.mdb", s.dir);
	fd = open(path, O_RDWR | O_CLOEXEC);
	file = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
	for (uint8_t *page = file; page < file + bytes; page += page_bytes) {
		uint16_t flags, nodes_end, nodes[8];

		memcpy(&flags, page + PAGE_FLAGS_AT, sizeof(flags));
		memcpy(&nodes_end, page + PAGE_FLAGS_AT + sizeof(flags), sizeof(nodes_end));
		memcpy(nodes, page + PAGE_NODES_AT, sizeof(nodes));
		/* The byte is the last of an inode's number, or the first of a cookie. */
		for (unsigned i = 1; flags == PAGE_IS_BRANCH && i < CFS_ARRAY_SIZE(nodes); i++)
			if (PAGE_NODES_AT + i * sizeof(nodes[0]) < nodes_end &&
			    nodes[i] + NODE_KEY_AT + 9 < page_bytes)
				page[nodes[i] + NODE_KEY_AT + 8 +
				     (page[nodes[i] + NODE_KEY_AT] == CFS_KEY_DENTRY)] ^= 4;
	}
	munmap(file, bytes);
	close(fd);
	for (unsigned i = 0; i < FILES; i++) {
		const uint32_t status = state_lookup(&s, ROOT, name_of(i), NULL);

		assert_int_equal(status, cfs_meta_is_damaged(s.m) ? EIO : 0);
		n_found += status == EIO;
		s.m->db.damaged = false;
	}
	assert_true(n_found > 0);
}

/* ---- writes ---- */

static void expect_stop(uint16_t opcode, const void *body, size_t len)
{
	static struct entry e;
	const void *text = stored_text().mv_data;

	toggle(text, 3);
	entry_init(&e, s.now + 1);
	entry_add(&e, opcode, s.session, s.slot, s.seq[s.slot] + 1, body, len, NULL, 0);
	assert_int_equal(cfs_meta_apply(s.m, s.index + 1, e.buf, e.len, state_sink, &s), -EUCLEAN);
	assert_true(cfs_meta_is_damaged(s.m));
	assert_int_equal(cfs_meta_applied(s.m), s.index);
	toggle(text, 3);
}

static void a_member_stops_instead_of_copying_a_wrong_bit(UNUSED void **arg)
{
	static struct commit c;
	struct cfs_setattr_req truncation = { .size = cfs_cpu_to_le64(15),
					      .valid = cfs_cpu_to_le32(CFS_SA_SIZE) };
	struct cfs_fallocate_req hole = { .off = cfs_cpu_to_le64(1),
					  .len = cfs_cpu_to_le64(1),
					  .mode = cfs_cpu_to_le32(FALLOC_FL_PUNCH_HOLE |
								  FALLOC_FL_KEEP_SIZE) };
	struct cfs_copy_req copy = { .len = cfs_cpu_to_le64(sizeof(TEXT)) };

	start_at(CFS_LEVEL_6);
	truncation.ino = hole.ino = copy.src = cfs_cpu_to_le64(small);
	copy.dst = cfs_cpu_to_le64(state_file(&s, dir, "copy"));
	expect_stop(CFS_OP_SETATTR, &truncation, sizeof(truncation));
	expect_stop(CFS_OP_FALLOCATE, &hole, sizeof(hole));
	expect_stop(CFS_OP_COPY, &copy, sizeof(copy));
	commit_add(&s, &c, small, CFS_CI_PATCH | CFS_CI_APPEND, 0, "more", 4, NULL, 0);
	expect_stop(CFS_OP_COMMIT, c.buf, c.len);

	/* Only the snapshot reads the old data here. */
	volume_snapshot(&s, dir, "before");
	c.n = 0;
	commit_add(&s, &c, small, CFS_CI_INLINE, 3, "new", 3, NULL, 0);
	expect_stop(CFS_OP_COMMIT, c.buf, c.len);
	state_check(&s);
}

/* ---- older records ---- */

static void finalize(void)
{
	state_log_version = CFS_LOG_VERSION_LEVEL_6;
	assert_int_equal(state_apply(&s, CFS_LOG_NOOP, 0, CFS_SLOT_NONE, 0, NULL, 0), 0);
}

static uint64_t digest(void)
{
	uint64_t value = 0;

	assert_int_equal(cfs_meta_digest(s.m, &value), 0);
	return value;
}

static void older_records_get_checksums_beside_writes_and_restarts(UNUSED void **arg)
{
	unsigned steps = 0;

	start_at(CFS_LEVEL_5);
	add_many_files(0, FILES);
	assert_int_equal(stored_text().mv_size, sizeof(TEXT));
	assert_false(cfs_meta_lacks_checksums(s.m));
	finalize();
	for (; cfs_meta_lacks_checksums(s.m); steps++) {
		const uint64_t before = digest();

		assert_int_equal(cfs_meta_add_checksums(s.m), -EAGAIN);
		assert_int_equal(digest(), before);
		assert_int_not_equal(cfs_meta_scrub_step(s.m), -EUCLEAN);
		add_many_files(FILES + 10 * steps, 10);
		assert_int_equal(state_remove(&s, ROOT, name_of(steps), false), 0);
		cfs_meta_close(s.m);
		s.m = state_open_at(s.dir, 0);
		state_check(&s);
	}
	assert_in_range(steps, 4, 8);
	assert_int_equal(cfs_meta_verify(s.m), 0);
	toggle(stored_text().mv_data, 0);
	assert_int_equal(state_lookup(&s, dir, "small", NULL), EIO);
}

/* The map of an erasure-coded pool on 200 servers has nearly 3 MB. */
static void the_map_may_exceed_the_bound_of_checked_values(UNUSED void **arg)
{
	struct cfs_map *map = cfs_map_new(2);

	map->epoch = 1;
	map->large = true;
	while (map->n_nodes < 12)
		big_map_add_node(map, 16, 1000, 12);
	assert_int_equal(cfs_plan_pool(map, CFS_POOL_REPLICATED), 0);
	assert_int_equal(cfs_plan_pool(map, CFS_POOLS - 1), 0);
	struct cfs_map *base = cfs_map_copy(map);

	map->epoch++;
	while (!cfs_map_split(map, CFS_POOLS - 1))
		;
	struct cfs_map_bytes *image = cfs_map_pack(nullptr, map);

	assert_true(image->len > CFS_CHECKED_VALUE_MAX);
	start_at(CFS_LEVEL_5);
	assert_int_equal(state_apply_map(&s, nullptr, base), 0);
	assert_int_equal(state_apply_map(&s, base, map), 0);
	finalize();
	while (cfs_meta_lacks_checksums(s.m))
		assert_int_equal(cfs_meta_add_checksums(s.m), -EAGAIN);
	assert_int_equal(cfs_meta_verify(s.m), 0);
	cfs_map_bytes_put(image);
	cfs_map_put(base);
	cfs_map_put(map);
}

static void a_pass_finds_damage_that_has_got_a_checksum(UNUSED void **arg)
{
	int rc;

	start_at(CFS_LEVEL_5);
	add_many_files(0, FILES);
	toggle(stored_text().mv_data, 0);
	finalize();
	do {
		rc = cfs_meta_scrub_step(s.m);
		if (rc != -EUCLEAN && cfs_meta_lacks_checksums(s.m))
			rc = cfs_meta_add_checksums(s.m);
	} while (rc == -EAGAIN);
	assert_int_equal(rc, -EUCLEAN);
}

static size_t leaf_pages(void)
{
	const struct cfs_tx *t = reader();
	MDB_stat stat;

	assert_int_equal(mdb_stat(t->txn, t->dbi, &stat), 0);
	return stat.ms_leaf_pages;
}

/* An import fills each page, as in a restore from the bucket. */
static void full_pages_are_not_doubled(UNUSED void **arg)
{
	struct cfs_records records = { 0 };
	struct cfs_export *export;
	struct cfs_import *import;
	size_t before;

	start_at(CFS_LEVEL_5);
	add_many_files(0, FILES);
	assert_int_equal(cfs_meta_export_open(s.m, &export), 0);
	assert_int_equal(cfs_export_scan(export, &records, SIZE_MAX), 0);
	cfs_export_close(export);
	cfs_meta_close(s.m);
	assert_int_equal(cfs_meta_discard(s.dir), 0);
	assert_int_equal(cfs_import_open(s.dir, &import), 0);
	assert_int_equal(cfs_import_apply(import, records.bytes, records.len), 0);
	cfs_import_close(import);
	free(records.bytes);
	s.m = state_open_at(s.dir, 64 << 20);
	before = leaf_pages();
	finalize();
	while (cfs_meta_lacks_checksums(s.m))
		assert_int_equal(cfs_meta_add_checksums(s.m), -EAGAIN);
	assert_in_range(leaf_pages(), before, before * 7 / 5);
}

static void a_damaged_session_is_not_absent(UNUSED void **arg)
{
	struct cfs_key k;
	const void *record;

	start_at(CFS_LEVEL_6);
	cfs_key_u64(&k, CFS_KEY_SESSION, s.session);
	record = stored(&k).mv_data;
	assert_false(cfs_meta_session_exists(s.m, s.session + 1));
	toggle(record, 0);
	assert_true(cfs_meta_session_exists(s.m, s.session));
	toggle(record, 0);
}

#define TEST(name) cmocka_unit_test_teardown(name, tear_down)

int main(void)
{
	const struct CMUnitTest tests[] = {
		TEST(the_format_is_fixed),
		TEST(a_damaged_session_is_not_absent),
		TEST(no_bit_of_a_key_or_value_changes_a_reply),
		TEST(a_wrong_key_in_a_branch_hides_no_name),
		TEST(a_member_stops_instead_of_copying_a_wrong_bit),
		TEST(older_records_get_checksums_beside_writes_and_restarts),
		TEST(the_map_may_exceed_the_bound_of_checked_values),
		TEST(a_pass_finds_damage_that_has_got_a_checksum),
		TEST(full_pages_are_not_doubled),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
