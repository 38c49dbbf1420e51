// SPDX-License-Identifier: MIT
/* lane: gate */
/* Eviction's history keeps the reads of as many objects as a node has. */
#include "base/base.h"
#include "server/target/heat.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define OBJECTS 2700000u
#define AT(seconds) ((100 + (seconds)) * CFS_NSEC_PER_SEC)

static struct cfs_oid object(uint64_t number)
{
	return (struct cfs_oid){ cfs_cpu_to_le64(7), cfs_cpu_to_le64(number) };
}

static void it_grows_with_the_objects(void **unused)
{
	const struct cfs_oid early = object(0), unread = object(OBJECTS + 1);
	struct cfs_heat *heat = cfs_heat_new();
	unsigned known = 0;

	(void)unused;
	cfs_heat_note(heat, &early, AT(0));
	cfs_heat_reserve(heat, OBJECTS);
	for (uint64_t i = 1; i <= OBJECTS; i++) {
		const struct cfs_oid oid = object(i);

		cfs_heat_note(heat, &oid, AT(1));
	}
	for (uint64_t i = 1; i <= OBJECTS; i++) {
		const struct cfs_oid oid = object(i);

		known += cfs_heat_age_ms(heat, &oid, AT(3)) == 2000;
	}
	assert_in_range(known, OBJECTS / 10 * 9, OBJECTS);
	assert_int_equal(cfs_heat_age_ms(heat, &early, AT(3)), 3000);
	assert_int_equal(cfs_heat_age_ms(heat, &unread, AT(3)), CFS_HEAT_NEVER);
	cfs_heat_note(heat, &early, AT(2));
	assert_int_equal(cfs_heat_age_ms(heat, &early, AT(3)), 1000);
	cfs_heat_free(heat);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(it_grows_with_the_objects) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
