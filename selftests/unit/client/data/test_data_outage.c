// SPDX-License-Identifier: MIT
/* lane: gate */
/* What happens to dirty data and to the kernel's pages when requests wait long, or are refused. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "selftests/unit/client/data/fake_server.h"

#include "client/data/data_coherence.h"
#include "client/data/dirty/dirty_i.h"
#include "client/data/recall/recall.h"
#include "client/data/data_sync.h"

#define INO 1u

static struct cfs_data *file;

static int setup(void **state)
{
	(void)state;
	fake_reset();
	fake_start(0, &(struct cfs_data_params){ .cache_bytes = 64 * CFS_MIB,
						 .dirty_bytes = 16 * CFS_MIB,
						 .flush_ms = 60000 });
	file = fake_get(0, INO);
	return cfs_data_write(file, "dirty", 5, 0, 0) != 5;
}

static int teardown(void **state)
{
	(void)state;
	cfs_data_put(file);
	fake_stop(0, 0);
	fake_reset();
	return 0;
}

static void answer_commits_with(int status)
{
	pthread_mutex_lock(&fake.lock);
	fake.commit_status = status;
	pthread_mutex_unlock(&fake.lock);
}

/* The quota comes first, because the first reader waits a minute for any other error. */
static void a_reader_costs_no_refused_data(void **state)
{
	static const int errors[] = { EDQUOT, ENOSPC };

	(void)state;
	for (size_t i = 0; i < CFS_ARRAY_SIZE(errors); i++) {
		answer_commits_with(errors[i]);
		assert_int_equal(cfs_data_fsync(file), -errors[i]);
		cfs_data_break(fake.clients, INO, CFS_LEASE_SHARED);
	}
	answer_commits_with(0);
	assert_int_equal(cfs_data_fsync(file), 0);
	assert_memory_equal(fake_file(INO)->bytes, "dirty", 5);
}

static void an_unanswered_removal_is_no_loss(void **state)
{
	uint32_t seen = 0;

	(void)state;
	cfs_data_expect_removal(file, true);
	fake_file(INO)->gone = true;
	cfs_data_revoked(fake.clients, &(uint64_t){ INO }, 1);
	assert_int_equal(cfs_data_sync_all(fake.clients, &seen), 0);
}

static void *read_page(void *arg)
{
	char byte;

	CFS_ASSERT(cfs_data_read(file, &byte, 1, 0) == 1);
	return arg;
}

static void a_delayed_write_drops_the_page_that_was_read_meanwhile(void **state)
{
	pthread_t reader;

	(void)state;
	assert_int_equal(cfs_data_open(file, O_RDWR), 0);
	file->pages.dropped = true; /* however long ago */
	assert_int_equal(pthread_create(&reader, NULL, read_page, NULL), 0);
	pthread_join(reader, NULL);
	cfs_data_page_write_arrives(file, 5);
	assert_int_equal(cfs_data_write(file, "newer", 5, 0, 0), 5);
	cfs_data_page_write_leaves(file);
	assert_int_equal(file->pages.write_drops_begun, 1);
	assert_false(file->pages.dropped);
	cfs_data_release(file, O_RDWR);
}

static void *grant_leases_late(void *arg)
{
	usleep(3500000); /* beyond the time after which a direct read does without one */
	pthread_mutex_lock(&fake.lock);
	fake.refuse_pct = 0;
	pthread_mutex_unlock(&fake.lock);
	return arg;
}

static void the_kernel_gets_no_page_without_a_lease(void **state)
{
	pthread_t leader;
	char page[5];

	(void)state;
	fake_recall(0, INO, CFS_LEASE_NONE);
	fake.refuse_pct = 100;
	assert_int_equal(pthread_create(&leader, NULL, grant_leases_late, NULL), 0);
	cfs_data_pages_locked(file, 0, 4096, true);
	assert_int_equal(cfs_data_read(file, page, sizeof(page), 0), sizeof(page));
	cfs_data_pages_locked(file, 0, 4096, false);
	pthread_join(leader, NULL);
	assert_int_equal(fake_file(INO)->lease[0], CFS_LEASE_SHARED);
}

static void *truncate_to_one(void *arg)
{
	CFS_ASSERT(!cfs_data_setsize(file, 1, false, NULL));
	return arg;
}

static void hold_requests(unsigned opcode)
{
	pthread_mutex_lock(&fake.lock);
	fake.silent = opcode;
	pthread_cond_broadcast(&fake.cond);
	pthread_mutex_unlock(&fake.lock);
}

/* Whether a snapshot's recall reports missing writes, if it overtakes a truncation. */
static bool marks_snapshot(void)
{
	pthread_t truncator;
	bool marks;

	hold_requests(CFS_OP_SETATTR);
	assert_int_equal(pthread_create(&truncator, NULL, truncate_to_one, NULL), 0);
	cfs_data_lock(file);
	while (!cfs_attrs_is_truncating(file))
		cfs_data_sleep_ms(file, 1);
	cfs_data_unlock(file);
	cfs_data_break_drained(fake.clients, INO, CFS_LEASE_SHARED);
	marks = cfs_data_lacks_writes(fake.clients, INO);
	hold_requests(0);
	pthread_join(truncator, NULL);
	assert_false(cfs_data_lacks_writes(fake.clients, INO));
	return marks;
}

static void a_snapshot_without_the_writes_that_a_truncation_discarded_is_marked(void **state)
{
	(void)state;
	assert_int_equal(cfs_data_fsync(file), 0);
	assert_int_equal(cfs_data_write(file, "tail", 4, 5, 0), 4);
	assert_true(marks_snapshot());
}

static void a_snapshot_before_a_truncation_of_stored_data_is_complete(void **state)
{
	(void)state;
	assert_int_equal(cfs_data_fsync(file), 0);
	assert_false(marks_snapshot());
}

static void a_write_under_a_quota_outlasts_the_recall_of_an_ended_session(void **state)
{
	struct cfs_admission admission = { .quota_waited_ms = 5000 };

	(void)state;
	CFS_DATA_LOCKED(file);
	cfs_dirty_quota_begin(file, CFS_V_LIMITED);
	cfs_recall_begin(file);
	fake.clients[0].dead = true;
	const int rc = cfs_dirty_quota_admit(file, CFS_ALLOC_BLOCK, &admission);

	fake.clients[0].dead = false;
	cfs_recall_end(file);
	assert_int_equal(rc, -EAGAIN);
}

static void a_commit_to_a_file_that_another_mount_has_removed_is_a_loss(void **state)
{
	uint32_t seen = 0;

	(void)state;
	answer_commits_with(ENOENT);
	assert_int_not_equal(cfs_data_sync_all(fake.clients, &seen), 0);
}

#define STORY(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
	const struct CMUnitTest tests[] = {
		STORY(a_reader_costs_no_refused_data),
		STORY(an_unanswered_removal_is_no_loss),
		STORY(a_commit_to_a_file_that_another_mount_has_removed_is_a_loss),
		STORY(a_write_under_a_quota_outlasts_the_recall_of_an_ended_session),
		STORY(a_delayed_write_drops_the_page_that_was_read_meanwhile),
		STORY(the_kernel_gets_no_page_without_a_lease),
		STORY(a_snapshot_without_the_writes_that_a_truncation_discarded_is_marked),
		STORY(a_snapshot_before_a_truncation_of_stored_data_is_complete),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
