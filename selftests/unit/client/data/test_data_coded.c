// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_data_coded.c - writes and reads of erasure-coded files, with the fake server's faults. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include "client/data/recall/recall.h"
#include "client/data/objects/data_fetch.h"

#define INO 1
#define ODD_LEN (CFS_EC_MIN_BYTES + 4097u)
#define LONG_LEN (9 * CFS_OBJECT_MAX + ODD_LEN) /* more than one flight of 8+3 */

static unsigned char want[LONG_LEN], got[LONG_LEN];
static struct cfs_data *writer, *reader;

static int start(void **state)
{
	const struct cfs_data_params params = { .cache_bytes = 128 * CFS_MIB,
						.dirty_bytes = 128 * CFS_MIB,
						.flush_ms = 60000 };

	(void)state;
	fake_reset();
	fake_start(0, &params);
	fake_start(1, &params);
	writer = fake_get(0, INO);
	reader = fake_get(1, INO);
	return 0;
}

static int stop(void **state)
{
	(void)state;
	cfs_data_put(writer);
	cfs_data_put(reader);
	fake_stop(0, 0);
	fake_stop(1, 0);
	fake_reset();
	return 0;
}

static void set_layout(enum cfs_pool_id pool)
{
	fake_recall(0, INO, CFS_LEASE_NONE);
	fake_file(INO)->layout = pool;
	fake_file(INO)->change += 1ull << CFS_DATA_VERSION_SHIFT;
}

static void put(uint32_t off, uint32_t len)
{
	for (uint32_t n; len; off += n, len -= n) {
		n = cfs_min(len, (uint32_t)CFS_MIB);
		assert_int_equal(cfs_data_write(writer, want + off, n, off, 0), n);
	}
}

static void store(enum cfs_pool_id pool, uint32_t len)
{
	set_layout(pool);
	put(0, len);
	assert_int_equal(cfs_data_flush(writer), 0);
}

static const struct cfs_extent *first_extent(void)
{
	return &fake_file(INO)->ext[0];
}

static enum cfs_pool_id pool_of(const struct cfs_extent *e)
{
	return cfs_pg_pool(cfs_oid_pg(&e->oid));
}

static uint32_t target_of(uint32_t slot)
{
	struct cfs_location at;

	cfs_client_locate(NULL, &first_extent()->oid, &at);
	return at.group.holders[slot].target;
}

static struct fake_object *fragment(uint32_t slot)
{
	const struct cfs_oid oid = cfs_oid_stored(&first_extent()->oid, slot);

	return fake_find(&oid);
}

/* Reads a range of the first object, past the cache. Checks the bytes if it succeeds. */
static int fetch(uint32_t off, uint32_t len)
{
	const struct cfs_extent *e = first_extent();
	struct cfs_data_fetch f = { .ext = { .end = e->len, .oid = e->oid, .obj_len = e->obj_len },
				    .obj_off = off,
				    .len = len,
				    .dst = got };

	memset(got, 0, len);
	cfs_data_fetch(reader->g, INO, &f, 1);
	assert_null(f.bounce);
	assert_true(f.rc || !memcmp(got, want + off, len));
	return f.rc;
}

static void read_file(uint32_t len)
{
	memset(got, 0, len);
	assert_int_equal(cfs_data_read(reader, got, len, 0), len);
	assert_true(!memcmp(got, want, len));
}

static uint64_t stored_bytes(void)
{
	uint64_t bytes = 0;

	for (size_t i = 0; i < sizeof(fake.objects) / sizeof(fake.objects[0]); i++)
		for (const struct fake_object *o = fake.objects[i]; o; o = o->next)
			for (unsigned target = 0; target < FAKE_ALL_TARGETS; target++)
				bytes += o->on[target] ? o->len : 0;
	return bytes;
}

static void test_format(void **state)
{
	static const unsigned char zeros[8 * 4096];

	(void)state;
	for (enum cfs_pool_id pool = CFS_POOL_EC_2_1; pool < CFS_POOLS; pool++) {
		const struct cfs_code code = cfs_pool_code(pool);
		const uint32_t len = cfs_fragment_len(pool, ODD_LEN), last = (code.data - 1) * len;
		const uint64_t before = stored_bytes();

		store(pool, ODD_LEN);
		assert_int_equal(pool_of(first_extent()), pool);
		assert_int_equal(stored_bytes() - before, (code.data + code.parity) * len);
		assert_memory_equal(fragment(0)->data, want, len);
		assert_memory_equal(fragment(code.data - 1)->data, want + last, ODD_LEN - last);
		assert_memory_equal(fragment(code.data - 1)->data + ODD_LEN - last, zeros,
				    last + len - ODD_LEN);
	}
}

static void test_replicated_exceptions(void **state)
{
	(void)state;
	store(CFS_POOL_EC_2_1, CFS_EC_MIN_BYTES - 1);
	assert_int_equal(pool_of(first_extent()), CFS_POOL_REPLICATED);
	fake.pools_unknown = true;
	store(CFS_POOL_EC_4_2, CFS_EC_MIN_BYTES);
	assert_int_equal(pool_of(first_extent()), CFS_POOL_EC_4_2);
	fake.pools_unwritable = true;
	store(CFS_POOL_EC_4_2, ODD_LEN);
	assert_int_equal(pool_of(first_extent()), CFS_POOL_REPLICATED);
	read_file(ODD_LEN);
}

