// SPDX-License-Identifier: MIT
/* lane: gate */
/* Compares the arithmetic of strides with their bytes, one by one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/stride.h"

#include <stdlib.h>

enum { SIZE = 200, ROUNDS = 20000 };

static uint64_t below(unsigned *seed, uint64_t limit)
{
	return (uint64_t)rand_r(seed) % limit;
}

static struct cfs_stride some_stride(unsigned *seed)
{
	const uint64_t off = below(seed, SIZE / 2), step = 1 + below(seed, 12);

	return (struct cfs_stride){ .off = off,
				    .end = off + 1 + below(seed, SIZE / 2),
				    .len = 1 + below(seed, step),
				    .step = step };
}

static bool has(const struct cfs_stride *s, uint64_t x)
{
	return x >= s->off && x < s->end && (x - s->off) % s->step < s->len;
}

static void ranges(void **state)
{
	unsigned seed = 1;

	(void)state;
	for (unsigned round = 0; round < ROUNDS; round++) {
		const struct cfs_stride s = some_stride(&seed);
		const uint64_t off = below(&seed, SIZE), end = off + 1 + below(&seed, 14);
		uint64_t next = off, covered = off;

		while (next < SIZE && !has(&s, next))
			next++;
		while (covered < end && has(&s, covered))
			covered++;
		assert_int_equal(cfs_stride_next(&s, off), next < SIZE ? next : UINT64_MAX);
		assert_int_equal(cfs_stride_covers(&s, off, end), covered == end);
	}
}

static void pairs(void **state)
{
	unsigned seed = 2;

	(void)state;
	for (unsigned round = 0; round < ROUNDS; round++) {
		struct cfs_stride a = some_stride(&seed), b = some_stride(&seed);
		const bool endless = round % 2;
		bool common = false;

		if (endless)
			a.end = b.end = 2ull * SIZE;
		for (uint64_t x = 0; x < 2ull * SIZE; x++)
			common |= has(&a, x) && has(&b, x);
		if (common || endless)
			assert_int_equal(cfs_strides_meet(&a, &b), common);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(ranges), cmocka_unit_test(pairs) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
