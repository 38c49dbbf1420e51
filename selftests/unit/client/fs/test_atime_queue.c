// SPDX-License-Identifier: MIT
/*
 * The queue of accesses is bounded in an outage, and takes few requests to empty.
 * lane: gate
 */
#define cfs_call_again fake_call
#define cfs_jobs_submit fake_submit
#define nanosleep fake_sleep
#include "client/fs/atime/queue.c" // NOLINT(bugprone-suspicious-include): its callees are replaced

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

#define READS_IN_A_PAUSE 100u

static struct cfs_fs fs;
static struct cfs_client client;
static bool leader_is_down;
static uint64_t n_requests, n_reported;

int fake_call(struct cfs_client *c, struct cfs_call *call)
{
	(void)c;
	n_requests++;
	n_reported += call->body->iov_len / sizeof(struct cfs_atime_item);
	call->rep_len = 1; /* final, and without an item to cache */
	return 0;
}

int fake_submit(struct cfs_jobs *j, void (*fn)(struct cfs_client *c, void *arg), void *arg)
{
	(void)j;
	if (leader_is_down) /* An earlier job is still waiting for it. */
		return -EAGAIN;
	fn(&client, arg);
	return 0;
}

static int set_up(void **state)
{
	(void)state;
	n_requests = n_reported = 0;
	leader_is_down = false;
	client.fs = &fs;
	client.mds[0].c = &client;
	return cfs_atime_queues_create(&fs.atimes);
}

static int tear_down(void **state)
{
	(void)state;
	cfs_atime_queues_destroy(fs.atimes);
	return 0;
}

static void read_old_file(uint64_t ino)
{
	cfs_atime_enqueue(&client, &(struct cfs_atime_item){ .ino = cfs_cpu_to_le64(ino) });
}

int fake_sleep(const struct timespec *length, struct timespec *rest)
{
	(void)length, (void)rest;
	for (uint64_t n = 1; n <= READS_IN_A_PAUSE; n++)
		read_old_file(QUEUED_MAX + n);
	return 0;
}

static void test_an_overflow_drops_and_counts_only_the_excess(void **state)
{
	(void)state;
	leader_is_down = true;
	for (uint64_t ino = 1; ino <= QUEUED_MAX + 5; ino++)
		read_old_file(ino);
	read_old_file(1);
	assert_int_equal(cfs_atime_count(&client).dropped, 5);

	leader_is_down = false;
	cfs_atime_send_due(&client.mds[0]);
	assert_int_equal(n_reported, QUEUED_MAX);
	assert_int_equal(n_requests, QUEUED_MAX / CFS_ATIME_ITEMS_MAX);
	assert_int_equal(cfs_atime_count(&client).queued, 0);
}

static void test_the_first_accesses_go_at_once_and_later_ones_in_batches(void **state)
{
	(void)state;
	for (uint64_t n = 1; n <= PROMPT_BATCHES; n++) {
		read_old_file(n);
		assert_int_equal(n_reported, n);
	}
	read_old_file(PROMPT_BATCHES + 1);
	assert_int_equal(n_requests, PROMPT_BATCHES + 1);
	assert_int_equal(n_reported, PROMPT_BATCHES + 1 + READS_IN_A_PAUSE);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_an_overflow_drops_and_counts_only_the_excess,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			test_the_first_accesses_go_at_once_and_later_ones_in_batches, set_up,
			tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