static void lose_first_slots(enum cfs_pool_id pool)
{
	memset(fake.map_down, 0, sizeof(fake.map_down));
	for (uint32_t slot = 0; slot < cfs_pool_code(pool).parity; slot++)
		fake.map_down[target_of(slot)] = fake.target_down[target_of(slot)] = true;
}

/* Two replicas would survive fewer failures. Some data fragments of these are all zeros. */
static void test_short_objects_are_coded(void **state)
{
	(void)state;
	for (enum cfs_pool_id pool = CFS_POOL_EC_4_2; pool < CFS_POOLS; pool++) {
		for (uint32_t len = CFS_INLINE_MAX + 1; len < CFS_EC_MIN_BYTES; len += 4095) {
			store(pool, len);
			assert_int_equal(pool_of(first_extent()), pool);
			lose_first_slots(pool);
			assert_int_equal(fetch(0, len), 0);
			memset(fake.map_down, 0, sizeof(fake.map_down));
			memset(fake.target_down, 0, sizeof(fake.target_down));
		}
	}
}

static void test_failing_pool_falls_back(void **state)
{
	(void)state;
	for (unsigned target = FAKE_TARGETS; target < FAKE_ALL_TARGETS; target++)
		fake.target_down[target] = true;
	store(CFS_POOL_EC_4_2, ODD_LEN);
	assert_int_equal(pool_of(first_extent()), CFS_POOL_REPLICATED);
	read_file(ODD_LEN);
}

static void test_healthy_read_is_minimal(void **state)
{
	(void)state;
	store(CFS_POOL_EC_4_2, CFS_MIB);
	assert_int_equal(fetch(300001, 100), 0);
	assert_int_equal(fake.n_obj_read, 1);
	assert_int_equal(fetch(CFS_MIB / 4 - 1, 2), 0);
	assert_int_equal(fake.n_obj_read, 3);
	assert_int_equal(reader->g->stat.bytes_read_net, 102);
	assert_int_equal(reader->g->stat.reads_degraded, 0);
}

static void test_every_loss(void **state)
{
	(void)state;
	for (enum cfs_pool_id pool = CFS_POOL_EC_2_1; pool < CFS_POOLS; pool++) {
		const struct cfs_code code = cfs_pool_code(pool);
		const uint32_t width = code.data + code.parity;

		store(pool, ODD_LEN);
		for (uint32_t lost = 0; lost < 1u << width; lost++) {
			const uint32_t off = fake_rand() % ODD_LEN;

			if ((uint32_t)__builtin_popcount(lost) > code.parity)
				continue;
			memset(fake.n_asked, 0, sizeof(fake.n_asked));
			for (uint32_t slot = 0; slot < width; slot++)
				fake.map_down[target_of(slot)] = lost >> slot & 1;
			assert_int_equal(fetch(0, ODD_LEN), 0);
			assert_int_equal(fetch(off, 1 + fake_rand() % (ODD_LEN - off)), 0);
			for (unsigned target = 0; target < FAKE_ALL_TARGETS; target++)
				assert_false(fake.map_down[target] && fake.n_asked[target]);
		}
		memset(fake.map_down, 0, sizeof(fake.map_down));
	}
}

static void test_degraded_read_reuses_fragments(void **state)
{
	(void)state;
	store(CFS_POOL_EC_4_2, CFS_MIB);
	fake.map_down[target_of(0)] = fake.map_down[target_of(2)] = true;
	assert_int_equal(fetch(0, CFS_MIB), 0);
	assert_int_equal(reader->g->stat.bytes_read_net, CFS_MIB);
	assert_int_equal(reader->g->stat.reads_degraded, 2);
}

static void test_bad_fragments(void **state)
{
	(void)state;
	store(CFS_POOL_EC_8_3, ODD_LEN);
	fake.target_down[target_of(0)] = true;
	fragment(8)->rotten[target_of(8)] = true;
	fragment(7)->on[target_of(7)] = false;
	assert_int_equal(fetch(5, ODD_LEN - 5), 0);
	fragment(7)->on[target_of(7)] = fragment(7)->rotten[target_of(7)] = true;
	fragment(3)->rotten[target_of(3)] = true;
	assert_int_equal(fetch(0, ODD_LEN), -EIO);
	assert_int_equal(fetch(40000, 100), 0); /* in an intact fragment */
}

static void test_late_map(void **state)
{
	(void)state;
	store(CFS_POOL_EC_2_1, ODD_LEN);
	fake.map_down[target_of(0)] = fake.map_down[target_of(1)] = true;
	assert_int_equal(fetch(0, ODD_LEN), 0);
}

