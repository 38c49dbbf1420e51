// SPDX-License-Identifier: MIT
/*
 * An open after the session's deadline drops the pages that the closed file has kept, and does not
 * raise its lease.
 * lane: gate
 */
#include "selftests/unit/client/data/fake_server.h"

#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static unsigned drops;

static void count_drop(void *client, uint64_t ino, int64_t off, int64_t len)
{
	(void)client, (void)ino, (void)len;
	__atomic_add_fetch(&drops, off >= 0, __ATOMIC_SEQ_CST);
}

static unsigned drops_of_open(struct cfs_data *d)
{
	const unsigned before = __atomic_load_n(&drops, __ATOMIC_SEQ_CST);

	assert_int_equal(cfs_data_open(d, O_RDONLY), 0);
	cfs_data_release(d, O_RDONLY);
	return __atomic_load_n(&drops, __ATOMIC_SEQ_CST) - before;
}

static void pages_do_not_outlive_the_deadline(void **state)
{
	struct cfs_data *d;

	(void)state;
	fake_reset();
	fake_start(0, &(const struct cfs_data_params){ .inval_pages = count_drop });
	d = fake_get(0, 1);
	drops_of_open(d);
	assert_int_equal(drops_of_open(d), 0);
	fake.clients[0].lapsed = true;
	assert_int_equal(drops_of_open(d), 1);
	fake.clients[0].lapsed = false;
	assert_int_equal(drops_of_open(d), 0);
	cfs_data_put(d);
	fake_stop(0, 0);
}

static void a_lapsed_lease_is_not_raised(void **state)
{
	struct cfs_data *d;

	(void)state;
	fake_reset();
	fake_start(0, &(const struct cfs_data_params){ .inval_pages = count_drop });
	d = fake_get(0, 1);
	drops_of_open(d);
	for (unsigned is_live = 0; is_live < 2; is_live++) {
		fake.clients[0].lapsed = !is_live;
		assert_int_equal(cfs_data_open(d, O_WRONLY | O_TRUNC), 0);
		assert_int_equal(cfs_data_excl(&fake.clients[0], 1), is_live);
		cfs_data_release(d, O_WRONLY | O_TRUNC);
	}
	cfs_data_put(d);
	fake_stop(0, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(pages_do_not_outlive_the_deadline),
					    cmocka_unit_test(a_lapsed_lease_is_not_raised) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
