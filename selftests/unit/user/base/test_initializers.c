// SPDX-License-Identifier: MIT
/* lane: gate */
/*
 * An initializer clears a whole union, and not only the member that it names. Such unions go to the
 * kernel and to the network. C does not promise this, and gcc 15 and later need an option for it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

enum { MESSAGE_SIZE = 64, STACK_SIZE = 4096 };

union message {
	uint8_t type;
	uint8_t bytes[MESSAGE_SIZE];
};

static const uint8_t zeros[MESSAGE_SIZE];

/* AddressSanitizer would give each of these two functions a stack of its own. */
[[gnu::noinline, gnu::no_sanitize_address]] static void soil_stack(void)
{
	volatile uint8_t stack[STACK_SIZE];

	for (size_t i = 0; i < sizeof(stack); i++)
		stack[i] = UINT8_MAX;
}

[[gnu::noinline, gnu::no_sanitize_address]] static void check_union(void)
{
	union message message = { .type = 0 };

	assert_memory_equal(message.bytes, zeros, sizeof(zeros));
}

static void whole_union(void **state)
{
	(void)state;
	soil_stack();
	check_union();
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(whole_union) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