static void test_deleted_object(void **state)
{
	(void)state;
	store(CFS_POOL_EC_4_2, ODD_LEN);
	for (uint32_t slot = 0; slot < 6; slot++)
		fragment(slot)->on[target_of(slot)] = false;
	assert_int_equal(fetch(0, 100), -ESTALE);
	memset(fake.n_asked, 0, sizeof(fake.n_asked));
	fake.map_down[target_of(0)] = true;
	assert_int_equal(fetch(0, 100), -ESTALE);
	assert_int_equal(fake.n_asked[target_of(0)], 0);
}

static void test_interrupted_read(void **state)
{
	(void)state;
	store(CFS_POOL_EC_4_2, ODD_LEN);
	fake.target_status = -EINTR;
	assert_int_equal(fetch(0, 100), -EINTR);
	assert_int_equal(fake.n_refused, 1);
}

static void test_previous_holders(void **state)
{
	(void)state;
	store(CFS_POOL_EC_4_2, ODD_LEN);
	fake.shift = 1;
	read_file(ODD_LEN);
	assert_int_equal(reader->g->stat.reads_degraded, 0);
}

static void move_slots(void)
{
	fake.shift = 1;
}

static void test_map_changes_during_write(void **state)
{
	(void)state;
	fake.on_obj_write = move_slots;
	store(CFS_POOL_EC_8_3, ODD_LEN);
	assert_int_equal(fake.n_obj_write, 2 * 11);
	assert_int_equal(stored_bytes(), 11 * cfs_fragment_len(CFS_POOL_EC_8_3, ODD_LEN));
	read_file(ODD_LEN);
}

static void test_failed_attempt_leaves_no_fragments(void **state)
{
	(void)state;
	fake.writes_abandoned = 1;
	store(CFS_POOL_EC_4_2, ODD_LEN);
	assert_int_equal(fake.n_obj_write, 2 * 6);
	assert_int_equal(stored_bytes(), 6 * cfs_fragment_len(CFS_POOL_EC_4_2, ODD_LEN));
	read_file(ODD_LEN);
}

static void test_long_degraded_write(void **state)
{
	(void)state;
	fake.map_down[5] = true;
	store(CFS_POOL_EC_8_3, LONG_LEN);
	for (unsigned i = 0; i < fake_file(INO)->n_ext; i++)
		assert_int_equal(pool_of(&fake_file(INO)->ext[i]), CFS_POOL_EC_8_3);
	read_file(LONG_LEN);
	assert_int_equal(fake.n_asked[5], 0);
}

/* Objects that share a buffer keep their parity apart, and small pieces count together. */
static void test_packed_pieces(void **state)
{
	const uint32_t end = 3 * CFS_MIB;

	(void)state;
	store(CFS_POOL_EC_2_1, end);
	for (uint32_t off = 0; off < CFS_MIB; off += 8192)
		put(off, 3001);
	put(CFS_MIB + 1, CFS_MIB + 1);
	assert_int_equal(cfs_data_flush(writer), 0);
	assert_int_equal(pool_of(first_extent()), CFS_POOL_EC_2_1);
	assert_int_equal(first_extent()->obj_len, 128 * 3001);
	fake.map_down[target_of(1)] = true;
	read_file(end);
}

static void test_write_through(void **state)
{
	(void)state;
	fake.may_through = fake_file(INO)->contended = true;
	set_layout(CFS_POOL_EC_4_2);
	assert_int_equal(cfs_data_write(writer, want, ODD_LEN, 0, CFS_DATA_DIRECT), ODD_LEN);
	assert_int_equal(fake.n_through, 1);
	assert_int_equal(pool_of(first_extent()), CFS_POOL_EC_4_2);
	fake.map_down[target_of(3)] = true;
	read_file(ODD_LEN);
}

static void test_refused_commit_deletes_fragments(void **state)
{
	(void)state;
	set_layout(CFS_POOL_EC_4_2);
	put(0, ODD_LEN);
	fake_file(INO)->gone = true;
	(void)cfs_data_flush(writer);
	assert_int_equal(fake.n_obj_write, 6);
	assert_int_equal(stored_bytes(), 0);
}

int main(void)
{
#define TEST(fn) cmocka_unit_test_setup_teardown(fn, start, stop)
	const struct CMUnitTest tests[] = {
		TEST(test_format),
		TEST(test_replicated_exceptions),
		TEST(test_short_objects_are_coded),
		TEST(test_failing_pool_falls_back),
		TEST(test_healthy_read_is_minimal),
		TEST(test_every_loss),
		TEST(test_degraded_read_reuses_fragments),
		TEST(test_bad_fragments),
		TEST(test_late_map),
		TEST(test_deleted_object),
		TEST(test_interrupted_read),
		TEST(test_previous_holders),
		TEST(test_map_changes_during_write),
		TEST(test_failed_attempt_leaves_no_fragments),
		TEST(test_long_degraded_write),
		TEST(test_packed_pieces),
		TEST(test_write_through),
		TEST(test_refused_commit_deletes_fragments),
	};

	fake_seed(1);
	for (size_t i = 0; i + sizeof(uint64_t) <= sizeof(want); i += sizeof(uint64_t))
		memcpy(want + i, &(uint64_t){ cfs_hash_u64(i) }, sizeof(uint64_t));
	return cmocka_run_group_tests(tests, NULL, NULL);
}
