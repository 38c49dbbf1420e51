// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * Proves of staged objects in the state machine: they stay readable until DESTAGED, which may be
 * repeated; malformed items change nothing; their number is bounded and survives a restart; the
 * durable encodings match their golden vectors.
 */
#include "selftests/unit/server/meta/state_test.h"

#include "placement/map.h"
#include "server/meta/meta_i.h"
#include "server/meta/staged.h"
#include "server/meta/tier/tally.h"

static struct state fixture, *const s = &fixture;
static uint8_t bytes[CFS_STAGE_LARGE_MAX + 1];
static uint64_t file;

static int setup(void **unused)
{
	(void)unused;
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (uint8_t)(i % 251);
	state_start(s);
	file = state_file(s, CFS_INO_ROOT, "f");
	return 0;
}

static int teardown(void **unused)
{
	(void)unused;
	state_stop(s);
	return 0;
}

static struct cfs_oid oid_of(uint64_t seq)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(s->session), cfs_cpu_to_le64(seq) };
}

/* Returns the status of the item. */
static uint32_t send_item(uint32_t flags, uint32_t len, const struct ext *exts, uint32_t n_exts)
{
	static struct commit c;

	commit_add(s, &c, file, CFS_CI_STAGE | flags, 0, bytes, len, exts, n_exts);
	assert_int_equal(commit_send(s, &c), 0);
	return cfs_le32_to_cpu(commit_result(s, 0).status);
}

static uint32_t append(uint64_t seq, uint32_t len)
{
	return send_item(CFS_CI_APPEND, len, &(struct ext){ .len = len, .seq = seq }, 1);
}

static uint32_t log_destaged(const void *body, size_t len)
{
	return state_apply(s, CFS_LOG_DESTAGED, 0, CFS_SLOT_NONE, 0, body, len);
}

static void destage(uint64_t seq)
{
	const struct cfs_oid oid = oid_of(seq);

	assert_int_equal(log_destaged(&oid, sizeof(oid)), 0);
	assert_false(cfs_meta_is_staged(s->m, &oid));
}

static void expect_staged(uint64_t seq, uint32_t len)
{
	const struct cfs_oid oid = oid_of(seq);
	struct cfs_staged staged;

	assert_int_equal(cfs_meta_staged_get(s->m, &oid, &staged), 0);
	assert_int_equal(staged.len, len);
	assert_memory_equal(staged.data, bytes, len);
}

static void reopen(void)
{
	cfs_meta_close(s->m);
	s->m = state_open_at(s->dir, 64 << 20);
}

static void test_malformed_items(void **unused)
{
	const struct ext whole = { .len = 8, .seq = 1 };
	const struct ext two_objects[] = { whole, { .off = 8, .len = 8, .seq = 2 } };
	const struct ext two_lengths[] = { whole, { .off = 8, .len = 4, .seq = 1 } };

	(void)unused;
	assert_int_equal(send_item(0, 8, NULL, 0), EINVAL);
	assert_int_equal(send_item(0, 0, &whole, 1), EINVAL);
	assert_int_equal(send_item(0, 7, &whole, 1), EINVAL);
	assert_int_equal(send_item(0, 9, &whole, 1), EINVAL);
	assert_int_equal(send_item(0, 8, two_objects, 2), EINVAL);
	assert_int_equal(send_item(0, 8, two_lengths, 2), EINVAL);
	assert_int_equal(send_item(CFS_CI_INLINE, 8, NULL, 0), EINVAL);
	assert_int_equal(send_item(CFS_CI_PATCH, 8, NULL, 0), EINVAL);
	assert_int_equal(append(1, CFS_STAGE_LARGE_MAX + 1), EINVAL);
	assert_int_equal(cfs_meta_staged_count(s->m), 0);
	assert_int_equal(cfs_le64_to_cpu(state_attr(s, file).size), 0);
	assert_int_equal(append(1, CFS_STAGE_MAX), 0);
	expect_staged(1, CFS_STAGE_MAX);
}

static void test_large_objects_count_twice(void **unused)
{
	uint64_t seq = 1;

	(void)unused;
	while (seq <= CFS_META_STAGED_MAX - 3)
		assert_int_equal(append(seq++, CFS_STAGE_MAX / 4 + 1), 0);
	assert_int_equal(append(seq, CFS_STAGE_LARGE_MAX), 0);
	reopen();
	expect_staged(seq, CFS_STAGE_LARGE_MAX);
	assert_int_equal(append(seq + 1, CFS_STAGE_MAX + 1), EMSGSIZE);
	assert_int_equal(append(seq + 1, CFS_STAGE_MAX), 0);
	assert_int_equal(append(seq + 2, 1), EMSGSIZE);
	destage(seq);
	assert_int_equal(append(seq + 2, CFS_STAGE_MAX + 1), 0);
}

static void test_destaged_twice(void **unused)
{
	const struct cfs_oid oids[] = { oid_of(2), oid_of(2) };

	(void)unused;
	assert_int_equal(append(1, 10), 0);
	assert_int_equal(append(2, 20), 0);
	destage(1);
	destage(1);
	assert_int_equal(log_destaged(oids, sizeof(oids) - 1), CFS_E_PROTO);
	assert_int_equal(cfs_meta_staged_count(s->m), 1);
	expect_staged(2, 20);
	assert_int_equal(log_destaged(oids, sizeof(oids)), 0);
	assert_int_equal(cfs_meta_staged_count(s->m), 0);
	assert_int_equal(state_stat(s).extents, 2);
}

