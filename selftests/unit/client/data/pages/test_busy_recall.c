// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_busy_recall.c - a recall ends although programs write and read during each of its rounds. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include <fcntl.h>

#define WRITES_MAX 20u /* then the programs give up */

static struct cfs_data *busy;
static unsigned char writes;
static bool running, dropped_after_read;

static bool is_exclusive(void)
{
	CFS_DATA_LOCKED(busy);

	return cfs_lease_mode(busy) == CFS_LEASE_EXCL;
}

/* The drop waits for a page that a write and then a read have locked. */
static void drop_behind_programs(void *arg, uint64_t ino, int64_t off, int64_t len)
{
	unsigned char byte;

	(void)arg, (void)ino, (void)len;
	if (off < 0 || __atomic_exchange_n(&running, true, __ATOMIC_SEQ_CST))
		return;
	dropped_after_read = !is_exclusive() || writes == WRITES_MAX;
	if (!dropped_after_read) {
		writes++;
		CFS_ASSERT(cfs_data_write(busy, &writes, 1, 0, 0) == 1);
		CFS_ASSERT(cfs_data_read(busy, &byte, 1, 0) == 1);
	}
	__atomic_store_n(&running, false, __ATOMIC_SEQ_CST);
}

static void the_other_writer_gets_its_turn(void **state)
{
	const struct cfs_data_params params = { .inval_pages = drop_behind_programs,
						.flush_ms = 60000 };
	struct cfs_data *other;
	unsigned char byte;

	(void)state;
	fake_reset();
	fake_start(0, &params);
	fake_start(1, &(const struct cfs_data_params){ .flush_ms = 60000 });
	busy = fake_get(0, 1);
	other = fake_get(1, 1);
	assert_int_equal(cfs_data_open(busy, O_RDWR), 0);
	assert_int_equal(cfs_data_write(busy, "bb", 2, 0, 0), 2);

	assert_int_equal(cfs_data_write(other, "o", 1, 1, 0), 1);
	assert_in_range(writes, 2, WRITES_MAX / 2);
	assert_true(dropped_after_read);
	assert_int_equal(cfs_data_read(other, &byte, 1, 0), 1);
	assert_int_equal(byte, writes);

	cfs_data_release(busy, O_RDWR);
	cfs_data_put(other);
	fake_stop(1, 0);
	__atomic_store_n(&running, true, __ATOMIC_SEQ_CST);
	cfs_data_put(busy);
	fake_stop(0, 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_other_writer_gets_its_turn) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
