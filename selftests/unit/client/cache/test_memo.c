// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves that a reply is found only with its whole key and its stamp, and that the cache is bounded. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "client/cache/memo.h"

static struct cfs_memo *memo;
static uint8_t bytes[CFS_MEMO_BYTES_MIN / 8];

static int setup(void **state)
{
	(void)state;
	return cfs_memo_create(0, &memo);
}

static int teardown(void **state)
{
	(void)state;
	cfs_memo_destroy(memo);
	return 0;
}

static void put(const struct cfs_memo_key *key, uint32_t len)
{
	cfs_memo_put(memo, key, &(struct cfs_memo_value){ .data = bytes, .len = len });
}

static void keys_and_stamps(void **state)
{
	const struct cfs_memo_key key = { 5, 1, 2, { 3, 4 }, "name", 4 };
	const struct cfs_memo_key others[] = {
		{ 6, 1, 2, { 3, 4 }, "name", 4 }, { 5, 2, 2, { 3, 4 }, "name", 4 },
		{ 5, 1, 3, { 3, 4 }, "name", 4 }, { 5, 1, 2, { 4, 4 }, "name", 4 },
		{ 5, 1, 2, { 3, 3 }, "name", 4 }, { 5, 1, 2, { 3, 4 }, "nama", 4 },
		{ 5, 1, 2, { 3, 4 }, "name", 3 }, { 5, 0, 2, { 3, 4 }, "name", 4 },
	};
	char text[] = "value", got[16];
	struct cfs_memo_value value = { .data = got, .len = sizeof(text) - 1 };

	(void)state;
	cfs_memo_put(memo, &key, &(struct cfs_memo_value){ text, sizeof(text), 61 });
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		assert_false(cfs_memo_has(memo, &others[i]));
	assert_false(cfs_memo_get(memo, &key, &value));
	value.len = sizeof(got);
	assert_true(cfs_memo_get(memo, &key, &value));
	assert_string_equal(got, text);
	assert_int_equal(value.len, sizeof(text));
	assert_int_equal(value.status, 61);

	put(&others[7], 0);
	assert_false(cfs_memo_has(memo, &others[7]));
	put(&others[1], 0);
	assert_true(cfs_memo_has(memo, &others[1]));
	assert_false(cfs_memo_has(memo, &key));
}

static void bounded(void **state)
{
	enum { LEN = 4096, COUNT = 4 * CFS_MEMO_BYTES_MIN / LEN };
	const struct cfs_memo_key hot = { .ino = COUNT, .stamp = 1 };
	struct cfs_memo_key key = { .stamp = 1 };
	size_t cached = 0;

	(void)state;
	put(&key, sizeof(bytes));
	assert_false(cfs_memo_has(memo, &key));
	put(&hot, 0);
	for (key.ino = 0; key.ino < COUNT; key.ino++) {
		put(&key, LEN);
		assert_true(cfs_memo_get(memo, &hot, &(struct cfs_memo_value){ .data = bytes }));
	}
	for (key.ino = 0; key.ino < COUNT; key.ino++)
		cached += cfs_memo_has(memo, &key) ? LEN : 0;
	assert_in_range(cached, CFS_MEMO_BYTES_MIN * 3 / 4, CFS_MEMO_BYTES_MIN);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(keys_and_stamps, setup, teardown),
		cmocka_unit_test_setup_teardown(bounded, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