static void test_limit_survives_restart(void **unused)
{
	const uint64_t extra = CFS_META_STAGED_SMALL_MAX + 1;

	(void)unused;
	for (uint64_t seq = 1; seq <= CFS_META_STAGED_SMALL_MAX; seq++)
		assert_int_equal(append(seq, 1), 0);
	assert_int_equal(append(extra, 1), EMSGSIZE);
	reopen();
	assert_int_equal(cfs_meta_staged_count(s->m), 4096);
	assert_int_equal(append(extra, 1), EMSGSIZE);
	assert_int_equal(cfs_le64_to_cpu(state_attr(s, file).size), CFS_META_STAGED_SMALL_MAX);
	destage(7);
	assert_int_equal(append(extra, 5), 0);
	expect_staged(extra, 5);
}

/* The leader may be writing it, so it must not be forgotten before DESTAGED. */
static void test_dead_object_stays_staged(void **unused)
{
	(void)unused;
	assert_int_equal(append(1, 10), 0);
	assert_int_equal(state_truncate(s, file, 0), 0);
	assert_int_equal(state_stat(s).dead_objects, 1);
	expect_staged(1, 10);
	destage(1);
	assert_int_equal(state_stat(s).dead_objects, 1);
}

static uint32_t tally_of(uint64_t seq)
{
	const struct cfs_oid oid = oid_of(seq);
	uint32_t objects;

	assert_int_equal(cfs_meta_tally(s->m, cfs_oid_pg(&oid), &objects), 0);
	return objects;
}

static void test_tally_leaves_out_staged_objects(void **unused)
{
	(void)unused;
	assert_int_equal(append(1, 3), 0);
	assert_int_equal(tally_of(1), 0);
	destage(1);
	assert_int_equal(tally_of(1), 1);
}

static void expect_golden_vectors(uint32_t checksum_bytes)
{
	/* type, then owner and sequence number in big-endian order, and at level 5 a checksum */
	static const uint8_t key[] =
		"\x64\0\0\0\0\0\0\x03\xe8\x33\x44\0\0\0\0\x55\x66\x7e\x31\x65\x56";
	static const uint8_t record[] = "\xe8\x03\0\0\0\0\0\0\x66\x55\0\0\0\0\x44\x33";
	struct cfs_key k = { .len = sizeof(key) - 5 + checksum_bytes };
	struct cfs_tx *tx;
	MDB_val value;

	assert_int_equal(CFS_CI_STAGE, 0x80);
	assert_int_equal(append(0x3344000000005566, 3), 0);
	memcpy(k.b, key, k.len);
	assert_int_equal(cfs_ms_state_rd(s->m, &tx), 0);
	assert_int_equal(cfs_ms_db_get(tx, &k, &value), 0);
	assert_int_equal(value.mv_size, 3);
	assert_memory_equal(value.mv_data, "\0\1\2", 3);
	assert_int_equal(state_apply(s, 0x1009, 0, CFS_SLOT_NONE, 0, record, sizeof(record) - 1),
			 0);
	assert_int_equal(cfs_meta_staged_count(s->m), 0);
}

static void test_golden_vectors(void **unused)
{
	(void)unused;
	expect_golden_vectors(4);
}

static int setup_level_4(void **unused)
{
	state_log_version = CFS_LOG_VERSION_LEVEL_4;
	return setup(unused);
}

static void test_golden_vectors_of_level_4(void **unused)
{
	(void)unused;
	expect_golden_vectors(0);
}

static void test_wrong_bit_is_not_returned(void **unused)
{
	struct cfs_staged staged;
	struct cfs_key k;
	struct cfs_tx tx;
	MDB_val key, value;

	(void)unused;
	assert_int_equal(append(1, 3), 0);
	assert_int_equal(cfs_ms_state_begin(s->m, &tx), 0);
	cfs_key_init(&k, CFS_KEY_STAGED);
	assert_int_equal(cfs_ms_db_seek(&tx, &k, 1, &key, &value), 0);
	k.len = (uint32_t)key.mv_size;
	memcpy(k.b, key.mv_data, k.len);
	assert_int_equal(cfs_ms_db_put(&tx, &k, "\0\1\3", 3), 0);
	assert_int_equal(cfs_ms_state_commit(s->m, &tx), 0);
	assert_int_equal(cfs_meta_staged_after(s->m, &(struct cfs_oid){ 0 }, &staged), -EUCLEAN);
}

#define T(fn) cmocka_unit_test_setup_teardown(fn, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		T(test_malformed_items),
		T(test_destaged_twice),
		T(test_malformed_items),
		T(test_large_objects_count_twice),
		T(test_limit_survives_restart),
		T(test_dead_object_stays_staged),
		T(test_tally_leaves_out_staged_objects),
		T(test_golden_vectors),
		T(test_wrong_bit_is_not_returned),
		cmocka_unit_test_setup_teardown(test_tally_leaves_out_staged_objects, setup_level_4,
						teardown),
		cmocka_unit_test_setup_teardown(test_golden_vectors_of_level_4, setup_level_4,
						teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
