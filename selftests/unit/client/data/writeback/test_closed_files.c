// SPDX-License-Identifier: MIT
/* lane: gate */
/* test_closed_files.c - which files are stored before a removal, and which errors stop it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include "client/data/data_sync.h"

enum { INO = 1, JOB = 7, OTHER_JOB = JOB + 251, THIRD_JOB = 9 };

static struct cfs_data *file;

static int setup(void **state)
{
	(void)state;
	fake_reset();
	fake_start(0, &(const struct cfs_data_params){ .flush_ms = 60000 });
	file = fake_get(0, INO);
	assert_int_equal(cfs_data_write(file, "dirty", 5, 0, 0), 5);
	cfs_data_note_closed(file, JOB);
	return 0;
}

static void answer_commits_with(int status)
{
	CFS_LOCKED(&fake.lock);
	fake.commit_status = status;
}

static int teardown(void **state)
{
	(void)state;
	answer_commits_with(0);
	assert_int_equal(cfs_data_flush(file), 0);
	assert_false(cfs_data_any_closed(fake.clients));
	cfs_data_put(file);
	fake_stop(0, 0);
	return 0;
}

static int store(uint32_t login, uint64_t except)
{
	return cfs_data_store_closed(fake.clients, (struct cfs_closed_set){ login, except }, NULL);
}

static void only_the_other_files_of_the_job_are_stored(void **state)
{
	(void)state;
	assert_int_equal(store(OTHER_JOB, 0), 0);
	assert_int_equal(store(JOB, INO), 0);
	assert_true(cfs_data_unsaved(file));
	assert_int_equal(store(JOB, 0), 0);
	assert_memory_equal(fake_file(INO)->bytes, "dirty", 5);
}

static void a_later_close_by_another_job_changes_nothing(void **state)
{
	(void)state;
	cfs_data_note_closed(file, THIRD_JOB);
	assert_int_equal(store(JOB, 0), 0);
	assert_false(cfs_data_unsaved(file));
}

static void writes_after_the_close_are_not_awaited_again(void **state)
{
	(void)state;
	assert_int_equal(store(JOB, 0), 0);
	assert_int_equal(cfs_data_write(file, "more", 4, 5, 0), 4);
	assert_int_equal(store(JOB, 0), 0);
	assert_true(cfs_data_unsaved(file));
}

static void a_refusal_stops_no_removal(void **state)
{
	static const int errors[] = { ENOSPC, EDQUOT, EROFS };

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(errors); i++) {
		cfs_data_note_closed(file, JOB);
		answer_commits_with(errors[i]);
		assert_int_equal(store(JOB, 0), 0);
		assert_true(cfs_data_unsaved(file));
		assert_false(cfs_data_any_closed(fake.clients));
	}
}

static void another_error_stops_each_removal(void **state)
{
	(void)state;
	answer_commits_with(EIO);
	assert_int_equal(store(JOB, 0), -EIO);
	assert_int_equal(store(JOB, 0), -EIO);
}

#define STORY(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STORY(only_the_other_files_of_the_job_are_stored),
		STORY(a_later_close_by_another_job_changes_nothing),
		STORY(writes_after_the_close_are_not_awaited_again),
		STORY(a_refusal_stops_no_removal),
		STORY(another_error_stops_each_removal),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
