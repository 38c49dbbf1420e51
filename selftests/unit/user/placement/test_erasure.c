// SPDX-License-Identifier: MIT
/* lane: gate */
/* The erasure codes survive every loss pattern, at any length, and their format does not change. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "placement/erasure.h"

#define LEN_MAX 4099u

static uint8_t fragments[CFS_EC_WIDTH_MAX][LEN_MAX];

static void encode(enum cfs_pool_id pool, uint32_t len)
{
	const struct cfs_code code = cfs_pool_code(pool);
	uint8_t *all[CFS_EC_WIDTH_MAX];

	for (uint32_t i = 0; i < CFS_EC_WIDTH_MAX; i++)
		all[i] = fragments[i];
	cfs_ec_encode(pool, len, (const uint8_t *const *)all, all + code.data);
}

/* Rebuilds [offset, offset + len) of each fragment that is not in the mask of survivors. */
static void check_rebuild(enum cfs_pool_id pool, uint32_t survivors, uint32_t offset, uint32_t len)
{
	const struct cfs_code code = cfs_pool_code(pool);
	const uint8_t *have[CFS_EC_WIDTH_MAX];
	uint32_t index[CFS_EC_WIDTH_MAX], n = 0;
	uint8_t out[LEN_MAX + 1];

	for (uint32_t i = code.data + code.parity; i-- > 0;) {
		if (survivors & 1u << i) {
			index[n] = i;
			have[n++] = fragments[i] + offset;
		}
	}
	for (uint32_t want = 0; want < code.data + code.parity; want++) {
		if (survivors & 1u << want)
			continue;
		memset(out, 0x5a, sizeof(out));
		cfs_ec_rebuild(pool, len, index, have, want, out);
		assert_memory_equal(out, fragments[want] + offset, len);
		assert_int_equal(out[len], 0x5a);
	}
}

static void every_loss_pattern(void **state)
{
	static const uint32_t lengths[] = { 0, 1, 15, 33, 63, 64, 65, 4096, LEN_MAX };
	uint32_t seed = 1;

	(void)state;
	for (enum cfs_pool_id pool = CFS_POOL_EC_2_1; pool < CFS_POOLS; pool++) {
		const struct cfs_code code = cfs_pool_code(pool);

		for (uint32_t i = 0; i < code.data * LEN_MAX; i++) {
			seed = seed * 1664525u + 1013904223u;
			fragments[i / LEN_MAX][i % LEN_MAX] = (uint8_t)(seed >> 24);
		}
		encode(pool, LEN_MAX);
		for (uint32_t mask = 0; mask < 1u << (code.data + code.parity); mask++) {
			if (__builtin_popcount(mask) != (int)code.data)
				continue;
			for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++)
				check_rebuild(pool, mask, LEN_MAX - lengths[i], lengths[i]);
		}
	}
}

/* Computed from the formula in erasure.h, without ISA-L. The pattern repeats every 4 bytes. */
static void golden_vector(void **state)
{
	static const uint8_t parity[CFS_POOLS][3][4] = {
		[CFS_POOL_EC_2_1] = { { 0x67, 0x4a, 0xbb, 0x2b } },
		[CFS_POOL_EC_4_2] = { { 0x69, 0x71, 0xd6, 0x75 }, { 0x08, 0x47, 0x5e, 0xdd } },
		[CFS_POOL_EC_8_3] = { { 0x21, 0x7b, 0xef, 0x9b },
				      { 0xe0, 0x6f, 0xeb, 0x98 },
				      { 0xcc, 0x38, 0xce, 0x72 } },
	};

	(void)state;
	for (enum cfs_pool_id pool = CFS_POOL_EC_2_1; pool < CFS_POOLS; pool++) {
		const struct cfs_code code = cfs_pool_code(pool);

		for (uint32_t j = 0; j < code.data; j++)
			for (uint32_t b = 0; b < LEN_MAX; b++)
				fragments[j][b] = (uint8_t)(37 * j + 101 * (b % 4) + 1);
		encode(pool, LEN_MAX);
		for (uint32_t r = 0; r < code.parity; r++)
			for (uint32_t b = 0; b < LEN_MAX; b++)
				assert_int_equal(fragments[code.data + r][b],
						 parity[pool][r][b % 4]);
	}
}

static void names_and_lengths(void **state)
{
	enum cfs_pool_id parsed = CFS_POOLS;

	(void)state;
	assert_false(cfs_pool_parse("", &parsed));
	assert_false(cfs_pool_parse("4+3", &parsed));
	for (enum cfs_pool_id pool = CFS_POOL_REPLICATED; pool < CFS_POOLS; pool++) {
		assert_true(cfs_pool_parse(cfs_pool_name(pool), &parsed));
		assert_int_equal(parsed, pool);
	}
	assert_string_equal(cfs_pool_name(CFS_POOL_EC_4_2), "4+2");
	assert_int_equal(cfs_fragment_len(CFS_POOL_EC_4_2, 0), 0);
	assert_int_equal(cfs_fragment_len(CFS_POOL_EC_4_2, 1), 4096);
	assert_int_equal(cfs_fragment_len(CFS_POOL_EC_4_2, 16384), 4096);
	assert_int_equal(cfs_fragment_len(CFS_POOL_EC_4_2, 16385), 8192);
	assert_int_equal(cfs_fragment_len(CFS_POOL_EC_8_3, 4u << 20), 512u << 10);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_loss_pattern),
		cmocka_unit_test(golden_vector),
		cmocka_unit_test(names_and_lengths),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
