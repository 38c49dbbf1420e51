// SPDX-License-Identifier: MIT
/* lane: gate */
/* Proves that a store tells misread superblocks from overwritten ones when it writes its label. */
#include "selftests/unit/server/store/world.h"

#include "server/store/label.h"

#define PENDING 1

static int result;

static void note_result(void *arg, int err)
{
	(void)arg;
	result = err;
}

static int write_label(struct world *w)
{
	result = PENDING;
	assert_true(cfs_store_write_label(w->st));
	while (result == PENDING)
		assert_true(cfs_crashdev_turn(w->cd));
	return result;
}

static void begin(struct world *w)
{
	world_format(w, CFS_DISK_SEG_OFF + 28 * CFS_MIB, CFS_MIB, 0);
	world_open(w);
	w->st->written = note_result;
}

static struct cfs_crashdev_verdict misread(void *arg, const struct cfs_crashdev_op *op)
{
	(void)arg;
	return (struct cfs_crashdev_verdict){ .wrong_bits = 1, .wrong_offset = op->offset + 1000 };
}

static void test_misreads_pass(void **state)
{
	struct world w;

	(void)state;
	begin(&w);
	cfs_crashdev_judge(w.cd, misread, NULL);
	assert_int_equal(write_label(&w), -EIO);
	cfs_crashdev_judge(w.cd, NULL, NULL);
	assert_int_equal(write_label(&w), 0);
	world_end(&w);
}

static void test_overwriting_lasts(void **state)
{
	struct world w;

	(void)state;
	begin(&w);
	memset(cfs_crashdev_bytes(w.cd), 0, CFS_DISK_SB_OFF1 + BLK);
	assert_int_equal(write_label(&w), -EIO);
	assert_true(w.st->failed);
	world_end(&w);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_misreads_pass),
		cmocka_unit_test(test_overwriting_lasts),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
