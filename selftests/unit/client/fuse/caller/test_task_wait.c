// SPDX-License-Identifier: MIT
/* lane: gate */
/* A wait for a thread has no limit while that is runnable. Other limits show in the counters. */
#include "client/core/client.h"
#include "client/fuse/caller/task_wait.h"

#include <setjmp.h>
#include <stdarg.h>
#include <unistd.h>

#include <cmocka.h>

static void only_an_expired_wait_is_counted(void **unused)
{
	static struct cfs_client client;
	const struct cfs_task_watch runnable = { .tid = (uint32_t)gettid() };
	struct cfs_task_wait wait = cfs_task_wait_begin(&client, NULL);

	(void)unused;
	wait.deadline_ns = UINT64_MAX;
	assert_true(cfs_task_wait_pause(&wait, NULL, 0));
	assert_int_equal(client.n.thread_waits_expired, 0);
	wait.deadline_ns = 0;
	assert_true(cfs_task_wait_pause(&wait, &runnable, 1));
	assert_int_not_equal(wait.deadline_ns, 0);
	wait.deadline_ns = 0;
	assert_false(cfs_task_wait_pause(&wait, NULL, 0));
	assert_int_equal(client.n.thread_waits_expired, 1);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(only_an_expired_wait_is_counted) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
