// SPDX-License-Identifier: MIT
/* lane: gate */
/* Short and long inputs take different code, and both agree with the definition. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/crc32c.h"

#define POLYNOMIAL 0x82f63b78u

static uint32_t bit_by_bit(const uint8_t *bytes, size_t len)
{
	uint32_t crc = UINT32_MAX;

	for (size_t i = 0; i < len; i++) {
		crc ^= bytes[i];
		for (unsigned bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (crc & 1 ? POLYNOMIAL : 0);
	}
	return ~crc;
}

static void each_length_agrees_in_one_piece_and_in_two(void **state)
{
	uint8_t bytes[608];

	(void)state;
	assert_int_equal(cfs_crc32c(0, "123456789", 9), 0xe3069283);
	for (size_t i = 0; i < sizeof(bytes); i++)
		bytes[i] = (uint8_t)(i * i + i / 7);
	for (size_t len = 0; len < sizeof(bytes) - 8; len++) {
		const uint8_t *start = bytes + len / 3 % 8;
		const uint32_t head = cfs_crc32c(0, start, len / 3);

		assert_int_equal(cfs_crc32c(0, start, len), bit_by_bit(start, len));
		assert_int_equal(cfs_crc32c(head, start + len / 3, len - len / 3),
				 bit_by_bit(start, len));
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_length_agrees_in_one_piece_and_in_two),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
