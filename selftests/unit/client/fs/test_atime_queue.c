// SPDX-License-Identifier: MIT
/*
 * The queue of accesses is bounded in an outage, and takes few requests to empty.
 * lane: gate
 */
#define cfs_call_again fake_call
#define cfs_jobs_submit fake_submit
#include "client/fs/atime/queue.c" // NOLINT(bugprone-suspicious-include): its callees are replaced

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct cfs_fs fs;
static struct cfs_client client;
static bool leader_is_down;
static uint64_t n_requests, n_reported;

int fake_call(struct cfs_client *c, struct cfs_call *call)
{
	(void)c;
	if (leader_is_down)
		return -ETIMEDOUT;
	n_requests++;
	n_reported += call->body->iov_len / sizeof(struct cfs_atime_item);
	call->rep_len = 1; /* final, and without an item to cache */
	return 0;
}

int fake_submit(struct cfs_jobs *j, void (*fn)(struct cfs_client *c, void *arg), void *arg)
{
	(void)j;
	fn(&client, arg);
	return 0;
}

static int set_up(void **state)
{
	(void)state;
	n_requests = n_reported = 0;
	leader_is_down = fs.ends_abruptly = false;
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
	read_old_file(QUEUED_MAX + 1);
	assert_int_equal(cfs_atime_count(&client).queued, 1);
}

static void test_the_library_holds_back_at_most_a_quarter(void **state)
{
	(void)state;
	fs.ends_abruptly = true;
	for (uint64_t n = 1; n <= 10000; n++) {
		read_old_file(n);
		assert_true(n - n_reported <= n / 4);
	}
	assert_in_range(n_requests, 1, 35);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(test_an_overflow_drops_and_counts_only_the_excess,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(test_the_library_holds_back_at_most_a_quarter,
						set_up, tear_down),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
