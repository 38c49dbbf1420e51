// SPDX-License-Identifier: MIT
/* lane: gate */
/* The write window follows the bandwidth-delay product of a modelled link. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/base.h"
#include "client/data/writeback/write_window.h"

#define MS CFS_NSEC_PER_MSEC

/* The link carries one object in @object_ns. The others of a full window wait in its queue. */
static unsigned settle(struct cfs_write_window *w, uint64_t round_trip_ns, uint64_t object_ns)
{
	cfs_write_window_round_trip(w, round_trip_ns);
	for (unsigned i = 0; i < 200; i++)
		cfs_write_window_adapt(w, cfs_max(round_trip_ns + object_ns,
						  cfs_write_window(w) * object_ns));
	return cfs_write_window(w);
}

static void follows_the_link(void **state)
{
	struct cfs_write_window w;

	(void)state;
	cfs_write_window_init(&w, CFS_GIB);
	assert_int_equal(settle(&w, 100 * MS, 10 * MS), 30);
	assert_int_equal(settle(&w, 100 * MS, MS), CFS_WRITE_WINDOW_MAX);
	cfs_write_window_round_trip(&w, 500 * MS); /* a COMMIT has waited in a queue */
	assert_int_equal(settle(&w, 100 * MS, 20 * MS), 20);
	assert_int_equal(settle(&w, MS / 10, 4 * MS), CFS_WRITE_WINDOW_MIN);
}

static void keeps_to_its_memory(void **state)
{
	struct cfs_write_window w;

	(void)state;
	cfs_write_window_init(&w, 48 * CFS_MIB);
	assert_int_equal(settle(&w, 100 * MS, MS), 12);
	cfs_write_window_init(&w, 0);
	assert_int_equal(settle(&w, 100 * MS, MS), CFS_WRITE_WINDOW_MIN);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(follows_the_link),
					    cmocka_unit_test(keeps_to_its_memory) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
