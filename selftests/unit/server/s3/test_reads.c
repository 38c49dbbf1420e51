// SPDX-License-Identifier: MIT
/* lane: long */
/* What reads of evicted data fetch, what the cache holds for them, and what counts as a repeat. */
#include "server/s3/read/pattern.h"
#include "server/s3/read/window.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stdlib.h>

#include <cmocka.h>

#define AT(seconds) ((100 + (seconds)) * CFS_NSEC_PER_SEC)
#define FILE_BYTES 16384u
#define BLOB_FILES 4000u

static struct cfs_cache cache;

static struct cfs_access whole_file(uint64_t number, uint64_t now_ns)
{
	return (struct cfs_access){ .oid = { cfs_cpu_to_le64(7), cfs_cpu_to_le64(number) },
				    .len = FILE_BYTES,
				    .ino = number + 1,
				    .now_ns = now_ns };
}

static void a_second_epoch_repeats_and_the_first_does_not(void **unused)
{
	const char *is_long = getenv("T_LONG");
	const uint64_t files = is_long && *is_long == '1' ? 10000000 : 1000000;
	struct cfs_pattern *p = cfs_pattern_new(CFS_MIB);
	uint64_t repeats[2] = { 0 };
	struct cfs_access a;

	(void)unused;
	for (uint64_t i = 0; i < 2 * files; i++) {
		a = whole_file(i % files, AT(i * 4 * 3600 / files));
		repeats[i / files] += cfs_pattern_repeats(p, &a);
		cfs_pattern_note(p, &a, FILE_BYTES);
	}
	assert_int_equal(repeats[0], 0);
	assert_int_equal(repeats[1], files);
	a.ino++; /* a clone */
	assert_false(cfs_pattern_repeats(p, &a));
	a = whole_file(0, AT(24 * 3600ULL));
	assert_false(cfs_pattern_repeats(p, &a));
	cfs_pattern_free(p);
}

static void a_read_that_comes_again_is_no_stream(void **unused)
{
	const struct cfs_access a = { .len = 65536, .ino = 1, .file_off = CFS_GIB, .now_ns = AT(0) };
	struct cfs_pattern *p = cfs_pattern_new(64 * CFS_MIB);

	(void)unused;
	for (unsigned i = 0; i < 10; i++)
		assert_false(cfs_pattern_follow(p, &a).sequential);
	cfs_pattern_free(p);
}

static bool is_hot(struct cfs_pattern *p, uint32_t mib, uint64_t now_ns)
{
	struct cfs_access a = {
		.off = mib << 20, .len = CFS_MIB, .ino = 1, .file_off = mib << 20, .now_ns = now_ns
	};
	bool hot;

	a.repeats = cfs_pattern_repeats(p, &a);
	hot = cfs_pattern_follow(p, &a).hot;
	cfs_pattern_note(p, &a, CFS_OBJECT_MAX);
	return hot;
}

static void dropped_read_ahead_is_no_second_pass(void **unused)
{
	struct cfs_pattern *p = cfs_pattern_new(64 * CFS_MIB);

	(void)unused;
	for (uint32_t mib = 0; mib < 4; mib++)
		assert_false(is_hot(p, mib, AT(mib)));
	assert_false(is_hot(p, 2, AT(40)));
	for (uint32_t mib = 0; mib < 4; mib++)
		assert_true(is_hot(p, mib, AT(41)));
	cfs_pattern_free(p);
}

/* Reads a small file as chunks.c does. Returns how many bytes that fetches. */
static uint32_t read_small(uint64_t blob, uint32_t number, uint64_t now_ns)
{
	const struct cfs_chunk_read read = { .object = { .len = FILE_BYTES,
							 .blob = blob,
							 .offset = number * cfs_blob_stored_bytes(
										    FILE_BYTES) },
					     .len = FILE_BYTES };
	const struct cfs_blob_window own = cfs_window_of(&read.object, 0, FILE_BYTES);
	struct cfs_blob_window w = { 0 };
	struct cfs_chunk *c;

	cfs_cache_expire(&cache, now_ns);
	c = cfs_cache_at(&cache, &own.blob, cfs_cache_position(&cache, &own.blob, own.start) - 1);
	if (!c || c->end < own.end) {
		w = cfs_window_wanted(&cache, &read, 0, now_ns);
		assert_true(w.start <= own.start && own.end <= w.end);
		assert_true(cfs_cache_make_space(&cache, w.end - w.start, false));
		c = cfs_cache_add(&cache, &w.blob, w.start, w.end, w.pool);
	}
	c->small_bytes += FILE_BYTES;
	cfs_chunk_mark_read(c, own.start, own.end);
	cfs_cache_release(&cache, c, now_ns);
	assert_true(cache.bytes <= cache.max_bytes);
	return w.end - w.start;
}

