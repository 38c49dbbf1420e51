// SPDX-License-Identifier: MIT
/*
 * A write that must be durable on return fails if its data was discarded before its flush.
 * lane: gate
 */
#define cfs_data_ctx_of fake_ctx_of
#define cfs_data_flush fake_flush
#define cfs_data_fsync fake_fsync
#define cfs_data_lock fake_lock
#define cfs_data_unlock_scope fake_unlock
// NOLINTBEGIN(bugprone-suspicious-include): their callees are replaced
#include "client/data/dirty/loss.c"
#include "client/fs/io.c"
#include "client/fs/op.c"
// NOLINTEND(bugprone-suspicious-include)

#include "client/core/persist.h"

#include <setjmp.h>
#include <stdarg.h>

#include <cmocka.h>

static struct cfs_fs fs;
static struct cfs_client client = { .fs = &fs };
static struct cfs_op request = { .c = &client };
static struct cfs_data_ctx context;
static struct cfs_data content = { .g = &context };
static struct cfs_inode shared_inode = { .data = &content };
static struct cfs_fh writers[2] = { { .i = &shared_inode }, { .i = &shared_inode } };

struct cfs_data_ctx *fake_ctx_of(struct cfs_client *c)
{
	(void)c;
	return NULL;
}

struct cfs_data *fake_lock(struct cfs_data *d)
{
	return d;
}

void fake_unlock(struct cfs_data *const *d)
{
	(void)d;
}

/* Nothing is dirty after a loss. */
int fake_flush(struct cfs_data *d)
{
	(void)d;
	return 0;
}

int fake_fsync(struct cfs_data *d)
{
	return cfs_dirty_report_to_fsync(d, NULL, 0);
}

static void discard_two_writes(bool sync, int expected)
{
	const uint32_t mark = cfs_data_loss_mark(&content);

	cfs_dirty_note_loss(&content, -ENOSPC, 2);
	assert_int_equal(cfs_fs_written(&request, &writers[0], sync, mark), expected);
	assert_int_equal(cfs_fs_written(&request, &writers[1], sync, mark), expected);
	assert_int_equal(cfs_fs_written(&request, &writers[0], sync, cfs_data_loss_mark(&content)),
			 0);
}

static void ordinary_writes_leave_the_report_to_fsync(void **unused)
{
	(void)unused;
	discard_two_writes(false, 0);
	assert_int_equal(fake_fsync(&content), -ENOSPC);
}

static void both_synchronous_writes_fail(void **unused)
{
	(void)unused;
	discard_two_writes(true, ENOSPC);
}

static void both_writes_of_a_persistent_mount_fail(void **unused)
{
	static struct cfs_persist persist;

	(void)unused;
	client.persist = &persist;
	discard_two_writes(false, ENOSPC);
	client.persist = NULL;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(ordinary_writes_leave_the_report_to_fsync),
		cmocka_unit_test(both_synchronous_writes_fail),
		cmocka_unit_test(both_writes_of_a_persistent_mount_fail),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
