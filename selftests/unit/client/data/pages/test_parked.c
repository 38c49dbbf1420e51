// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_parked.c - write-backs of a mapping that are answered while the lease is outstanding. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "client/data/pages/pages.h"
#include "selftests/unit/client/data/fake_server.h"

#include <fcntl.h>

#define BLOCK (4 * CFS_KIB)
#define WAITERS 8u
#define PARKED_OFF (64 * CFS_MIB)
#define PARKED_MAX 4u /* blocks */

static struct cfs_data *mapper;
static struct write {
	pthread_t thread;
	uint64_t off;
	unsigned char value;
	unsigned how;
	int64_t result;
} writes[WAITERS + 1];
static unsigned n_writes;

static void *write_main(void *arg)
{
	struct write *w = arg;
	unsigned char block[BLOCK];

	memset(block, w->value, BLOCK);
	w->result = cfs_data_write(mapper, block, w->how ? BLOCK : 1, w->off, w->how);
	return NULL;
}

static unsigned count_blocked(void)
{
	CFS_DATA_LOCKED(mapper);

	return mapper->pages.blocked.n;
}

static void start_waiting(uint64_t off, unsigned char value, unsigned how)
{
	struct write *w = &writes[n_writes++];

	*w = (struct write){ .off = off, .value = value, .how = how };
	assert_int_equal(pthread_create(&w->thread, NULL, write_main, w), 0);
	while (count_blocked() < n_writes)
		usleep(1000);
}

static void park(unsigned char value)
{
	struct write w = { .off = PARKED_OFF, .value = value, .how = CFS_DATA_MAPPED };

	write_main(&w);
	assert_int_equal(w.result, BLOCK);
}

static void set_silent(unsigned opcode)
{
	pthread_mutex_lock(&fake.lock);
	fake.silent = opcode;
	pthread_cond_broadcast(&fake.cond);
	pthread_mutex_unlock(&fake.lock);
}

/* Returns how many writes have failed. */
static unsigned finish(void)
{
	unsigned failed = 0;

	set_silent(0);
	while (n_writes) {
		pthread_join(writes[--n_writes].thread, NULL);
		failed += writes[n_writes].result < 0;
	}
	assert_int_equal(mapper->g->pages.parked_bytes, 0);
	return failed;
}

static unsigned char byte_at(uint64_t off)
{
	unsigned char byte;

	assert_int_equal(cfs_data_read(mapper, &byte, 1, off), 1);
	return byte;
}

static int setup(void **state)
{
	struct cfs_sizing sizing = cfs_sizing_here();

	(void)state;
	sizing.history_bytes = PARKED_MAX * BLOCK / 4;
	fake_reset();
	fake_start(0, &(const struct cfs_data_params){ .sizing = &sizing, .flush_ms = 60000 });
	fake_file(1)->size = CFS_GIB;
	mapper = fake_get(0, 1);
	assert_int_equal(cfs_data_open(mapper, O_RDWR), 0);
	assert_int_equal(byte_at(PARKED_OFF), 0);
	set_silent(CFS_OP_OPEN);
	for (unsigned i = 0; i < WAITERS; i++)
		start_waiting(i * CFS_MIB, 'w', CFS_DATA_MAPPED);
	return 0;
}

static int teardown(void **state)
{
	(void)state;
	cfs_data_release(mapper, O_RDWR);
	cfs_data_put(mapper);
	fake_stop(0, 0);
	return 0;
}

static void a_later_write_wins(void **state)
{
	(void)state;
	park('1');
	park('2');
	start_waiting(PARKED_OFF, '3', 0);
	assert_int_equal(finish(), 0);
	assert_int_equal(byte_at(PARKED_OFF), '3');
	assert_int_equal(byte_at(PARKED_OFF + 1), '2');
}

static void a_write_beyond_the_limit_waits(void **state)
{
	(void)state;
	for (unsigned i = 0; i < PARKED_MAX; i++)
		park('1');
	start_waiting(PARKED_OFF, '2', CFS_DATA_MAPPED);
	assert_int_equal(finish(), 0);
	assert_int_equal(byte_at(PARKED_OFF), '2');
}

static void a_read_waits_until_it_is_killed(void **state)
{
	unsigned char byte;
	int64_t result;

	(void)state;
	park('1');
	fake_serves = fake_killed = true;
	result = cfs_data_read(mapper, &byte, 1, PARKED_OFF);
	fake_serves = fake_killed = false;
	assert_int_equal(finish(), 0);
	assert_int_equal(result, -EINTR);
	assert_int_equal(byte_at(PARKED_OFF), '1');
}

static void only_one_write_of_a_further_file_waits(void **state)
{
	static const unsigned char block[BLOCK];
	struct cfs_data *further = cfs_data_lock(fake_get(0, 2));
	const int first = cfs_parked_enter(further, (struct cfs_range){ 0, BLOCK }, block);
	const int second = cfs_parked_enter(further, (struct cfs_range){ BLOCK, 2 * BLOCK }, block);

	(void)state;
	if (cfs_parked_leave(further))
		cfs_parked_next(further);
	cfs_data_unlock_put(&further);
	assert_int_equal(finish(), 0);
	assert_int_equal(first, 0);
	assert_int_equal(second, CFS_PARKED);
}

static void a_refused_lease_is_reported(void **state)
{
	(void)state;
	park('1');
	pthread_mutex_lock(&fake.lock);
	fake_file(1)->gone = true;
	pthread_mutex_unlock(&fake.lock);
	assert_int_equal(finish(), WAITERS);
	assert_true(cfs_data_fsync(mapper) < 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_later_write_wins, setup, teardown),
		cmocka_unit_test_setup_teardown(a_write_beyond_the_limit_waits, setup, teardown),
		cmocka_unit_test_setup_teardown(a_read_waits_until_it_is_killed, setup, teardown),
		cmocka_unit_test_setup_teardown(only_one_write_of_a_further_file_waits, setup,
						teardown),
		cmocka_unit_test_setup_teardown(a_refused_lease_is_reported, setup, teardown),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
