// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_shared_sync.c - concurrent fsyncs share commits, and each one's data is stored. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

enum { THREADS = 16, ROUNDS = 40 };

static struct cfs_data *file;
static unsigned next_thread, unstored, failures; /* atomic */

/* The file is inline. With @refusing, one call in four makes the following commits fail. */
static bool is_stored(unsigned off, unsigned char byte, bool refusing)
{
	CFS_LOCKED(&fake.lock);
	fake.commit_status = refusing && !(fake_rand() % 4) ? ENOSPC : 0;
	return fake_file(1)->bytes[off] == byte;
}

static void *write_and_sync(void *refusing)
{
	const unsigned off = __atomic_fetch_add(&next_thread, 1, __ATOMIC_RELAXED);

	for (unsigned round = 1; round <= ROUNDS; round++) {
		const unsigned char byte = (unsigned char)round;
		const bool synced =
			cfs_data_write(file, &byte, 1, off, 0) == 1 && !cfs_data_fsync(file);

		if (!is_stored(off, byte, *(const bool *)refusing))
			__atomic_add_fetch(synced ? &unstored : &failures, 1, __ATOMIC_RELAXED);
	}
	return NULL;
}

static void run_threads(bool refusing)
{
	pthread_t threads[THREADS];

	fake_reset();
	fake.delay_us = 4000;
	fake_start(0, &(const struct cfs_data_params){ .flush_ms = 60000 });
	file = fake_get(0, 1);
	next_thread = unstored = failures = 0;
	for (unsigned i = 0; i < THREADS; i++)
		assert_int_equal(pthread_create(&threads[i], NULL, write_and_sync, &refusing), 0);
	for (unsigned i = 0; i < THREADS; i++)
		pthread_join(threads[i], NULL);
	fake.commit_status = 0;
	assert_int_equal(cfs_data_flush(file), 0);
	cfs_data_put(file);
	fake_stop(0, 0);
	assert_int_equal(unstored, 0);
}

static void waiting_syncs_share_a_commit(void **state)
{
	(void)state;
	run_threads(false);
	assert_int_equal(failures, 0);
	assert_in_range(fake_count(&fake.n_commit), ROUNDS, THREADS * ROUNDS / 3);
}

static void a_refused_commit_satisfies_no_sync(void **state)
{
	(void)state;
	run_threads(true);
	assert_int_not_equal(failures, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(waiting_syncs_share_a_commit),
		cmocka_unit_test(a_refused_commit_satisfies_no_sync),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