static void neighbours_come_together_in_either_direction(void **unused)
{
	(void)unused;
	cfs_cache_init(&cache, 32 * CFS_MIB);
	for (unsigned backward = 0; backward < 2; backward++) {
		uint64_t gets = 0, bytes = 0;

		for (uint32_t i = 0; i < BLOB_FILES; i++) {
			const uint32_t number = (backward ? BLOB_FILES - 1 - i : i) ^ 3;
			const uint32_t fetched =
				read_small(1 + backward, number, AT(10 * backward));

			gets += fetched != 0;
			bytes += fetched;
		}
		assert_in_range(gets, 1, BLOB_FILES / 80);
		assert_in_range(bytes, 1, BLOB_FILES * FILE_BYTES / 10 * 11);
	}
	cfs_cache_destroy(&cache);
}

static void neighbours_come_together_in_a_shuffled_blob(void **unused)
{
	const uint32_t files = 1009;
	uint64_t gets = 0;

	(void)unused;
	cfs_cache_init(&cache, 96 * CFS_MIB);
	for (uint32_t i = 0; i < files; i++)
		gets += read_small(1, i * 389 % files, AT(0) + gets * 50 * CFS_NSEC_PER_MSEC) != 0;
	assert_in_range(gets, 1, files / 10);
	cfs_cache_destroy(&cache);
}

static void scattered_reads_fetch_little_else(void **unused)
{
	const uint64_t reads = 20000;
	uint64_t bytes = 0;

	(void)unused;
	cfs_cache_init(&cache, 96 * CFS_MIB);
	for (uint64_t i = 0; i < reads; i++)
		bytes += read_small(1 + cfs_hash_u64(2 * i) % 800,
				    (uint32_t)(cfs_hash_u64(2 * i + 1) % BLOB_FILES), AT(i / 400));
	assert_in_range(bytes, 1, reads * FILE_BYTES / 2 * 3);
	cfs_cache_destroy(&cache);
}

static void unread_chunks_stay_and_leave_space_for_exact_reads(void **unused)
{
	struct cfs_chunk_read read = { .object = { .len = CFS_OBJECT_MAX },
				       .len = CFS_CRC_BLOCK,
				       .order = CFS_READ_SEQUENTIAL };
	uint64_t whole = 0;

	(void)unused;
	cfs_cache_init(&cache, 32 * CFS_MIB);
	for (read.object.blob = 1; read.object.blob <= 1000; read.object.blob++) {
		const struct cfs_blob_window w = cfs_window_wanted(&cache, &read, 0, AT(0));
		struct cfs_chunk *c;

		assert_true(cfs_cache_make_space(&cache, w.end - w.start, false));
		c = cfs_cache_add(&cache, &w.blob, w.start, w.end, w.pool);
		cfs_chunk_mark_read(c, 0, cfs_blob_stored_bytes(CFS_CRC_BLOCK));
		cfs_cache_release(&cache, c, AT(0));
		whole += w.end == CFS_CHUNK_BYTES_MAX;
	}
	assert_int_equal(whole, 4);
	assert_int_equal(cache.pools[CFS_CHUNKS_STREAM].bytes, whole * CFS_CHUNK_BYTES_MAX);
	cfs_cache_expire(&cache, AT(15));
	assert_int_equal(cache.pools[CFS_CHUNKS_STREAM].bytes, 0);
	cfs_cache_expire(&cache, AT(239));
	assert_int_not_equal(cache.count, 0);
	while (!cfs_cache_expire(&cache, AT(240)))
		;
	assert_int_equal(cache.count, 0);
	cfs_cache_destroy(&cache);
}

static void a_large_expiry_takes_several_steps(void **unused)
{
	(void)unused;
	cfs_cache_init(&cache, 64 * CFS_MIB);
	for (uint64_t id = 1; id <= 32; id++) {
		const struct cfs_blob_name blob = { .id = id };

		cfs_cache_release(&cache, cfs_cache_add(&cache, &blob, 0, CFS_MIB, CFS_CHUNKS_IDLE),
				  AT(0));
	}
	assert_false(cfs_cache_expire(&cache, AT(240)));
	assert_int_equal(cache.count, 16);
	assert_true(cfs_cache_expire(&cache, AT(240)));
	assert_int_equal(cache.count, 0);
	cfs_cache_destroy(&cache);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_second_epoch_repeats_and_the_first_does_not),
		cmocka_unit_test(a_read_that_comes_again_is_no_stream),
		cmocka_unit_test(dropped_read_ahead_is_no_second_pass),
		cmocka_unit_test(neighbours_come_together_in_either_direction),
		cmocka_unit_test(neighbours_come_together_in_a_shuffled_blob),
		cmocka_unit_test(scattered_reads_fetch_little_else),
		cmocka_unit_test(unread_chunks_stay_and_leave_space_for_exact_reads),
		cmocka_unit_test(a_large_expiry_takes_several_steps),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
